// SPDX-License-Identifier: BSD-3-Clause
//
// What operators order by CLUSTER. Tools compare the texts of errors, so they are those of Redis.
#include <fmt/format.h>

#include "cluster/this_node.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr ErrorText kForgetSelf{"ERR I tried hard but I can't forget myself..."};
constexpr ErrorText kForgetPrimary{"ERR Can't forget my master!"};
constexpr ErrorText kFollowSelf{"ERR Can't replicate myself"};
constexpr ErrorText kFollowReplica{"ERR I can only replicate a master, not a replica."};
constexpr ErrorText kNotEmpty{"ERR To set a master the node must be empty and without assigned slots."};
constexpr ErrorText kFailoverOfPrimary{"ERR You should send CLUSTER FAILOVER to a replica"};
constexpr ErrorText kPrimaryUnknown{"ERR I'm a replica but my master is unknown to me"};
constexpr ErrorText kPrimaryDown{"ERR Master is down or failed, please use CLUSTER FAILOVER FORCE"};
constexpr ErrorText kNotWhole{
    "ERR This replica does not have all data of its master yet. Try again once its master_link_status is up"};
constexpr ErrorText kNoTargetReplica{"ERR Target node is not a master"};
constexpr ErrorText kKnowsOthers{
    "ERR The user can assign a config epoch only when the node does not know any other node."};
constexpr ErrorText kHasEpoch{"ERR Node config epoch is already non-zero"};

Error unknown_node(Bytes id) { return Error{fmt::format("ERR Unknown node {}", id)}; }

}  // namespace

void ThisNode::meet(const Endpoint& at) {
    const std::int64_t now = clock_.steady_us();
    for (const Node* const node : others()) {
        const bool is_known = node->in_handshake || (node->answered_us != 0 && now - node->answered_us <= timeout_us());
        if (is_known && node->at.ip == at.ip && node->at.bus_port == at.bus_port) return;
    }
    Node& node = nodes_.add(new_id());
    node.shard = node.id;
    node.at = at;
    node.in_handshake = node.wants_meeting = true;
    node.known_us = now;
    keep_link(node, node.known_us);
}

Status ThisNode::forget(Bytes id) {
    Node* const node = nodes_.find(id);
    if (node == nullptr) return bans_.contains(id) ? Status{} : Status{unknown_node(id)};
    if (node->is_self) return kForgetSelf;
    if (node == nodes_.self().primary) return kForgetPrimary;
    bans_[node->id] = {clock_.steady_us() + static_cast<std::int64_t>(settings_.blacklist_ttl_s) * 1'000'000, true};
    tell(Audience::all);  // it is told as well, and stops calling
    drop(*node);
    changed();
    return {};
}

Status ThisNode::replicate(Bytes id, bool has_keys) {
    Node* const node = nodes_.find(id);
    const Node& self = nodes_.self();
    if (node == nullptr) return unknown_node(id);
    if (node->is_self) return kFollowSelf;
    if (node->is_replica) return kFollowReplica;
    if (!self.is_replica && (self.slot_count > 0 || has_keys)) return kNotEmpty;
    if (self.primary == node) return {};
    become_replica_of(*node);
    tell(Audience::all);
    return {};
}

Status ThisNode::fail_over(FailoverKind kind) {
    const Node& self = nodes_.self();
    if (!self.is_replica) return kFailoverOfPrimary;
    if (self.primary == nullptr) return kPrimaryUnknown;
    if (election_.state == Election::State::leads) return {};  // it has the votes already
    Node& primary = *self.primary;
    const std::int64_t now = clock_.steady_us();
    const bool is_whole = host_.data().is_whole;
    if (!is_whole && kind != FailoverKind::agreed)
        log_warning("This replica never had all data of its primary, and takes over all the same, as it was told to");
    if (kind == FailoverKind::takeover) {
        current_epoch_ = std::max(current_epoch_, nodes_.greatest_epoch());
        take_over(new_epoch());
        return {};
    }
    const bool is_forced = kind == FailoverKind::forced;
    if (!is_forced && (primary.has_failed || primary.link == 0)) return kPrimaryDown;
    if (!is_forced && !is_whole) return kNotWhole;
    if (handover_.until_us != 0 && handover_.is_forced == is_forced) return {};  // it is under way
    election_ = {};
    handover_ = {.until_us = now + settings_.manual_failover_timeout_ms * 1000,
                 .is_forced = is_forced,
                 .asked_us = 0,
                 .offset = {},
                 .replica = {}};
    if (is_forced)
        look_at_election(now);
    else
        look_at_handover(now);
    return {};
}

