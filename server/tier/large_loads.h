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
//   4. A client's load takes no more than the free memory. If it needs more, it waits while the tier cools other values,
//      and fails when that frees nothing more, or soon if its request holds much already. The loads of a replayed command
//      have no limit.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

class LargeLoads {
  public:
    // `cooling_bytes` returns the size of the values that are being compressed or written.
    LargeLoads(Shared& shared, LazyFree& lazy_free, std::function<std::uint64_t()> cooling_bytes)
        : shared_(shared), lazy_free_(lazy_free), cooling_bytes_(std::move(cooling_bytes)) {}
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
    // A load is allocating memory.
    [[nodiscard]] bool is_busy() const { return running_ && !is_overdue_; }
    // The results that wait for their requests.
    [[nodiscard]] std::uint64_t held_bytes() const;
    // What the next load needs beyond the free memory.
    [[nodiscard]] std::uint64_t lacking_bytes() const { return lacking_bytes_; }

  private:
    struct Built final : cold::LoadedValue::Holder {
        explicit Built(LargeLoads& loads) : owner(loads) {}
        ~Built() override;
        Built(const Built&) = delete;
        Built& operator=(const Built&) = delete;

        LargeLoads& owner;
        UncountedBytes memory;
        std::uint64_t needed_bytes = 0;  // set instead of the value, if that does not fit
    };
    struct Load : KeyLoad {
        cold::Ref stored;
        UncountedBytes blob_memory;  // of a blob that may be written to disk meanwhile, and then has no other owner
        std::string key;
        std::int64_t started_us = 0;
        std::uint64_t needed_bytes = 0;   // as far as it is known
        std::int64_t waits_since_us = 0;  // for memory
        std::int64_t progress_us = 0;     // when memory was last being freed for it
        bool is_refused = false;
        std::unique_ptr<Built> built;  // null after an error, or once it was taken
    };
    using Loads = std::vector<std::shared_ptr<Load>>;

    [[nodiscard]] Loads::iterator find(cold::View value);
    [[nodiscard]] std::shared_ptr<Load> find_or_queue(cold::View value, Bytes key);
    void drop_unused();
    bool start_next();
    [[nodiscard]] std::uint64_t loadable_bytes() const;
    bool has_room_for(Load& load);
    void refuse(Load& load);
    void submit(const std::shared_ptr<Load>& load, std::uint64_t max_bytes);
    Status build(const Load& load, const Encodings& encodings, std::uint64_t max_bytes, Built& built);
    void complete(Load& load, const Status& status);
    bool check_timeout();

    Shared& shared_;
    LazyFree& lazy_free_;
    std::function<std::uint64_t()> cooling_bytes_;
    Loads loads_;  // in the order of their requests
    std::shared_ptr<Load> running_;
    std::unique_ptr<Built> building_;
    std::int64_t over_budget_us_ = 0;     // since when; 0 if it is not
    std::int64_t hoarding_since_us_ = 0;  // since when loads lack room while held_bytes() is large; or 0
    std::uint64_t lacking_bytes_ = 0;
    bool is_overdue_ = false;
    WarningLimit warnings_;
    CallTimer timer_;
    std::unique_ptr<Background> thread_;  // from the first load on
};

}  // namespace keel::tier
