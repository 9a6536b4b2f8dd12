// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/io_completions.h"

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "datatypes/encodings/prefetch.h"
#include "server/clients/input_reader.h"
#include "server/clients/io_offload.h"
#include "server/clients/io_threads.h"
#include "server/clients/output_writer.h"
#include "server/clients/request_batch.h"
#include "server/clients/run_queue.h"
#include "server/clients/turn_budget.h"
#include "server/clients/write_queue.h"
#include "server/metrics/stats.h"

namespace keel {

namespace {

// Another core wrote the results. Fetching them together overlaps the cache misses.
void prefetch_job(const IoJob& job) {
    constexpr std::size_t kMaxCalls = 64;  // one batch
    for (const IoSend& sent : job.sends) prefetch(&sent);
    if (job.receives.empty()) return;
    prefetch_between(job.receives.data(), job.receives.data() + job.receives.size());
    if (job.calls.empty()) return;
    prefetch_between(job.calls.data(), job.calls.data() + std::min(job.calls.size(), kMaxCalls));
}

// Includes the header of the first output chunk, which precedes the bytes and is about to be freed.
void prefetch_operation(const IoSend& sent) {
    prefetch_hot(*sent.connection);
    prefetch(sent.pieces[0].iov_base);
}

// Another core wrote the requests.
void prefetch_operation(const IoJob& job, const IoReceive& got) {
    prefetch_hot(*got.connection);
    if (got.call_count == 0) return;
    const Call* const call = &job.calls[got.first_call];
    prefetch_between(call, call + 1);
    prefetch(got.bytes);
}

}  // namespace

std::size_t IoCompletions::collect() {
    std::size_t count = 0;
    while (IoJob* const job = deps_.offload.take_finished()) {
        count += job->sends.size();
        prefetch_job(*job);
        for (std::size_t i = 0; i < std::min(job->sends.size(), IoOffload::kPrefetchDistance); ++i)
            prefetch_operation(job->sends[i]);
        for (std::size_t i = 0; i < std::min(job->receives.size(), IoOffload::kPrefetchDistance); ++i)
            prefetch_operation(*job, job->receives[i]);
        for (std::size_t i = 0; i < job->sends.size(); ++i) {
            if (i + IoOffload::kPrefetchDistance < job->sends.size())
                prefetch_operation(job->sends[i + IoOffload::kPrefetchDistance]);
            complete_send(job->sends[i]);
        }
        if (job->receives.empty())
            deps_.offload.free_job(job);
        else
            received_.push_back(job);
    }
    return count;
}

void IoCompletions::complete_send(const IoSend& sent) {
    Connection& connection = *sent.connection;
    deps_.offload.end_send(connection);
    ++deps_.stats.threaded_writes;
    deps_.offload.take_deferred_write(connection);
    if (connection.buried) return;
    if (std::exchange(connection.news, false)) deps_.run_queue.read_again(connection);
    const bool is_whole = sent.result == static_cast<int>(sent.bytes);
    if (deps_.batch.is_running() && (is_whole || sent.result > 0 || sent.result == -EAGAIN)) {
        // During a slow script the remaining output may have to wait (BusyResponder::write_early).
        ++deps_.stats.writes;
        if (sent.result > 0) deps_.writer.note_sent(connection, static_cast<std::size_t>(sent.result));
        return deps_.write_queue.add(connection);
    }
    if (!is_whole) {
        connection.sent_ahead = sent.result;
        return deps_.writer.write(connection);
    }
    ++deps_.stats.writes;
    deps_.writer.note_sent(connection, sent.bytes);
    const bool is_over = connection.output.empty() && connection.parked == Parked::no && !connection.writes &&
                         !connection.close_after_reply && !connection.ended && !sent.tls_unsent;
    if (is_over) [[likely]]
        return;
    deps_.writer.resume_if_drained(connection);
    deps_.write_queue.add(connection);
}

void IoCompletions::run_received() {
    while (job_at_ < received_.size()) {
        IoJob& job = *received_[job_at_];
        if (receive_at_ == job.receives.size()) {
            ++job_at_;
            receive_at_ = 0;
            continue;
        }
        const std::size_t at = receive_at_++;
        if (at + IoOffload::kPrefetchDistance < job.receives.size())
            prefetch_operation(job, job.receives[at + IoOffload::kPrefetchDistance]);
        run_receive(job, job.receives[at]);
    }
    deps_.batch.run();
    for (IoJob* job : received_) deps_.offload.free_job(job);
    received_.clear();
    job_at_ = 0;
}

void IoCompletions::run_receive(IoJob& job, const IoReceive& got) {
    Connection& connection = *got.connection;
    complete_receive(connection, got);
    if (connection.buried) return resume_deferred(connection);
    if (deps_.budget.spent() || !reads_shared(connection)) [[unlikely]] {
        deps_.reader.keep_received(connection, {got.bytes, got.result});
    } else {
        std::size_t bytes = 0;
        ++deps_.stats.reads;
        if (deps_.reader.handle_result(connection, got.result, -got.result, IoJob::kReadBytes, bytes))
            deps_.batch.add_parsed(connection, std::span{job.calls}.subspan(got.first_call, got.call_count),
                                   {got.bytes, bytes});
    }
    resume_deferred(connection);
}

void IoCompletions::complete_receive(Connection& connection, const IoReceive& got) {
    deps_.offload.end_receive(connection);
    ++deps_.stats.threaded_reads;
    if (connection.buried) return;
    connection.more_behind = connection.more_behind || got.was_cut;
    const bool failed = got.result == -EPROTO;
    if (connection.tls != nullptr && (got.tls_has_news || failed || connection.hung_up))
        deps_.reader.handle_tls_state(connection, failed);
}

// Schedules the read and the write that had to wait for a receive.
void IoCompletions::resume_deferred(Connection& connection) {
    if (std::exchange(connection.news, false)) deps_.run_queue.read_again(connection);
    if (deps_.offload.take_deferred_write(connection)) deps_.write_queue.add(connection);
}

void IoCompletions::finish_all() {
    if (!deps_.offload.has_threads()) return;
    deps_.offload.finish_all();
    collect();
    keep_all_received();
}

void IoCompletions::finish_and_forget() {
    finish_all();
    received_.clear();
    job_at_ = 0;
}

void IoCompletions::keep_all_received() {
    for (; job_at_ < received_.size(); ++job_at_, receive_at_ = 0) {
        IoJob& job = *received_[job_at_];
        while (receive_at_ < job.receives.size()) {
            const IoReceive& got = job.receives[receive_at_++];
            complete_receive(*got.connection, got);
            if (!got.connection->buried) deps_.reader.keep_received(*got.connection, {got.bytes, got.result});
            resume_deferred(*got.connection);
        }
    }
}

}  // namespace keel
