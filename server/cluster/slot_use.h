// SPDX-License-Identifier: BSD-3-Clause
//
// How much each slot is used, for CLUSTER SLOT-STATS: processor time and traffic of the commands with its keys. Counted only
// while `cluster-slot-stats-enabled` is on.
#pragma once

#include <cstdint>
#include <memory>

#include "cluster/slot_set.h"
#include "datatypes/keyspace/slot.h"

namespace keel {

class SlotUse {
  public:
    struct Figures {
        std::uint64_t cpu_ns = 0;
        std::uint64_t bytes_in = 0;
        std::uint64_t bytes_out = 0;
    };

    void add(unsigned slot, const Figures& figures) {
        if (!slots_) slots_ = std::make_unique<Figures[]>(kSlotCount);
        Figures& sum = slots_[slot];
        sum.cpu_ns += figures.cpu_ns;
        sum.bytes_in += figures.bytes_in;
        sum.bytes_out += figures.bytes_out;
    }
    [[nodiscard]] Figures of(unsigned slot) const { return slots_ ? slots_[slot] : Figures{}; }
    // Resets the other slots, so that a slot that returns to this shard starts at zero.
    void keep_only(const cluster::SlotSet& owned) {
        for (unsigned slot = 0; slots_ && slot < kSlotCount; ++slot) {
            if (!owned.test(slot)) slots_[slot] = {};
        }
    }
    // CONFIG RESETSTAT.
    void reset() { slots_.reset(); }

  private:
    std::unique_ptr<Figures[]> slots_;
};

}  // namespace keel
