// SPDX-License-Identifier: BSD-3-Clause
//
// RangeRemoval: removes many members from a sorted set in the skiplist encoding, at one moment. It builds a second table
// and order that refer to the remaining members, and apply() exchanges them with those of the set. No member is copied.
//
// Invariant: after apply(), this object owns the removed members, which it finds in the set's former order.
#pragma once

#include "datatypes/command/precomputation.h"
#include "datatypes/zset/zset.h"

namespace keel::zset {

class RangeRemoval final : public Precomputation {
  public:
    // Whether copying the structure takes not much longer than removing so many members at once.
    [[nodiscard]] static bool is_worthwhile(const ZSetView& set, Ranks ranks);

    RangeRemoval(const Big& set, Ranks ranks) : set_(set), ranks_(ranks) {}
    ~RangeRemoval() override;

    [[nodiscard]] std::uint64_t estimated_ns() const override { return kRemovalNs * ranks_.count; }
    Steps compute() override;
    // For the same set. O(1).
    void apply(Big& set);
    [[nodiscard]] std::uint64_t garbage_bytes() const override { return is_applied_ ? removed_bytes_ : 0; }

  private:
    static constexpr std::uint64_t kRemovalNs = 80;

    void remove_from_table(std::size_t from, std::size_t to);

    const Big& set_;
    const Ranks ranks_;
    Table<MemberTraits> table_;
    SkipList order_;
    std::size_t removed_bytes_ = 0;
    bool is_applied_ = false;
};

}  // namespace keel::zset
