// SPDX-License-Identifier: BSD-3-Clause
//
// Continues the traces of sampled requests through the jobs of one store. It only observes the queues.
//
//     follow_load(), follow_write() ─> waiting ── claim(), start() ─> running ── finish() ─> a span
//                                         ^──────────── the key needs another job ──────────────'
//
// Invariants:
//   1. A job has one span for each request that it serves, however many of the request's keys it has.
//   2. Memory is bounded. Beyond the limits, a request's trace lacks the span of the job.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/keyspace/key_load.h"
#include "server/metrics/request_trace.h"

namespace keel::stores {

struct Store;

// STORE DONE ... TOOK system microseconds
struct DatabaseTime {
    Bytes system;
    std::int64_t duration_us = 0;
};

class JobTraces {
  public:
    enum class Kind : std::uint8_t { load, save };

    explicit JobTraces(const Store& store) : store_(store) {}

    [[nodiscard]] bool empty() const { return followed_.empty(); }
    void follow_load(Bytes key, const TraceContext& request, const std::shared_ptr<const KeyLoad>& load) {
        follow(key, {request, Kind::load, load});
    }
    void follow_write(Bytes key, const TraceContext& request) { follow(key, {request, Kind::save}); }

    // The key is part of the job that the next start() names.
    void claim(Bytes key, Kind kind);
    // Returns the job's first span, if it has any.
    std::optional<TraceContext> start(std::uint64_t job, std::uint64_t connector, std::size_t rows);
    // Follows the handling of a result. Does nothing if the job is still running.
    void finish(std::uint64_t job, Bytes error_code, DatabaseTime database);
    // Ends the spans of jobs that have timed out or lost their connector, and forgets keys that need no job any more.
    void sweep(std::int64_t now_us);

  private:
    struct Followed {
        TraceContext request;
        Kind kind;
        std::weak_ptr<const KeyLoad> load{};
        unsigned attempts = 0;
        bool is_claimed = false;
    };
    using FollowedKeys = std::multimap<std::string, Followed, std::less<>>;
    struct Running {
        std::uint64_t connector = 0;
        std::size_t rows = 0;
        std::int64_t start_us = 0;
        std::vector<FollowedKeys::iterator> keys;
        std::map<std::uint64_t, TraceContext> spans{};  // by the span id of the request
    };

    void follow(Bytes key, Followed followed);
    void forget(FollowedKeys::iterator key);
    [[nodiscard]] bool needs_job(FollowedKeys::const_iterator key) const;
    void end_abandoned_jobs();

    const Store& store_;
    FollowedKeys followed_;
    std::size_t bytes_ = 0;
    std::vector<FollowedKeys::iterator> claimed_;
    std::map<std::uint64_t, Running> running_;  // by job
    std::int64_t next_sweep_us_ = 0;
};

}  // namespace keel::stores
