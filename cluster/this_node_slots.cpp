// SPDX-License-Identifier: BSD-3-Clause
//
// Slot ownership. A node's claim to a slot succeeds if its config epoch is greater than that of the current owner.
#include <fmt/format.h>

#include "cluster/this_node.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr ErrorText kNoTargetReplica{"ERR Target node is not a master"};

}  // namespace

void ThisNode::claim(Node& node, std::uint64_t epoch, const SlotSet& slots) {
    Node& self = nodes_.self();
    Node& leader = nodes_.leader();
    const bool had_slots = leader.slot_count > 0;
    const SlotSet before = node.slots;
    const SlotSet unclaimed_before = unclaimed_;
    unsigned lost = 0;
    slots.each([&](unsigned slot) {
        Node* const owner = nodes_.owner(slot);
        const bool may_take = owner == nullptr || unclaimed_.test(slot) || owner->epoch < epoch;
        if (owner != &node && !may_take) return;
        unclaimed_.clear(slot);
        if (owner == &node) return;
        if (owner == &leader) ++lost;
        follow_moves(slot, node);
        nodes_.assign(slot, &node);
    });
    // Slots that the node no longer claims stay assigned to it. It redirects clients to the new owner.
    before.each([&](unsigned slot) {
        if (!slots.test(slot)) unclaimed_.set(slot);
    });
    settle_arrivals(node, slots);
    const bool same_shard = in_one_shard(node, self);
    const bool is_replaced = lost > 0 && leader.slot_count == 0 && (same_shard || settings_.allow_replica_migration);
    const bool has_new_primary =
        !had_slots && slots.empty() && same_shard && self.primary != &node && leader.epoch < epoch;
    if (is_replaced || has_new_primary) {
        log_notice("Node {} now owns the slots of this shard; becoming its replica", node.text());
        become_replica_of(node);
    } else if (lost > 0) {
        log_notice("{} slots of this shard now belong to node {}", lost, node.text());
    }
    if (node.slots != before || unclaimed_ != unclaimed_before) config_changed();
}

// A slot that is being moved has another owner: after a failover of one end the move goes on with its successor, else an
// operator has decided.
void ThisNode::follow_moves(unsigned slot, Node& taker) {
    if (nodes_.leaves_to(slot) != nullptr && !in_one_shard(taker, nodes_.self())) nodes_.set_leaving(slot, nullptr);
    Node* const from = nodes_.arrives_from(slot);
    if (from != nullptr && from != &taker) nodes_.set_arriving(slot, in_one_shard(taker, *from) ? &taker : nullptr);
}

// `former` does not claim slots that this node receives from it: the operator finished the move there, and a failover here
// has lost that step. And where it took over the shard to which slots go, they go to it.
void ThisNode::settle_arrivals(Node& former, const SlotSet& slots) {
    Node& self = nodes_.self();
    for (const auto& [slot, to] : Nodes::Moves{nodes_.leaving()}) {
        const bool is_successor =
            to != &former && in_one_shard(*to, former) && (to->is_replica || to->epoch < former.epoch);
        if (is_successor) nodes_.set_leaving(slot, &former);
    }
    if (self.is_replica) return;
    for (const auto& [slot, from] : Nodes::Moves{nodes_.arriving()}) {
        if (from != &former || slots.test(slot)) continue;
        nodes_.set_arriving(slot, nullptr);
        if (nodes_.owner(slot) == &self) continue;
        log_notice("Slot {} was given up by node {}: this node, which received its keys, takes it", slot,
                   former.text());
        assign(slot, &self);
        self.epoch = epochs_.next();
    }
}

