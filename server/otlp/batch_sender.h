// SPDX-License-Identifier: BSD-3-Clause
//
// The queue of encoded spans, and the thread that sends it to the collector, one batch at a time.
//
//     add() ─> open batch ── full, or after 200 ms ─> sent ─┬─> exported or rejected
//        `─> dropped, if the queue is full             ^    `─> pause ─> dropped, after a minute
//                                                      `──────────'
// Invariants:
//   1. Each span is counted once: as queued, exported, rejected or dropped.
//   2. The lock is never held during I/O. Only flush() and the destructor wait for the thread.
//   3. A pause also delays the following batches. A change of the destination ends it, and cancels a running request.
//   4. The thread does not log, because a forked child could inherit the lock of syslog.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>

#include "protocol/base/background.h"
#include "server/otlp/http_client.h"
#include "server/otlp/span_encoder.h"

namespace keel::otlp {

class BatchSender {
  public:
    // Readable without the lock, because a crash report includes INFO.
    struct State {
        std::atomic<std::uint64_t> queued_spans = 0;
        std::atomic<std::uint64_t> queue_bytes = 0;
        std::atomic<std::uint64_t> exported_spans = 0;
        std::atomic<std::uint64_t> rejected_spans = 0;
        std::atomic<std::uint64_t> dropped_spans = 0;
        std::atomic<std::uint64_t> failed_requests = 0;
        std::atomic<bool> is_failing = false;  // the last request delivered no span
    };

    explicit BatchSender(std::uint64_t seed);
    ~BatchSender();
    [[nodiscard]] const Status& started() const { return thread_.started(); }

    // Queued spans go to the new destination. Null drops them.
    void set_destination(std::shared_ptr<const Destination> destination);
    // Requires a destination.
    void add(const EncodedSpans& spans);
    // At shutdown: waits until the queue is empty or a request has failed, but for at most `limit`.
    void flush(SteadyClock::duration limit);

    [[nodiscard]] const State& state() const { return state_; }
    // The last failure or warning since the previous call; empty if there was none.
    [[nodiscard]] std::string take_message();
    void reset_counters();

  private:
    using Lock = std::unique_lock<std::mutex>;
    struct Batch {
        std::string json;
        std::uint64_t count = 0;
        std::optional<SteadyClock::time_point> first_sent_at;  // from then on, it takes no further spans
    };

    void run();
    // Returns, without the lock, when the destination has changed.
    void serve(const Destination& destination, Lock& lock);
    void record(const Outcome& outcome);
    [[nodiscard]] SteadyClock::duration pause_after(const Outcome& outcome, unsigned failures);

    mutable std::mutex mutex_;  // guards all that follows
    std::condition_variable changed_;
    std::shared_ptr<const Destination> destination_;
    std::deque<std::shared_ptr<Batch>> batches_;
    State state_;
    std::string message_;
    bool is_flushing_ = false;
    bool is_stopping_ = false;
    Random random_;
    Background thread_;
};

}  // namespace keel::otlp
