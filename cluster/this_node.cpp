// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/this_node.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/voter_group_gossip.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

std::string random_id(Random& random) {
    std::string id;
    while (id.size() < kIdChars) id += "0123456789abcdef"[random.below(16)];
    return id;
}

}  // namespace

ThisNode::ThisNode(Host& host, const keel::Cluster& settings, const Clock& clock, Random& random)
    : host_(host), settings_(settings), clock_(clock), random_(random), nodes_(random_id(random)) {
    nodes_.self().shard = new_id();
}

std::string ThisNode::new_id() { return random_id(random_); }

// ---- Startup

void ThisNode::restore(const SavedNodes& saved) {
    const auto self = std::find_if(saved.nodes.begin(), saved.nodes.end(), [](const auto& one) { return one.is_self; });
    if (nodes_.self().id != self->id) nodes_.rename(nodes_.self(), self->id);
    const std::int64_t now = clock_.steady_us();
    for (const SavedNode& one : saved.nodes) {
        Node& node = nodes_.add(one.id);
        node.shard = !one.shard.empty() ? one.shard : one.primary.empty() ? one.id : one.primary;
        node.at = one.at;
        node.host_name = one.host_name;
        node.label = one.label;
        // The line of a replica has its primary's epoch, which can exceed the one that the replica is elected in.
        node.epoch = one.is_replica && !one.is_self ? 0 : one.epoch;
        node.no_failover = one.no_failover;
        node.voter_group = one.voter_group;
        node.created_us = now;
        if (node.is_self) continue;
        node.has_no_address = one.has_no_address;
        node.is_fail = one.is_fail;
        if (one.is_fail) node.fail_us = now;
    }
    for (const SavedNode& one : saved.nodes) {
        Node& node = *nodes_.find(one.id);
        if (one.is_replica)
            nodes_.make_replica(node, nodes_.find(one.primary));
        else
            nodes_.assign(one.slots, &node);
    }
    for (const SavedNodes::Move& move : saved.moves) {
        Node* const other = nodes_.find(move.node);
        if (other == nullptr || other->is_self) continue;  // older versions accepted a migration to the node itself
        if (move.arrives)
            nodes_.set_arriving(move.slot, other);
        else
            nodes_.set_leaving(move.slot, other);
    }
    // The saved address may belong to another node by now.
    nodes_.self().at.ip.clear();
    was_in_cluster_ = true;
    if (saved.has_foreign_data) copy_.set_foreign();
    epochs_ = {std::max(saved.current_epoch, nodes_.max_config_epoch()), saved.last_vote_epoch};
}

void ThisNode::begin() {
    const std::int64_t now = clock_.steady_us();
    begun_us_ = now;
    Node& self = nodes_.self();
    if (self.primary != nullptr) {
        copy_.on_loaded();
        host_.replicate_from(*self.primary);
    } else if (self.is_replica) {  // of a node that is not in nodes.conf
        nodes_.make_primary(self);
        self.shard = new_id();
    } else {
        go_silent_if_empty(now);
    }
    config_changed();
}

// ---- Queries

std::int64_t ThisNode::unix_ms(std::int64_t steady_us) const {
    return clock_.wall_ms() - (clock_.steady_us() - steady_us) / 1000;
}

std::string ThisNode::file_text() const {
    LineStyle style{.for_file = true, .tls = host_.uses_tls(), .unix_ms_at_zero = unix_ms(0), .ip = {}};
    std::string text;
    for (const auto& [id, node] : nodes_.all()) {
        if (!node->in_handshake) text.append(line_of(nodes_, *node, style)).push_back('\n');
    }
    return text + fmt::format("vars currentEpoch {} lastVoteEpoch {}{}{}\n", epochs_.current(), epochs_.last_vote(),
                              copy_.is_foreign() ? " keelForeignData 1" : "", voter_group_variables(nodes_));
}

std::size_t ThisNode::count_failure_reports(const Node& node) const {
    return detector_.count_failure_reports(node, clock_.steady_us());
}

bool ThisNode::is_backed_up() const {
    const Node& self = nodes_.self();
    const auto is_up = [](const Node* one) { return one->is_up() && one->data_received_us != 0; };
    const auto knows = [&](const Node* one) {
        return is_up(one) && one->reported_epoch == self.epoch && one->reported_slots == self.slots;
    };
    return std::any_of(self.replicas.begin(), self.replicas.end(), knows) ||
           std::none_of(self.replicas.begin(), self.replicas.end(), is_up);
}

bool ThisNode::is_primary_verified() const {
    const Node* const primary = nodes_.self().primary;
    return primary != nullptr && primary->is_connected && primary->pong_received_us >= primary->link_created_us;
}

bool ThisNode::is_known(LinkId link) const {
    const auto found = links_.find(link);
    return found != links_.end() && found->second.node != nullptr && !found->second.node->in_handshake;
}

// ---- The cluster state

void ThisNode::config_changed() {
    host_.save();
    update_state();
}

