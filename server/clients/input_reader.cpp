// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/input_reader.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "conf/settings/memory.h"
#include "conf/settings/tls.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/encodings/used_memory.h"
#include "protocol/base/log.h"
#include "server/clients/client_limits.h"
#include "server/clients/io_offload.h"
#include "server/clients/request_batch.h"
#include "server/clients/run_queue.h"
#include "server/clients/write_queue.h"
#include "server/metrics/cycle_clock.h"
#include "server/metrics/stats.h"
#include "server/net/tls_channel.h"
#include "server/session/sessions.h"

namespace keel {

namespace {

constexpr std::size_t kLargeInputBytes = std::size_t{1} << 20;

// A full buffer doubles. Where the pool has no room for that, it grows by a smaller step. False: there is none for that either.
[[gnu::noinline]] bool make_room_for_read(PendingInput& input) {
    // The next read, and earlier requests that are still at the front of the buffer.
    const std::size_t needed = input.size() + 3 * TurnBudget::kReadBytes;
    if (needed <= input.capacity() || 4 * input.capacity() <= allocatable_bytes()) return true;
    const std::size_t capacity = SmallHeap::usable(needed + needed / 8) - 1;  // a string also allocates its terminator
    if (capacity > allocatable_bytes() + kLargeInputBytes) return false;
    PendingInput larger;
    std::ranges::copy(input.bytes(), larger.room(capacity));
    larger.filled(input.size());
    input = std::move(larger);
    return true;
}

bool has_earlier_input(const Connection& connection) {
    return connection.parked != Parked::no || connection.resumed || connection.rereads || connection.unread ||
           connection.reading || !connection.input.empty();
}

}  // namespace

// ---- Events ----

void InputReader::serve_ready(std::span<const epoll_event> ready) {
    ready_ = ready;
    ready_at_ = 0;
    ahead_end_ = 0;
    while (ready_at_ < ready.size()) {
        if (!has_ahead()) receive_ahead();
        if (ready_at_ == ready.size()) break;  // invariant 4
        const std::size_t later = ready_at_ + IoOffload::kPrefetchDistance;
        if (deps_.offload.active() && later < ready.size()) prefetch_connection(ready[later]);
        const epoll_event event = ready[ready_at_];
        const Received ahead = ahead_[ready_at_++];
        if (Connection* const connection = connection_of(event)) on_ready(*connection, event.events, ahead);
    }
}

std::optional<epoll_event> InputReader::take_next_event() {
    while (ready_at_ < ready_.size()) {
        const epoll_event event = ready_[ready_at_];
        const Received ahead = has_ahead() ? ahead_[ready_at_] : Received{};
        ++ready_at_;
        Connection* const connection = connection_of(event);
        if (connection == nullptr) continue;
        if (ahead.at != nullptr && !connection->buried) keep_received(*connection, ahead);
        return event;
    }
    return std::nullopt;
}

void InputReader::on_ready(Connection& connection, std::uint32_t ready, const Received& ahead) {
    if (connection.buried) return;
    if ((ready & (EPOLLERR | EPOLLHUP)) != 0 && (ready & EPOLLIN) == 0) {
        if (!connection.has_postponed_requests()) return deps_.sessions.close(connection);
        connection.ended = true;
        return deps_.write_queue.add(connection);  // the writer discards its output
    }
    if ((ready & EPOLLOUT) != 0) deps_.write_queue.add(connection);
    if ((ready & (EPOLLRDHUP | EPOLLPRI)) != 0) [[unlikely]]
        note_behind(connection, ready);
    if (connection.has_waited) [[unlikely]]
        connection.has_waited = has_earlier_input(connection);
    if (ahead.at != nullptr) return take_received(connection, ahead);
    if ((ready & EPOLLIN) != 0) {
        const bool must_queue = deps_.budget.spent() || connection.handshake != Handshake::none;
        return must_queue ? deps_.run_queue.read_again(connection) : read(connection);
    }
    // The client shut down its sending side while reading from it is disabled.
    if ((ready & EPOLLRDHUP) == 0) return;
    connection.ending = true;
    deps_.write_queue.add(connection);
}

void InputReader::serve_queued(Connection& connection) {
    if (connection.buried) return;
    const bool resumes = std::exchange(connection.resumed, false);
    const bool rereads = std::exchange(connection.rereads, false);
    if (resumes) {
        connection.last_used_ms = deps_.budget.now_ms();  // for `timeout`: its requests may have no replies
        deps_.batch.run_pending_input(connection);
        if (connection.ended) deps_.write_queue.add(connection);
    }
    // If reading is disabled, epoll reports the data when it is enabled again.
    if (rereads && !connection.buried && (connection.events & EPOLLIN) != 0) read(connection);
}

// A client that has hung up after its first message cannot complete a handshake, so none is computed.
void InputReader::serve_handshake(Connection& connection) {
    if (connection.handshake == Handshake::awaited) {
        if (connection.hung_up) return deps_.sessions.close(connection);
        if (!deps_.limits.has_room_for_handshake(connection)) return deps_.limits.close_for_memory(connection);
        connection.handshake = Handshake::begun;
    }
    serve_queued(connection);
}

// ---- Reading ahead ----

// Reads from the next kReadsAhead ready sockets into the shared buffer, with one system call.
void InputReader::receive_ahead() {
    const std::size_t end = std::min(ready_.size(), ready_at_ + kReadsAhead);
    const bool batched = !deps_.offload.active() && deps_.sockets.should_batch(end - ready_at_);
    if (batched) {
        if (deps_.batch.empty()) shared_used_ = 0;
        if (kSharedBytes - shared_used_ < (end - ready_at_) * kReadStride) {
            deps_.batch.run();
            shared_used_ = 0;
            if (ready_at_ == ready_.size()) return;
        }
    }
    ahead_end_ = end;
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) ahead_[i].at = nullptr;
    if (!batched) return;
    IoBatch& io = deps_.sockets.io_batch();
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) {
        auto* const connection = connection_of(ready_[i]);
        if (connection == nullptr || (ready_[i].events & EPOLLIN) == 0 || connection->buried) continue;
        if (connection->reading || !reads_shared(*connection)) continue;
        if (connection->tls != nullptr && (connection->sending || !connection->tls->can_batch())) continue;
        ahead_[i].at = shared_.data() + shared_used_;
        shared_used_ += kReadStride;
        io.receive(connection->fd, {ahead_[i].at, kReadBytes}, connection->unix_socket);
    }
    if (io.size() == 0) return;
    const std::span<const int> results = io.run();
    std::size_t next = 0;
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) {
        if (ahead_[i].at == nullptr) continue;
        if (io.was_cut(next)) connection_of(ready_[i])->more_behind = true;
        ahead_[i].result = results[next++];
        if (ahead_[i].result == IoBatch::kNotDone) ahead_[i].at = nullptr;
        if (Connection& connection = *connection_of(ready_[i]); connection.tls != nullptr && ahead_[i].result > 0) {
            if ((ready_[i].events & EPOLLRDHUP) != 0) note_behind(connection, ready_[i].events);
            const auto raw_bytes = static_cast<std::size_t>(ahead_[i].result);
            const ssize_t result = receive_tls(connection, {ahead_[i].at, kReadBytes}, raw_bytes);
            ahead_[i].result = result < 0 ? -errno : static_cast<int>(result);
        }
    }
}

