// SPDX-License-Identifier: BSD-3-Clause
//
// The loads of one backing store, with retries and a circuit breaker. A state machine without sockets or a clock.
//
//     request() ─> queued ── take() ──> running ── on_answer() ──> finish()
//                    ^───── backoff ────── | ── on_failure()                  any state ── timeout ──> failed
//                    ^──────────────────── `─ invalidated meanwhile, or the connector has gone
//
// Invariants:
//   1. A key has at most one load, and a load at most one running job.
//   2. An answer is used only if its job was handed out after the last invalidation of its key.
//   3. Each load ends within the timeout.
//   4. While the breaker is open, the only loads are probes, one per second, and no client waits for them.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/keyspace/key_load.h"
#include "protocol/base/random.h"

namespace keel::stores {

class LoadQueue {
  public:
    // Job ids come from `last_job`, which all queues share.
    LoadQueue(std::string store_name, std::int64_t timeout_us, Random& random, std::uint64_t& last_job)
        : store_name_(std::move(store_name)), timeout_us_(timeout_us), random_(random), last_job_(last_job) {}

    // ---- Clients

    // Starts or joins the key's load. It has already failed if the breaker is open or the queue is full.
    std::shared_ptr<const KeyLoad> request(Bytes key, std::int64_t now_us);
    void invalidate(Bytes key);
    void invalidate_all();
    // The key has been written: its clients continue without a result.
    void cancel(Bytes key);
    void fail_all(const Error& error);
    // Also for the loads in progress.
    void set_timeout(std::int64_t timeout_us);
    void close_breaker() { failures_in_a_row_ = 0; }

    // ---- Connectors

    struct Job {
        std::uint64_t id;
        Bytes key;
    };
    [[nodiscard]] bool has_job(std::int64_t now_us) const { return next_job_us() <= now_us; }
    [[nodiscard]] std::vector<Job> take(std::uint64_t connector, std::size_t count, std::int64_t now_us);
    [[nodiscard]] bool is_running(std::uint64_t job, std::uint64_t connector) const;
    // The next four require is_running().
    // The database has answered. Returns the key if the answer is to be used; then finish() must follow.
    [[nodiscard]] std::optional<std::string> on_answer(std::uint64_t job, std::int64_t now_us);
    // The same if the key cannot be loaded. A connector may know that without asking the database.
    [[nodiscard]] std::optional<std::string> on_rejection(std::uint64_t job);
    // `row` lives for as long as a client holds the load.
    void finish(std::uint64_t job, Status status, std::shared_ptr<const void> row = nullptr);
    void on_failure(std::uint64_t job, Bytes cause, std::int64_t now_us);
    void on_connector_lost(std::uint64_t connector);

    // ---- Time

    // `is_paused`: the server takes no answers now, so timeouts say nothing about the database.
    void tick(std::int64_t now_us, bool is_paused = false);
    [[nodiscard]] std::int64_t next_tick_us() const;
    [[nodiscard]] std::int64_t next_job_us() const { return queued_.empty() ? INT64_MAX : queued_.begin()->first; }

    [[nodiscard]] Error down_error(Bytes cause) const;
    [[nodiscard]] bool is_breaker_open() const { return failures_in_a_row_ >= kBreakerFailures; }
    [[nodiscard]] Bytes last_failure() const { return last_failure_; }
    [[nodiscard]] std::size_t size() const { return loads_.size(); }
    // Grows whenever a load ends.
    [[nodiscard]] std::uint64_t ended_count() const { return ended_count_; }

    struct Counters {
        std::uint64_t coalesced = 0;
        std::uint64_t answers = 0;
        std::uint64_t answer_us = 0;
        std::uint64_t errors = 0;
    } counters;

  private:
    static constexpr unsigned kBreakerFailures = 5;
    struct State : KeyLoad {
        std::shared_ptr<const void> row;
    };
    struct Load;
    using Position = std::list<Load>::iterator;
    struct Load {
        std::string key;
        std::int64_t deadline_us;
        std::shared_ptr<State> state = std::make_shared<State>();
        std::multimap<std::int64_t, Position>::iterator queued{};  // while `job` is 0
        std::uint64_t job = 0;
        std::uint64_t connector = 0;
        std::int64_t taken_us = 0;
        unsigned failures = 0;
        bool is_invalidated = false;  // since the job was handed out
        bool was_answered = false;
    };
    Position start(Bytes key, std::int64_t now_us);
    void enqueue(Position load, std::int64_t due_us);
    std::optional<std::string> key_unless_invalidated(Position load);
    void end(Position load, Status status);
    void time_out(Position load, std::int64_t now_us, bool is_paused);
    void note_failure(std::string key, std::string cause, std::int64_t now_us);

    const std::string store_name_;
    std::int64_t timeout_us_;
    Random& random_;
    std::uint64_t& last_job_;
    std::list<Load> loads_;  // by deadline
    std::unordered_map<Bytes, Position> by_key_;
    std::multimap<std::int64_t, Position> queued_;  // by the time from which it may run
    std::map<std::uint64_t, Position> running_;     // by job
    std::size_t bytes_ = 0;
    std::uint64_t ended_count_ = 0;
    unsigned failures_in_a_row_ = 0;
    std::int64_t next_counted_failure_us_ = 0;
    std::string last_failure_;
    std::string probe_key_;
    std::int64_t next_probe_us_ = 0;
};

}  // namespace keel::stores
