// SPDX-License-Identifier: BSD-3-Clause
//
// Execution: runs one query in steps, with its time and memory limits.
//
//     wait until the index is current ─> an attempt with a new Reader ─┬─> done, or failed
//                   ^───────────────────── kMustRestart ───────────────'
//
// The second attempt keeps copies of the documents that change. If transactions or FT.ALTER interrupt several attempts, one runs
// without pauses while it is frozen, as every query does in Redis.
//
// Invariant: an attempt is not resumed after it, or its reader, has failed. So `co_await execution.fail(error)` ends it from any
// depth.
#pragma once

#include <functional>

#include "datatypes/command/slicer.h"
#include "datatypes/search/index/catalog.h"
#include "datatypes/search/index/reader.h"

namespace keel::search {

inline constexpr ErrorText kQueryTimeout{"Timeout limit was reached"};

class Statistics;
struct Profile;

class Execution {
  public:
    using Attempt = std::function<Steps(Execution&)>;

    // By the steady clock.
    struct Limits {
        std::int64_t fails_at_us = INT64_MAX;
        std::int64_t truncates_at_us = INT64_MAX;  // matching ends, and the result is partial
        bool blocks = false;                       // nothing else runs between the steps
        bool has_reader = true;                    // false: it works on the replies of shards
    };

    // With a `reader`, the query continues on it, and cannot start again.
    Execution(Catalog& catalog, std::shared_ptr<Index> index, const Clock& clock, Limits limits,
              std::shared_ptr<Reader> reader = nullptr)
        : catalog_(catalog), index_(std::move(index)), clock_(clock), limits_(limits), reader_(std::move(reader)) {}

    Steps run(Attempt attempt);
    // After the steps of run() were destroyed before their end. It may then run again, within the same time limits.
    void abandon();
    // False if it has failed, or has reached a time limit before it could begin.
    [[nodiscard]] bool may_wait();
    [[nodiscard]] const Status& status() const { return status_; }
    // Whether the last step could do nothing.
    [[nodiscard]] bool is_waiting() const { return is_waiting_; }

    // ---- For the attempt

    [[nodiscard]] const Index& index() const { return *index_; }
    [[nodiscard]] const Clock& clock() const { return clock_; }
    [[nodiscard]] std::int64_t elapsed_us() const { return clock_.steady_us() - started_us_; }
    [[nodiscard]] const Limits& limits() const { return limits_; }
    [[nodiscard]] Reader& reader() const { return *reader_; }
    [[nodiscard]] const std::shared_ptr<Reader>& shared_reader() const { return reader_; }
    std::suspend_always fail(Error error) {
        if (status_) status_ = std::move(error);
        return {};
    }
    // For temporary memory. Beyond the limit, the query fails when the step ends.
    void charge(std::size_t bytes) {
        if ((charged_bytes_ += bytes) > kMaxQueryBytes) fail(kQueryTooLarge);
        // The read budget is asked only between steps.
        if (bytes > PoolRoom::kMinRequestBytes && bytes > PoolRoom::free_bytes()) fail(kNoMemoryForRead);
    }
    // If it returns true, the caller stops looking for matches, and the reply is marked as partial.
    [[nodiscard]] bool must_truncate() { return is_partial_ = is_late_; }
    void mark_partial() { is_partial_ = true; }
    [[nodiscard]] bool is_partial() const { return is_partial_; }
    // Before Reader::open(): `while (execution.awaits(doc)) co_await kEndOfStep;`
    [[nodiscard]] bool awaits(DocId doc) {
        return is_waiting_ = !limits_.blocks && !is_uninterrupted_ && !reader_->prefetch(doc);
    }

    const Statistics* statistics = nullptr;  // of all shards. Null: scores use those of the index
    Profile* profile = nullptr;
    std::size_t complete_selections = 0;  // that have ended before the result became partial

  private:
    Steps wait_for_index();
    bool may_continue();

    Catalog& catalog_;
    std::shared_ptr<Index> index_;
    const Clock& clock_;
    std::int64_t started_us_ = clock_.steady_us();
    Limits limits_;
    std::shared_ptr<Reader> reader_;
    Status status_;
    std::size_t charged_bytes_ = 0;
    bool has_started_ = false;
    bool is_waiting_ = false;
    bool is_uninterrupted_ = false;
    bool is_late_ = false;
    bool is_partial_ = false;
};

}  // namespace keel::search