void ThisNode::add_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) {
        nodes_.set_arriving(slot, nullptr);
        assign(slot, &nodes_.self());
    });
    changed();
}

void ThisNode::release_slots(const SlotSet& slots) {
    slots.each([this](unsigned slot) {
        nodes_.set_arriving(slot, nullptr);
        assign(slot, nullptr);
    });
    changed();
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
    if (node == nullptr && order.what == What::belongs) return unknown_node(order.node);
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
            if (was_ours && !self.is_replica && nodes_.leaves_to(slot) == node) ++current_epoch_;
            if (!host_.has_keys(slot)) nodes_.set_leaving(slot, nullptr);
            assign(slot, node);
            if (node == &leader && nodes_.arrives_from(slot) != nullptr) {
                nodes_.set_arriving(slot, nullptr);
                if (node == &self) {
                    self.epoch = new_epoch();  // so that its claim wins, and older messages are known by theirs
                    tell(Audience::all);
                }
            }
            if (was_ours && leader.slot_count == 0 && node != &leader && settings_.allow_replica_migration) {
                log_notice("The last slot of this shard belongs to node {}, which this node follows from now on",
                           node->text());
                return become_replica_of(*node);
            }
            break;
        }
    }
    changed();
}

Status ThisNode::set_epoch(std::int64_t epoch) {
    if (epoch < 0) return Error{fmt::format("ERR Invalid config epoch specified: {}", epoch)};
    if (nodes_.size() > 1) return kKnowsOthers;
    if (nodes_.self().epoch != 0) return kHasEpoch;
    nodes_.self().epoch = static_cast<std::uint64_t>(epoch);
    current_epoch_ = std::max(current_epoch_, nodes_.self().epoch);
    changed();
    return {};
}

void ThisNode::reset(bool hard) {
    Node& self = nodes_.self();
    if (self.is_replica) {
        nodes_.make_primary(self);
        host_.lead();
    } else if (!host_.leads()) {  // a primary that is still asking its voters
        host_.lead();
    }
    election_ = {};
    end_handover();
    nodes_.end_moves();
    for (Node* const node : others()) drop(*node);
    nodes_.release_all(self);
    unclaimed_ = {};
    bans_.clear();
    end_silence();
    if (hard) {
        current_epoch_ = vote_epoch_ = self.epoch = 0;
        nodes_.rename(self, new_id());
        self.shard = new_id();
        log_notice("This node is {} now", self.id);
    }
    self.had_replicas = false;
    had_part_ = false;
    lost_primary_.clear();
    changed();
}

void ThisNode::set_own(const Endpoint& at, const std::string& announced_ip, const std::string& host_name,
                       const std::string& label, bool may_not_stand) {
    Node& self = nodes_.self();
    Endpoint place = at;
    if (place.ip.empty()) place.ip = announced_ip_.empty() ? self.at.ip : std::string{};
    announced_ip_ = announced_ip;
    if (self.at == place && self.host_name == host_name && self.label == label && self.may_not_stand == may_not_stand)
        return;
    self.at = place;
    self.host_name = host_name;
    self.label = label;
    self.may_not_stand = may_not_stand;
    changed();
}

void ThisNode::set_client_addresses(const std::string& ipv4, const std::string& ipv6) {
    Node& self = nodes_.self();
    const auto port = static_cast<std::uint16_t>(settings_.announce_client_port);
    const auto tls_port = static_cast<std::uint16_t>(settings_.announce_client_tls_port);
    const bool same_ports = self.client_port == port && self.client_tls_port == tls_port;
    if (same_ports && self.client_ipv4 == ipv4 && self.client_ipv6 == ipv6) return;
    self.client_port = port;
    self.client_tls_port = tls_port;
    self.client_ipv4 = ipv4;
    self.client_ipv6 = ipv6;
    tell(Audience::all);
}

}  // namespace keel::cluster
