// SPDX-License-Identifier: BSD-3-Clause
//
// How much a namespace that can evict may cool for its own limit. All namespaces share the tier, so a cache evicts for
// its writes, and cools only in exchange for values that have become hot in another way, or if eviction fails.
//
//     credit    bytes that have become hot, less those cooled in exchange; negative if more was cooled
//     excuse    the present excess over the limit is cooled whatever the credit, which is only an estimate
//
// Invariant: an excuse ends once the namespace is within its limit. Writers wait until then, so they cannot prolong it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "datatypes/keyspace/namespace.h"
#include "server/tier/pressure.h"

namespace keel::tier {

class CoolingAllowance {
  public:
    // A write that also enlarges its value causes debt. With too much debt it evicts, like any other write.
    void note_promoted(const Namespace& space, std::uint64_t bytes, bool is_read) {
        credit_bytes_ = std::min(credit_bytes_ + to_signed(bytes), to_signed(space.bytes() + bytes));
        if (is_read || credit_bytes_ > -max_debt_bytes(space) / 2) is_excused_ = true;
    }
    // The tier's own work has enlarged the namespace. Compaction holds a value in memory until it is written again, and
    // a blob can take more memory than its hot value, because the allocator rounds it up by as much as a quarter.
    void note_tier_growth() { is_excused_ = true; }
    void note_cooled(const Namespace& space, std::int64_t bytes) {
        credit_bytes_ = std::max(credit_bytes_ - bytes, -max_debt_bytes(space));
        if (space.is_over_limit()) is_excused_ = true;  // it shrinks only when the values are compressed or written
    }
    // Lets the namespace cool down to its target.
    void allow_target(const Namespace& space) {
        const std::uint64_t target_bytes = namespace_target_bytes(space.settings().max_bytes);
        credit_bytes_ = std::max<std::int64_t>(to_signed(space.bytes()) - to_signed(target_bytes), 0);
    }

    // Requires that the namespace has been charged for all changes. `load_steps`: see Shared.
    void update(const Namespace& space, std::uint64_t load_steps) {
        // It is unknown which values were cold before a load.
        if (load_steps != fitted_load_steps_) allow_target(space);
        if (space.is_over_limit() || space.is_pending(Namespace::kCounts)) return;
        fitted_load_steps_ = load_steps;
        is_excused_ = false;
    }

    // 0 or less: the namespace evicts at its limit.
    [[nodiscard]] std::int64_t bytes(const Namespace& space, std::uint64_t load_steps) const {
        if (!is_excused_ && load_steps == fitted_load_steps_) return credit_bytes_;
        return std::max(credit_bytes_, to_signed(space.bytes()) - to_signed(space.settings().max_bytes));
    }

  private:
    [[nodiscard]] static std::int64_t to_signed(std::uint64_t bytes) {
        return static_cast<std::int64_t>(std::min(bytes, std::uint64_t{1} << 60U));
    }
    [[nodiscard]] static std::int64_t max_debt_bytes(const Namespace& space) {
        return to_signed(space.settings().max_bytes / 8);
    }

    std::int64_t credit_bytes_ = 0;
    std::uint64_t fitted_load_steps_ = 0;  // when the namespace was last within its limit
    bool is_excused_ = false;
};

}  // namespace keel::tier
