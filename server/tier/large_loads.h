// SPDX-License-Identifier: BSD-3-Clause
//
// Loads large values on a thread, one at a time: it reads, verifies, decompresses and builds them.
//
// A result is found by the cold value's payload. Requests share a string. A collection goes to the first one that asks for
// it, which usually makes it hot.
//
// Invariants:
//   1. While a read has taken longer than tier-timeout, each KeyLoad that is not done has an error as its status, as in
//      disk_reads.h.
//   2. A result does not count against maxmemory until its value becomes hot.
//   3. No prefetch starts while the unused results exceed max_request_load_bytes().
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

class LargeLoads {
  public:
    LargeLoads(Shared& shared, LazyFree& lazy_free) : shared_(shared), lazy_free_(lazy_free) {}
    ~LargeLoads();
    LargeLoads(const LargeLoads&) = delete;
    LargeLoads& operator=(const LargeLoads&) = delete;

    // `key` is for the log.
    [[nodiscard]] std::shared_ptr<const KeyLoad> start(cold::View value, Bytes key) {
        return find_or_queue(value, key);
    }
    // Blocks, unless the result of start() is there.
    Result<cold::LoadedValue> get(cold::View value, Bytes key, bool may_time_out);
    // The result of get() has become the key's value.
    void note_promoted(cold::View value);
    // Takes results, starts the next load, and checks tier-timeout. Returns true if a KeyLoad has changed.
    bool work();

  private:
    struct Built final : cold::LoadedValue::Holder {
        explicit Built(LargeLoads& loads) : owner(loads) {}
        ~Built() override;
        Built(const Built&) = delete;
        Built& operator=(const Built&) = delete;

        LargeLoads& owner;
        UncountedBytes memory;
    };
    struct Load : KeyLoad {
        cold::Ref stored;
        UncountedBytes blob_memory;  // of a blob that may be written to disk meanwhile, and then has no other owner
        std::string key;
        std::int64_t started_us = 0;
        std::unique_ptr<Built> built;  // null after an error, or once it was taken
    };
    using Loads = std::vector<std::shared_ptr<Load>>;

    [[nodiscard]] Loads::iterator find(cold::View value);
    [[nodiscard]] std::shared_ptr<Load> find_or_queue(cold::View value, Bytes key);
    void drop_unused();
    bool start_next();
    void submit(const std::shared_ptr<Load>& load);
    Status build(const Load& load, const Encodings& encodings, Built& built);
    void complete(Load& load, const Status& status);
    bool check_timeout();

    Shared& shared_;
    LazyFree& lazy_free_;
    Loads loads_;  // in the order of their requests
    std::shared_ptr<Load> running_;
    std::unique_ptr<Built> building_;
    std::int64_t over_budget_us_ = 0;  // since when; 0 if it is not
    bool is_overdue_ = false;
    WarningLimit warnings_;
    CallTimer timer_;
    std::unique_ptr<Background> thread_;  // from the first load on
};

}  // namespace keel::tier
