// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/slot_handover.h"

#include <algorithm>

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

// A primary took these slots, and was then replaced by a replica that did not know of that.
SlotSet SlotHandover::held_by_predecessors() const {
    const Node& leader = cx_.nodes.leader();
    SlotSet held;
    for (const auto& [id, node] : cx_.nodes.all()) {
        if (node->slot_count > 0 && node->epoch < leader.epoch && in_one_shard(*node, leader))
            held = held.with(node->slots);
    }
    return held;
}

SlotSet SlotHandover::available_from(const std::string& peer, const SlotSet& slots) const {
    SlotSet unassigned = slots;
    for (const auto& [id, node] : cx_.nodes.all()) {
        if (node->slot_count > 0) unassigned = unassigned.without(node->slots);
    }
    const SlotSet inherited = slots.within(held_by_predecessors());
    return unassigned.with(inherited).with(owned_by(peer, slots)).without(cx_.nodes.leader().slots);
}

bool SlotHandover::is_claimed(const SlotSet& slots) const {
    bool is_claimed = false;
    slots.without(unclaimed_).without(held_by_predecessors()).each([&](unsigned slot) {
        is_claimed = is_claimed || cx_.nodes.owner(slot) != nullptr;
    });
    return is_claimed;
}

bool SlotHandover::reaches_majority(std::int64_t now) const {
    const auto reached = std::ranges::count_if(cx_.nodes.all(), [&](const auto& entry) {
        const Node& node = *entry.second;
        const bool is_recent = node.data_received_us != 0 && now - node.data_received_us <= cx_.node_timeout_us();
        return node.is_voting_primary() && (node.is_self || (node.is_up() && is_recent));
    });
    return static_cast<std::size_t>(reached) >= cx_.nodes.quorum();
}

// The cluster state alone would not do: with `cluster-require-full-coverage` it stays down until the slots are taken.
void SlotHandover::watch(bool is_up, std::int64_t now) {
    constexpr std::int64_t kMinStallUs = 250'000;
    constexpr std::int64_t kUpdateUs = 2'000'000;  // for configuration updates to arrive
    if (watched_us_ != 0 && now - watched_us_ > std::max(cx_.node_timeout_us() / 2, kMinStallUs)) stalled_us_ = now;
    if (is_up)
        minority_us_ = 0;
    else if (watched_us_ == 0 || !reaches_majority(now))
        minority_us_ = now;
    watched_us_ = now;
    const std::int64_t absent_us = std::max(stalled_us_, minority_us_);
    was_absent_ = absent_us != 0 && now - absent_us < kUpdateUs;
}

void SlotHandover::take(const std::string& peer, const SlotSet& slots, std::int64_t now) {
    Node& leader = cx_.nodes.leader();
    const SlotSet available = slots.without(leader.slots);
    if (available.empty()) return;
    cx_.nodes.assign(available, &leader);
    unclaimed_ = unclaimed_.without(available);
    manual_.ignore_stale_claims(available, peer, now);
    if (leader.is_self) {
        leader.epoch = cx_.epochs.next();
    } else {
        leader.imported_slots = leader.imported_slots.with(available);
        leader.imported_offset = cx_.host.data().offset;
    }
    cx_.bus.config_changed();
    if (leader.is_self) cx_.bus.broadcast_pong(Audience::all);
}

void SlotHandover::give(const std::string& peer, const SlotSet& slots) {
    Node& leader = cx_.nodes.leader();
    const SlotSet owned = slots.within(leader.slots);
    if (owned.empty()) return;
    Node* owner = primary_of(peer);
    if (owner != nullptr && in_one_shard(*owner, leader)) owner = nullptr;
    cx_.nodes.assign(owned, owner);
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
