// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/held_output.h"

#include <algorithm>

#include "server/clients/write_queue.h"
#include "server/core/request_tracer.h"
#include "server/metrics/stats.h"
#include "server/net/tls_channel.h"

namespace keel {

namespace {

constexpr ErrorText kUncertain{
    "UNCERTAIN A majority of the voters did not confirm the command in time. A write may or may not take effect"};

void move_front(OutputBuffer& from, std::size_t bytes, OutputBuffer& to) {
    while (bytes > 0) {
        iovec piece{};
        static_cast<void>(from.gather(&piece, 1));
        const std::size_t size = std::min(bytes, piece.iov_len);
        to.append(Bytes{static_cast<const char*>(piece.iov_base), size});
        from.consume(size);
        bytes -= size;
    }
}

}  // namespace

// Removes the confirmed holds at the front, and marks the next one if it has failed.
void HeldOutput::decide(Connection& connection) {
    UnconfirmedReplies& replies = connection.unconfirmed;
    if (replies.empty()) return;
    const std::int64_t now_us = deps_.clock.steady_us();
    replies.start_timeouts(now_us);
    while (!replies.empty()) {
        const UnconfirmedReplies::Hold hold = replies.first();
        if (hold.level == ConsistencyLevel::eventual) {
            if (!hold.commit->is_done) return;
            if (!hold.commit->status) return replies.fail_first();
            replies.remove_first();
            continue;
        }
        const bool is_confirmed = committed_.covers(hold.needed);
        const bool is_lost = hold.needed.epoch == 0 || hold.needed.epoch != committed_.epoch;
        if (hold.has_failed || (!is_confirmed && !is_lost && hold.deadline_us() > expired_us_)) return;
        deps_.stats.consistency.levels[static_cast<std::size_t>(hold.level)].wait_us +=
            static_cast<std::uint64_t>(now_us - hold.since_us) * hold.replies;
        if (!is_confirmed) return replies.fail_first();
        hold.commit ? replies.confirm_first() : replies.remove_first();
    }
}

std::size_t HeldOutput::bytes_before_holds(Connection& connection) {
    decide(connection);
    const std::size_t bytes =
        connection.reply_marks.may_go(durable_offset_, connection.bytes_out, connection.output.bytes());
    deps_.tracer.update_held(connection);
    if (connection.unconfirmed.empty()) return bytes;
    return std::min<std::size_t>(bytes, connection.unconfirmed.first().begin - connection.bytes_out);
}

// The output before a failed reply is copied, so a long one is sent first.
void HeldOutput::replace_failed(Connection& connection) {
    constexpr std::uint64_t kMaxCopiedBytes = std::uint64_t{64} * 1024;
    UnconfirmedReplies& replies = connection.unconfirmed;
    OutputBuffer front;
    Reply errors{front};
    for (decide(connection); !replies.empty(); decide(connection)) {
        const UnconfirmedReplies::Hold hold = replies.first();
        if (!hold.has_failed || hold.begin - connection.bytes_out > kMaxCopiedBytes) break;
        move_front(connection.output, hold.begin - connection.bytes_out - front.bytes(), front);
        connection.output.consume(hold.end - hold.begin);
        const bool is_for_voters = hold.level != ConsistencyLevel::eventual;
        const Bytes error = is_for_voters ? Bytes{kUncertain.text} : hold.commit->status.error().text();
        for (std::uint32_t i = 0; i < hold.replies; ++i) {
            errors.error(error);
            deps_.stats.count_error(error);
        }
        if (is_for_voters)
            deps_.stats.consistency.levels[static_cast<std::size_t>(hold.level)].uncertain += hold.replies;
        const std::uint64_t new_end = connection.bytes_out + front.bytes();
        RequestTracer::replace_held(connection, hold.begin, hold.end, new_end, error);
        connection.reply_marks.replace(hold.begin, hold.end, new_end);
        replies.remove_first();
        replies.shift(new_end - hold.end);
    }
    if (!connection.has_held_output()) deps_.tracer.update_held(connection);  // or sendable_bytes() does
    if (front.empty()) return;
    front.append(std::move(connection.output));
    connection.output.swap(front);
}

bool HeldOutput::must_wait(Connection& connection) {
    if (connection.output.empty() || sendable_bytes(connection) > 0) return false;
    const UnconfirmedReplies& replies = connection.unconfirmed;
    return replies.empty() || !replies.first().has_failed || replies.first().begin != connection.bytes_out;
}

void HeldOutput::note_wait(const Connection& connection) {
    waits_for_aof_ = waits_for_aof_ || !connection.reply_marks.empty();
    if (connection.unconfirmed.empty()) return;
    const UnconfirmedReplies::Hold hold = connection.unconfirmed.first();
    if (hold.has_failed || hold.level == ConsistencyLevel::eventual) return;
    next_timeout_us_ = std::min(next_timeout_us_, hold.deadline_us());
}

void HeldOutput::hold(Connection& connection) {
    note_wait(connection);
    if (!std::exchange(connection.held, true)) held_.push_back(&connection);
}

void HeldOutput::remove_closed() {
    std::erase_if(held_, [](const Connection* connection) { return connection->buried; });
}

void HeldOutput::resume_unblocked() {
    waits_for_aof_ = false;
    next_timeout_us_ = kNeverUs;
    std::erase_if(held_, [this](Connection* connection) {
        if (!connection->buried && must_wait(*connection)) {
            note_wait(*connection);
            return false;
        }
        connection->held = false;
        deps_.write_queue.add(*connection);
        return true;
    });
}

void HeldOutput::set_durable(std::uint64_t offset) {
    durable_offset_ = offset;
    if (waits_for_aof_) resume_unblocked();
}

void HeldOutput::set_committed(const repl::Watermark& committed) {
    const bool has_changed = std::exchange(committed_, committed) != committed;
    if (next_timeout_us_ == kNeverUs) return;
    expired_us_ = std::exchange(expiring_us_, deps_.clock.steady_us());  // invariant 3
    if (has_changed || next_timeout_us_ <= expired_us_) resume_unblocked();
}

void HeldOutput::note_durable_stream(std::uint64_t offset) {
    deps_.tracer.set_durable_stream_offset(offset);
    for (Connection* const connection : held_) deps_.tracer.update_held(*connection);
}

void HeldOutput::release_held() {
    for (const auto& [id, connection] : deps_.connections) {
        connection->reply_marks.clear();
        deps_.tracer.update_held(*connection);
    }
    resume_unblocked();
}

void HeldOutput::refuse_held(const Error& refusal) {
    deps_.finish_io_jobs();
    for (Connection* connection : std::exchange(held_, {})) {
        connection->held = false;
        deps_.write_queue.add(*connection);
    }
    // These, and the replies of this iteration. A connection that is closed here stays in the queue.
    for (std::size_t i = 0; i < deps_.write_queue.size(); ++i) {
        static_cast<void>(sendable_bytes(deps_.write_queue[i]));
        if (!deps_.write_queue[i].reply_marks.empty()) refuse(deps_.write_queue[i], refusal);
    }
}

void HeldOutput::refuse(Connection& connection, const Error& refusal) {
    if (connection.buried) return;
    if (sendable_bytes(connection) > 0) deps_.write_now(connection);
    if (connection.buried) return;
    const bool in_part = sendable_bytes(connection) > 0;  // the socket has not accepted the earlier output yet
    const bool wrote = connection.reply_marks.has_answers();
    const bool is_uncertain = !connection.unconfirmed.empty();  // the voters may have the write
    deps_.tracer.fail_held(connection, is_uncertain ? Bytes{kUncertain.text} : refusal.text());
    connection.reply_marks.clear();
    connection.unconfirmed.clear();
    if (in_part || connection.writes || (connection.tls != nullptr && connection.tls->unsent()))
        return deps_.sessions.close(connection);
    connection.output.clear();
    // A client that only receives pushes has no request to answer with an error. It must still reconnect: it has
    // missed a message about data in memory, without which its cache would be stale.
    if (wrote || is_uncertain) connection.reply.error(is_uncertain ? Error{kUncertain} : refusal);
    connection.close_after_reply = true;
    deps_.write_queue.add(connection);
}

}  // namespace keel
