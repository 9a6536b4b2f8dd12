// SPDX-License-Identifier: BSD-3-Clause
//
// Slot ownership. A node's claim to a slot succeeds if its config epoch is greater than that of the current owner;
// slot_migration.h has the exceptions.
//
// A primary announces a new config epoch to its replicas at once. A replica that does not know it could be elected in an
// epoch that is not greater, and lose the shard again when the primary returns.
#include <algorithm>

#include "cluster/this_node.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

void ThisNode::claim(Node& node, std::uint64_t epoch, const SlotSet& slots) {
    Node& self = nodes_.self();
    Node& leader = nodes_.leader();
    const bool had_slots = leader.slot_count > 0;
    const SlotSet before = node.slots;
    const SlotSet unclaimed_before = unclaimed_;
    const std::int64_t now = clock_.steady_us();
    SlotSet won = slots;
    slots.without(before).each([&](unsigned slot) {
        const Node* const owner = nodes_.owner(slot);
        bool may_take = owner == nullptr || owner->epoch < epoch || unclaimed_.test(slot);
        if (owner == &leader) may_take = migration_.yields(slot, node, may_take, now);
        if (!may_take) won.clear(slot);
    });
    const SlotSet taken = won.without(before);
    const unsigned lost = taken.within(leader.slots).count();
    migration_.on_new_owner(taken, node);
    assign(won, &node);
    // Slots that the node no longer claims stay assigned to it. It redirects clients to the new owner.
    unclaimed_ = unclaimed_.with(before.without(slots).without(node.imported_slots));
    complete_imports(node, slots);
    const bool same_shard = in_one_shard(node, self);
    const bool is_replaced = lost > 0 && leader.slot_count == 0 && retention_.on_last_slot_lost(node);
    const bool has_new_primary = !had_slots && same_shard && self.primary != &node && leader.epoch < epoch;
    // The successor may have yet to take imported slots from its ledger. An election for those would split the shard.
    const bool awaits_import = lost > 0 && same_shard && self.is_replica && host_.data().is_migrating_slots;
    if (is_replaced || has_new_primary || awaits_import) {
        follow_slot_owner(node);
    } else if (lost > 0) {
        if (same_shard) retention_.on_partly_replaced(node);
        log_notice("{} slots of this shard now belong to node {}", lost, node.text());
    }
    if (node.slots != before || unclaimed_ != unclaimed_before) config_changed();
}

void ThisNode::follow_slot_owner(Node& owner) {
    KEEL_CHECK(in_one_shard(owner, nodes_.self()) || host_.data().is_empty);
    log_notice("Node {} now owns the slots of this shard; becoming its replica", owner.text());
    become_replica_of(owner);
}

// Completing an import takes a new epoch. A primary that was replaced during its absence would take the slot from its
// successor, so it first waits for configuration updates.
void ThisNode::complete_imports(Node& source, const SlotSet& claimed) {
    const std::int64_t now = clock_.steady_us();
    const bool was_absent = now - begun_us_ < kStartDelayUs || now - ticked_us_ > timeout_us() ||
                            (minority_us_ != 0 && now - minority_us_ < kStartDelayUs);
    if (!nodes_.self().is_replica && !nodes_.arriving().empty() && (was_absent || retention_.has_successor())) {
        has_deferred_imports_ = true;
        return;
    }
    const SlotSet given_up = migration_.on_claims(source, claimed);
    given_up.each([&](unsigned slot) {
        log_notice("Node {} no longer claims slot {}, which this node was importing from it; taking the slot",
                   source.text(), slot);
        assign(slot, &nodes_.self());
        nodes_.self().epoch = epochs_.next();
    });
    if (!given_up.empty()) broadcast_pong(Audience::shard);
}

// Of two primaries with the same config epoch, the one with the lower id takes a new epoch, as in Redis. Between keel nodes
// of one shard it is the one with the greater offset, because the new epoch wins the other's slots.
void ThisNode::resolve_epoch_collision(const Node& sender) {
    const Node& self = nodes_.self();
    if (sender.is_replica || sender.epoch != self.epoch) return;
    bool is_mine = self.id < sender.id;
    const std::uint64_t offset = host_.data().offset;
    if (sender.is_keel && in_one_shard(sender, self) && sender.offset != offset) is_mine = offset > sender.offset;
    // With a new epoch, a replaced primary would take slots back from its successor. After a restart, a partition
    // or a stall, it may not know of that yet.
    if (!in_one_shard(sender, self)) {
        const std::int64_t now = clock_.steady_us();
        const bool was_absent = is_up_ ? now - ticked_us_ > timeout_us()
                                       : was_in_cluster_ && now - std::max(begun_us_, minority_us_) < kStartDelayUs;
        const bool is_sender_replaced = sender.is_keel && handover_.is_replaced(sender);
        is_mine = (is_mine || is_sender_replaced) && !was_absent && !retention_.has_successor();
    }
    if (!is_mine) return;
    nodes_.self().epoch = epochs_.next();
    log_notice("Config epoch collision with node {}: the new config epoch of this node is {}", sender.text(),
               self.epoch);
    config_changed();
    broadcast_pong(Audience::shard);
}

// ---- Commands

void ThisNode::add_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) { migration_.forget(slot); });
    assign(slots, &nodes_.self());
    config_changed();
}

void ThisNode::release_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) { migration_.forget(slot); });
    assign(slots, nullptr);
    config_changed();
}

void ThisNode::set_slot(const SetSlot& command) {
    KEEL_CHECK(static_cast<bool>(migration_.check(command)));
    const bool completes_import = migration_.apply(command, clock_.steady_us());
    if (command.action != SetSlot::Action::node) return config_changed();
    Node& owner = *nodes_.find(command.node);
    const Node& leader = nodes_.leader();
    const bool is_lost = nodes_.owner(command.slot) == &leader && &owner != &leader;
    assign(command.slot, &owner);
    if (completes_import && owner.is_self) {
        owner.epoch = epochs_.next();  // so that its claim wins, and older messages are known by their epoch
        broadcast_pong(Audience::all);
    }
    if (is_lost && leader.slot_count == 0 && retention_.on_last_slot_lost(owner)) return follow_slot_owner(owner);
    config_changed();
}

bool ThisNode::bump_epoch() {
    Node& self = nodes_.self();
    if (self.epoch != 0 && self.epoch == nodes_.max_config_epoch()) return false;
    self.epoch = epochs_.next();
    log_notice("The new config epoch of this node is {}", self.epoch);
    config_changed();
    broadcast_pong(Audience::shard);
    return true;
}

}  // namespace keel::cluster
