// SPDX-License-Identifier: BSD-3-Clause
//
// RandomRemoval: SPOP of many members from a set in the hash table encoding, at one moment. Unless it takes all of them, it
// builds a second table that refers to the remaining members, and apply() exchanges it with that of the set.
//
// Invariant: after apply(), this object owns the removed members.
#pragma once

#include <deque>

#include "datatypes/command/precomputation.h"
#include "datatypes/command/precomputed_commands.h"
#include "datatypes/command/result_meter.h"
#include "datatypes/command/sliced_reads.h"
#include "datatypes/set/set.h"

namespace keel::set {

class RandomRemoval final : public Precomputation {
  public:
    // `count` is at most the size of the set.
    RandomRemoval(Context& cx, Bytes key, const SetView& set, std::size_t count);
    ~RandomRemoval() override;

    [[nodiscard]] std::uint64_t estimated_ns() const override;
    Steps compute() override;
    [[nodiscard]] std::uint64_t garbage_bytes() const override { return is_applied_ ? removed_bytes_ : 0; }

    // For the same set, if some members remain. O(1).
    void apply(MemberTable& set);

    PrecomputedReply reply;        // the members, without a header
    PrecomputedCommands commands;  // SREM, if some members remain
    ResultMeter meter;

  private:
    [[nodiscard]] bool takes_all() const { return count_ == set_.count(); }
    void take(const StoredMember& member);

    const SetView set_;
    const std::size_t count_;
    RandomSubset subset_;
    CommandSeries removals_;
    Table<MemberTraits> table_;
    std::deque<StoredMember*> removed_;
    std::size_t removed_bytes_ = 0;
    bool is_applied_ = false;
};

}  // namespace keel::set