// Of two primaries with the same config epoch, the one with the lower id takes a new epoch, as in Redis. Between keel nodes
// of one shard it is the one with the greater offset, because the new epoch wins the other's slots.
void ThisNode::resolve_epoch_collision(const Node& sender) {
    const Node& self = nodes_.self();
    if (sender.is_replica || sender.epoch != self.epoch) return;
    bool is_mine = self.id < sender.id;
    const std::uint64_t offset = host_.data().offset;
    if (sender.is_keel && in_one_shard(sender, self) && sender.offset != offset) is_mine = offset > sender.offset;
    if (!is_mine) return;
    nodes_.self().epoch = epochs_.next();
    log_notice("Config epoch collision with node {}: the new config epoch of this node is {}", sender.text(),
               self.epoch);
    config_changed();
}

// ---- Commands

void ThisNode::add_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) {
        nodes_.set_arriving(slot, nullptr);
        assign(slot, &nodes_.self());
    });
    config_changed();
}

void ThisNode::release_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) {
        nodes_.set_arriving(slot, nullptr);
        assign(slot, nullptr);
    });
    config_changed();
}

Status ThisNode::check(const SlotOrder& order) const {
    using What = SlotOrder::What;
    if (order.what == What::is_stable) return {};
    const Node& self = nodes_.self();
    const Node* const owner = nodes_.owner(order.slot);
    const Node* const node = nodes_.find(order.node);
    if (order.what == What::leaves && owner != &nodes_.leader())
        return Error{fmt::format("ERR I'm not the owner of hash slot {}", order.slot)};
    if (order.what == What::arrives && owner == &nodes_.leader())
        return Error{fmt::format("ERR I'm already the owner of hash slot {}", order.slot)};
    if (node == nullptr && order.what == What::belongs) return Error{fmt::format("ERR Unknown node {}", order.node)};
    if (node == nullptr) return Error{fmt::format("ERR I don't know about node {}", order.node)};
    if (node->is_replica) return kNoTargetReplica;
    if (order.what == What::belongs && owner == &self && node != &self && host_.has_keys(order.slot))
        return Error{
            fmt::format("ERR Can't assign hashslot {} to a different node while I still hold keys for this hash slot.",
                        order.slot)};
    return {};
}

void ThisNode::carry_out(const SlotOrder& order) {
    using What = SlotOrder::What;
    Node* const node = nodes_.find(order.node);
    Node& self = nodes_.self();
    const unsigned slot = order.slot;
    switch (order.what) {
        case What::leaves: nodes_.set_leaving(slot, node); break;
        case What::arrives: nodes_.set_arriving(slot, node); break;
        case What::is_stable:
            nodes_.set_leaving(slot, nullptr);
            nodes_.set_arriving(slot, nullptr);
            break;
        case What::belongs: {
            Node& leader = nodes_.leader();
            const bool was_ours = nodes_.owner(slot) == &leader;
            // The new owner draws an epoch that this node has not heard of yet. If the slot comes back, that one is taken.
            if (was_ours && !self.is_replica && nodes_.leaves_to(slot) == node) epochs_.skip();
            if (!host_.has_keys(slot)) nodes_.set_leaving(slot, nullptr);
            assign(slot, node);
            if (node == &leader && nodes_.arrives_from(slot) != nullptr) {
                nodes_.set_arriving(slot, nullptr);
                if (node == &self) {
                    self.epoch = epochs_.next();  // so that its claim wins, and older messages are known by theirs
                    broadcast_pong(Audience::all);
                }
            }
            if (was_ours && leader.slot_count == 0 && node != &leader && settings_.allow_replica_migration) {
                log_notice("The last slot of this shard was assigned to node {}; becoming its replica", node->text());
                return become_replica_of(*node);
            }
            break;
        }
    }
    config_changed();
}

bool ThisNode::bump_epoch() {
    Node& self = nodes_.self();
    if (self.epoch != 0 && self.epoch == nodes_.max_config_epoch()) return false;
    self.epoch = epochs_.next();
    log_notice("The new config epoch of this node is {}", self.epoch);
    config_changed();
    return true;
}

}  // namespace keel::cluster