void InputReader::take_received(Connection& connection, const Received& ahead) {
    // Other requests have run since the read: the budget may be spent, or this session parked.
    if (deps_.budget.spent() || !reads_shared(connection)) [[unlikely]]
        return keep_received(connection, ahead);
    std::size_t got = 0;
    ++deps_.stats.reads;
    if (handle_result(connection, ahead.result, -ahead.result, kReadBytes, got))
        deps_.batch.add_input(connection, {ahead.at, got});
}

void InputReader::keep_received(Connection& connection, const Received& ahead) {
    std::size_t got = 0;
    ++deps_.stats.reads;
    if (!handle_result(connection, ahead.result, -ahead.result, kReadBytes, got)) return;
    connection.input.append({ahead.at, got});
    deps_.limits.note_input(connection);
    if (connection.parked == Parked::no) deps_.run_queue.wake(connection);
}

// ---- Reading one socket ----

void InputReader::read(Connection& connection) {
    if (deps_.offload.has_threads() && deps_.offload.offload_read(connection)) return;
    // It has used its budget and will resume with its pending input. The socket is read after that.
    const bool had_share = connection.parked == Parked::output && connection.output_queued;
    if (connection.resumed || had_share) return deps_.run_queue.read_again(connection);
    ++deps_.stats.reads;
    if (const auto room = connection.parser.wanted(); !room.empty()) return read_large(connection, room);
    if (!connection.input.empty() || connection.parked != Parked::no) return read_pending(connection);
    read_shared(connection);
}

void InputReader::read_shared(Connection& connection) {
    if (deps_.batch.empty() && !has_ahead()) shared_used_ = 0;
    if (kSharedBytes - shared_used_ < kReadBytes) {
        if (has_ahead()) return read_pending(connection);  // the buffer holds reads of other clients
        deps_.batch.run();
        shared_used_ = 0;
        if (connection.resumed) return deps_.run_queue.read_again(connection);  // the batch has postponed its requests
    }
    char* const to = shared_.data() + shared_used_;
    std::size_t got = 0;
    if (!receive(connection, to, kReadBytes, got)) return;
    shared_used_ += got;
    deps_.batch.add_input(connection, {to, got});
}

void InputReader::read_pending(Connection& connection) {
    // A client that waits for memory must not use more of it. Unauthenticated clients have a fixed limit.
    const bool at_unauthenticated_limit =
        !connection.known && connection.input.size() >= ClientLimits::kUnauthenticatedBytes;
    // A deferred request must still run if the client has closed its connection meanwhile.
    if (connection.parked == Parked::room || connection.parked == Parked::deferred ||
        connection.parked == Parked::throttled || (connection.parked != Parked::no && at_unauthenticated_limit)) {
        connection.unread = true;  // RunQueue::wake schedules the read
        return;
    }
    if (!receive_pending(connection)) return deps_.limits.note_input(connection);
    if (connection.parked == Parked::no) deps_.batch.run_pending_input(connection);
    deps_.limits.note_input(connection);
}