void ThisNode::check_invariants() const {
    const Node& self = nodes_.self();
    KEEL_CHECK(self.is_up() && !self.in_handshake);
    KEEL_CHECK(self.epoch <= epochs_.current());
    KEEL_CHECK(self.is_replica || (self.primary == nullptr && !election_.is_active()));
    KEEL_CHECK(!manual_failover_.is_active() || manual_failover_.is_paused() != self.is_replica);
    KEEL_CHECK(!is_silent_ || (!self.is_replica && !is_up_));
    KEEL_CHECK(served_.without(is_up_ ? self.slots : SlotSet{}).empty());
    migration_.check_invariants();
}

std::string ThisNode::find_down_reason(std::int64_t now) {
    if (is_silent())
        return fmt::format("this node has restarted without {} and waits for a replica to take over",
                           host_.data().is_empty ? "data" : "its voter file");
    const Node& self = nodes_.self();
    std::size_t voters = self.is_voting_primary() ? 1 : 0;
    std::size_t reached = voters;
    std::size_t uncovered = kSlotCount - self.slot_count;
    // PFAIL is delayed after a stall, so a primary counts as reachable only if it has sent something recently.
    const std::int64_t recent_us = std::max(timeout_us(), 2 * settings_.ping_interval_ms * 1000) + 2 * kTickUs;
    for (const Node* const node : nodes_.others()) {
        if (!node->is_fail) uncovered -= node->slot_count;
        if (!node->is_voting_primary()) continue;
        ++voters;
        const bool is_recent = node->data_received_us != 0 && now - node->data_received_us <= recent_us;
        if (node->is_up() && is_recent) ++reached;
    }
    if (voters == 0) return "no slot has an owner";
    if (reached < voters / 2 + 1) {
        minority_us_ = now;
        return fmt::format("this node reaches {} of {} primaries with slots", reached, voters);
    }
    if (settings_.require_full_coverage && uncovered > 0)
        return fmt::format("{} slots are unassigned or have a failed owner, and `cluster-require-full-coverage` is on",
                           uncovered);
    // A primary that was down or partitioned may have been replaced. It waits for UPDATE messages before it accepts writes.
    constexpr std::int64_t kMinUs = 500'000;
    constexpr std::int64_t kMaxUs = 5'000'000;
    if (self.is_replica || is_up_ || !was_in_cluster_) return {};
    const bool has_rejoined = minority_us_ != 0 && now - minority_us_ < std::clamp(timeout_us(), kMinUs, kMaxUs);
    return has_rejoined || now - begun_us_ < kStartDelayUs
               ? "this primary has just rejoined and waits for configuration updates"
               : std::string{};
}

void ThisNode::update_state() {
    std::string reason = find_down_reason(clock_.steady_us());
    const bool is_up = reason.empty();
    if (is_up != is_up_) {
        if (is_up)
            log_notice("Cluster state changed: ok");
        else
            log_warning("Cluster state changed: fail: {}", reason);
    }
    is_up_ = is_up;
    was_in_cluster_ = was_in_cluster_ || is_up;
    why_down_ = std::move(reason);
    update_served_slots();
    check_invariants();
    host_.on_change();
}

void ThisNode::update_served_slots() {
    const Node& self = nodes_.self();
    served_ = is_up_ && !self.is_replica ? self.slots.without(handover_.fenced()) : SlotSet{};
    for (const auto& [slot, node] : nodes_.leaving()) served_.clear(slot);
    for (const auto& [slot, node] : nodes_.arriving()) served_.clear(slot);
}

// ---- Time

void ThisNode::tick() {
    const std::int64_t now = clock_.steady_us();
    const std::int64_t stall_us = ticked_us_ == 0 ? 0 : now - ticked_us_ - kTickUs;
    if (stall_us >= kTickUs) detector_.compensate_stall(stall_us, now);
    ticked_us_ = now;
    std::erase_if(bans_, [now](const auto& ban) { return ban.second.until_us <= now; });
    if (!is_silent()) poll_own_voter_group(context_);  // a primary without its data knows nothing of its group
    maintain_links(now);
    send_pings(now);
    detector_.tick(now);
    poll_silence(now);
    poll_failover(now);
    voter_leadership_.tick(is_up_, now);
    rejoin_lost_primary();
    migration_.tick(now);
    if (std::exchange(has_deferred_imports_, false)) {
        for (Node* const node : nodes_.others()) {
            if (!node->is_replica && node->data_received_us != 0)
                complete_imports(*node, node->slots.without(unclaimed_));
        }
        if (!has_deferred_imports_) config_changed();
    }
    if (Node* const owner = retention_.poll()) follow_slot_owner(*owner);
    if (const Node* const other = retention_.poll_split(is_up_, now)) retention_.leave_shard(*other, new_id());
    avoid_chained_replication(now);
    migrate_to_orphaned_primary(now);
    vote_granter_.poll(now);
    if (find_down_reason(now) != why_down_) update_state();
}

}  // namespace keel::cluster
