// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/slot_handover.h"

namespace keel::cluster {

Node* SlotHandover::primary_of(const std::string& peer) const {
    Node* const member = cx_.nodes.find(peer);
    if (member == nullptr) return nullptr;
    Node* primary = member->is_replica ? member->primary : member;
    for (const auto& [id, node] : cx_.nodes.all()) {
        const bool is_newer = primary == nullptr || node->epoch > primary->epoch;
        if (!node->is_replica && in_one_shard(*node, *member) && is_newer) primary = node.get();
    }
    return primary;
}

SlotSet SlotHandover::owned_by(const std::string& peer, const SlotSet& slots) const {
    const Node* const member = cx_.nodes.find(peer);
    SlotSet others = slots;
    for (const auto& [id, node] : cx_.nodes.all()) {
        if (member != nullptr && node->slot_count > 0 && in_one_shard(*node, *member))
            others = others.without(node->slots);
    }
    return slots.without(others);
}

SlotSet SlotHandover::available_from(const std::string& peer, const SlotSet& slots) const {
    SlotSet unassigned = slots;
    for (const auto& [id, node] : cx_.nodes.all()) {
        if (node->slot_count > 0) unassigned = unassigned.without(node->slots);
    }
    return unassigned.with(owned_by(peer, slots)).without(cx_.nodes.leader().slots);
}

bool SlotHandover::is_claimed(const SlotSet& slots) const {
    bool is_claimed = false;
    slots.without(unclaimed_).each([&](unsigned slot) { is_claimed = is_claimed || cx_.nodes.owner(slot) != nullptr; });
    return is_claimed;
}

void SlotHandover::take(const std::string& peer, const SlotSet& slots, std::int64_t now) {
    const SlotSet available = available_from(peer, slots);
    if (available.empty()) return;
    Node& leader = cx_.nodes.leader();
    available.each([&](unsigned slot) { cx_.nodes.assign(slot, &leader); });
    unclaimed_ = unclaimed_.without(available);
    manual_.ignore_stale_claims(available, peer, now);
    if (leader.is_self) leader.epoch = cx_.epochs.next();
    cx_.bus.config_changed();
    if (leader.is_self) cx_.bus.broadcast_pong(Audience::all);
}

void SlotHandover::give(const std::string& peer, const SlotSet& slots) {
    Node& leader = cx_.nodes.leader();
    const SlotSet owned = slots.within(leader.slots);
    if (owned.empty()) return;
    Node* owner = primary_of(peer);
    if (owner != nullptr && in_one_shard(*owner, leader)) owner = nullptr;
    owned.each([&](unsigned slot) { cx_.nodes.assign(slot, owner); });
    unclaimed_ = unclaimed_.without(owned);
    // The target has taken an epoch that this node may not have seen yet.
    if (leader.is_self) cx_.epochs.skip();
    // The role changes only after the keys are deleted, in KeyRetention::poll().
    if (owner != nullptr && leader.slot_count == 0) static_cast<void>(retention_.on_last_slot_lost(*owner));
    cx_.bus.config_changed();
    if (leader.is_self) cx_.bus.broadcast_pong(Audience::all);
}

void SlotHandover::reclaim() {
    cx_.epochs.skip();
    cx_.nodes.self().epoch = cx_.epochs.next();
    cx_.bus.config_changed();
    cx_.bus.broadcast_pong(Audience::all);
}

}  // namespace keel::cluster