bool InputReader::receive_pending(Connection& connection) {
    if (connection.input.size() >= kLargeInputBytes && !make_room_for_read(connection.input)) [[unlikely]] {
        deps_.limits.close_for_memory(connection);
        return false;
    }
    std::size_t got = 0;
    const bool received = receive(connection, connection.input.room(kReadBytes), kReadBytes, got);
    connection.input.filled(got);
    return received;
}

void InputReader::read_large(Connection& connection, std::span<char> room) {
    std::size_t got = 0;
    if (!receive(connection, room.data(), room.size(), got)) return;
    connection.parser.filled(got);
    if (connection.parser.wanted().empty()) deps_.batch.add_input(connection, {});
    deps_.limits.note_input(connection);
}

// False: no bytes arrived, or the connection has ended.
bool InputReader::receive(Connection& connection, char* to, std::size_t room, std::size_t& got) {
    const ssize_t result =
        connection.tls == nullptr ? connection.receive({to, room}) : receive_tls(connection, {to, room});
    return handle_result(connection, result, errno, room, got);
}

bool InputReader::handle_result(Connection& connection, ssize_t result, int failure, std::size_t room,
                                std::size_t& got) {
    if (result <= 0) {
        if (result < 0 && failure == EINTR) deps_.run_queue.read_again(connection);
        if (result < 0 && (failure == EAGAIN || failure == EINTR)) return false;
        // A blocked or paused client is considered gone. Any other may have shut down only its sending side.
        const bool waits =
            connection.parked == Parked::paused || (connection.parked == Parked::blocked && !connection.is_slicing);
        if ((result < 0 && !connection.has_postponed_requests()) || waits) {
            // Requests that were read before the connection broke still run: the client may not need the replies.
            if (!deps_.batch.is_running() && connection.input.empty()) deps_.batch.run();
            if (waits || !connection.has_postponed_requests()) {
                deps_.sessions.close(connection);
                return false;
            }
        }
        connection.ended = true;
        deps_.write_queue.add(connection);  // the writer closes it once it has nothing left to do
        if (!deps_.batch.is_running() && connection.input.empty()) {
            deps_.batch.run();  // usually that is now, so that later requests do not count it (INFO, PUBLISH)
            if (has_nothing_left(connection)) deps_.sessions.close(connection);
        }
        return false;
    }
    got = static_cast<std::size_t>(result);
    connection.bytes_in += got;
    connection.last_used_ms = deps_.budget.now_ms();
    deps_.stats.bytes_in += got;
    // A short read has emptied the socket, unless the end of the stream follows or the read was truncated.
    if (got == room || connection.more_behind) [[unlikely]] {
        if (got < room) connection.more_behind = connection.hung_up;
        deps_.run_queue.read_again(connection);
    }
    return true;
}

// Handshakes and decryption cost more than their bytes suggest, so their time is charged to the budget.
ssize_t InputReader::receive_tls(Connection& connection, std::span<char> room, std::size_t raw_bytes) {
    const std::uint64_t started = CycleClock::ticks();
    const ssize_t result =
        raw_bytes == 0 ? connection.receive(room) : connection.tls->decrypt_in_place(connection.fd, room, raw_bytes);
    const int failure = errno;
    deps_.budget.charge(CycleClock::ns(CycleClock::ticks() - started));
    handle_tls_state(connection, result < 0 && failure == EPROTO);
    errno = failure;
    return result;
}

void InputReader::handle_tls_state(Connection& connection, bool failed) {
    TlsChannel& tls = *connection.tls;
    const bool shakes_hands = connection.handshake != Handshake::none;
    if (shakes_hands) [[unlikely]]
        connection.handshake = tls.established() ? Handshake::none : Handshake::begun;
    if (failed) {
        log_warning("Error {} a client connection: {} (addr={} laddr={})",
                    tls.established() ? "reading from" : "accepting", tls.error(), connection.peer_address,
                    connection.local_address);
    }
    // After a partial record, the socket may hold its remainder or the end of the stream.
    if (tls.more() || (tls.took() && connection.hung_up)) deps_.run_queue.read_again(connection);
    if (tls.unsent()) deps_.write_queue.add(connection);
    if (tls.take_established()) {
        if (!connection.refusal.empty()) {
            connection.reply.error(Error{std::string{connection.refusal}});
            connection.close_after_reply = true;
        } else if (on_secured_) {
            on_secured_(connection, tls.peer_names(deps_.settings.tls.auth_clients_user));
        }
        deps_.write_queue.add(connection);
    }
    if (shakes_hands) [[unlikely]]
        deps_.limits.account(connection);
}

}  // namespace keel
