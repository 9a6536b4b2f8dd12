// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/slot_states.h"

#include "cluster/this_node.h"

namespace keel::stores {

Bytes SlotStates::shard() const { return deps_.cluster == nullptr ? "-" : Bytes{deps_.cluster->nodes().self().shard}; }

bool SlotStates::is_up() const {
    return deps_.cluster == nullptr || (deps_.cluster->is_up() && !deps_.cluster->nodes().self().is_replica);
}

std::uint64_t SlotStates::config_epoch() const {
    return deps_.cluster == nullptr ? 0 : deps_.cluster->nodes().self().epoch;
}

SlotState SlotStates::of_slot(unsigned slot) const {
    const cluster::Nodes& nodes = deps_.cluster->nodes();
    const SlotFilter* const hidden = deps_.keyspace.hidden_slots();
    if (hidden != nullptr && (*hidden)[slot]) return SlotState::foreign;
    if (nodes.owner(slot) != &nodes.leader())
        return nodes.arrives_from(slot) != nullptr ? SlotState::served : SlotState::foreign;
    if (deps_.cluster->handover().fenced().test(slot)) return SlotState::foreign;
    if (nodes.leaves_to(slot) != nullptr) return SlotState::migrating;
    return draining_[slot] ? SlotState::draining : SlotState::served;
}

SlotStates::Changes SlotStates::take_changes() {
    Changes changes;
    seen_.resize(kSlotCount, SlotState::foreign);
    for (unsigned slot = 0; slot < kSlotCount; ++slot) {
        const SlotState now = of_slot(slot);
        const SlotState before = std::exchange(seen_[slot], now);
        if (now == before || now == SlotState::foreign) continue;
        changes.acquired[slot] = before == SlotState::foreign;
        changes.has_regained = changes.has_regained || before != SlotState::served;
    }
    return changes;
}

}  // namespace keel::stores
