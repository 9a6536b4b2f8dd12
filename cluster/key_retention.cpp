// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/key_retention.h"

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

// The primary that has replaced this shard's. It need not be the node that took the last slot.
Node* find_successor(const Nodes& nodes) {
    Node* successor = nullptr;
    for (const auto& [id, node] : nodes.all()) {
        const std::uint64_t epoch = successor != nullptr ? successor->epoch : nodes.leader().epoch;
        if (!node->is_self && !node->is_replica && in_one_shard(*node, nodes.self()) && node->epoch > epoch)
            successor = node.get();
    }
    return successor;
}

}  // namespace

bool is_unowned(const Nodes& nodes, unsigned slot) {
    const Node* const owner = nodes.owner(slot);
    return owner != nullptr && owner != &nodes.leader() && nodes.arrives_from(slot) == nullptr;
}

bool KeyRetention::may_replicate_from(const Node& owner) const {
    if (in_one_shard(owner, cx_.nodes.self())) return true;
    // Keys of an import may arrive at any moment.
    const DataState data = cx_.host.data();
    return cx_.settings.allow_replica_migration && data.is_empty && !is_silent_ && !data.is_migrating_slots &&
           cx_.nodes.arriving().empty();
}

bool KeyRetention::on_last_slot_lost(const Node& owner) {
    const Node& leader = cx_.nodes.leader();
    KEEL_CHECK(leader.slot_count == 0 && &owner != &leader);
    owner_.clear();
    if (may_replicate_from(owner)) return true;
    owner_ = owner.id;
    leader_ = leader.id;
    const bool keeps_role = leader.is_self && !cx_.host.data().is_empty && find_successor(cx_.nodes) == nullptr;
    if (keeps_role && cx_.settings.allow_replica_migration && !cx_.host.data().is_migrating_slots)
        log_warning(
            "Node {} of another shard has taken the last slot of this node. This node stays a primary until its "
            "remaining keys are migrated or deleted",
            owner.text());
    return false;
}

void KeyRetention::on_partly_replaced(const Node& successor) {
    KEEL_CHECK(in_one_shard(successor, cx_.nodes.self()));
    owner_ = successor.id;
    leader_ = cx_.nodes.leader().id;
}

Node* KeyRetention::poll() {
    if (owner_.empty()) return nullptr;
    const Node& leader = cx_.nodes.leader();
    Node* const owner = cx_.nodes.find(owner_);
    Node* const successor = find_successor(cx_.nodes);
    if (owner == nullptr || leader.id != leader_ || (leader.slot_count > 0 && successor == nullptr)) {
        owner_.clear();
        return nullptr;
    }
    Node* const next = successor != nullptr ? successor : owner;
    if (leader.slot_count > 0 || next->is_replica || !may_replicate_from(*next)) return nullptr;
    owner_.clear();
    return next;
}

bool KeyRetention::has_successor() const {
    const Node* const successor = find_successor(cx_.nodes);
    return successor != nullptr && successor->slot_count > 0;
}

// A replaced primary also keeps slots that were migrated in its absence, until it receives their owner's claim. Each
// reachable node must therefore have had the chance to correct it.
const Node* KeyRetention::poll_split(bool is_up, std::int64_t now) {
    // A voter's data follows its group's primary, so its history does not diverge.
    const bool may_split = is_up && cx_.nodes.self().is_voting_primary();
    const Node* const other = may_split ? find_successor(cx_.nodes) : nullptr;
    if (other == nullptr || other->slot_count == 0 || cx_.host.data().is_voter) {
        split_us_ = 0;
        return nullptr;
    }
    if (split_us_ == 0) split_us_ = now;
    if (now - split_us_ < cx_.node_timeout_us()) return nullptr;
    for (const Node* const node : cx_.nodes.others()) {
        if (node->is_up() && !node->in_handshake && node->pong_received_us <= split_us_) return nullptr;
    }
    split_us_ = 0;
    return other;
}

void KeyRetention::leave_shard(const Node& other, const std::string& new_shard) {
    Node& self = cx_.nodes.self();
    KEEL_CHECK(self.is_voting_primary() && other.is_voting_primary() && in_one_shard(other, self));
    log_warning(
        "Node {} is another primary with the shard id of this node, which continues as a new shard with {} slots. If "
        "it has no replica, add one or migrate its slots",
        other.text(), self.slot_count);
    self.shard = new_shard;
    for (Node* const replica : self.replicas) replica->shard = new_shard;
    cx_.bus.config_changed();
    cx_.bus.broadcast_pong(Audience::all);
}

}  // namespace keel::cluster
