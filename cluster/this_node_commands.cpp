// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTER subcommands that change membership and roles. Tools match on the error texts, which are those of Redis.
#include <fmt/format.h>

#include "cluster/this_node.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr ErrorText kForgetSelf{"ERR I tried hard but I can't forget myself..."};
constexpr ErrorText kForgetPrimary{"ERR Can't forget my master!"};
constexpr ErrorText kReplicateSelf{"ERR Can't replicate myself"};
constexpr ErrorText kReplicateReplica{"ERR I can only replicate a master, not a replica."};
constexpr ErrorText kNotEmpty{"ERR To set a master the node must be empty and without assigned slots."};
constexpr ErrorText kFailoverOfPrimary{"ERR You should send CLUSTER FAILOVER to a replica"};
constexpr ErrorText kPrimaryUnknown{"ERR I'm a replica but my master is unknown to me"};
constexpr ErrorText kPrimaryDown{"ERR Master is down or failed, please use CLUSTER FAILOVER FORCE"};
constexpr ErrorText kNotSynced{
    "ERR This replica does not have all data of its master yet. Try again once its master_link_status is up"};
constexpr ErrorText kResetWithKeys{"ERR CLUSTER RESET can't be called with master nodes containing keys"};
constexpr ErrorText kKnowsOthers{
    "ERR The user can assign a config epoch only when the node does not know any other node."};
constexpr ErrorText kHasEpoch{"ERR Node config epoch is already non-zero"};

Error unknown_node(Bytes id) { return Error{fmt::format("ERR Unknown node {}", id)}; }

}  // namespace

void ThisNode::meet(const Endpoint& at) {
    const std::int64_t now = clock_.steady_us();
    for (const Node* const node : nodes_.others()) {
        const auto is_recent = [&](std::int64_t us) { return us != 0 && now - us <= timeout_us(); };
        // A node that replies but does not connect may not know this one.
        const bool connects = node->inbound != 0 && is_recent(node->inbound_received_us);
        const bool is_known =
            node->in_handshake || (is_recent(node->pong_received_us) && (connects || node->needs_meet));
        if (is_known && node->at.ip == at.ip && node->at.bus_port == at.bus_port) return;
    }
    Node& node = nodes_.add(new_id());
    node.shard = node.id;
    node.at = at;
    node.in_handshake = node.needs_meet = true;
    node.created_us = now;
    maintain_link(node, node.created_us);
}

Status ThisNode::forget(Bytes id) {
    Node* const node = nodes_.find(id);
    if (node == nullptr) return bans_.contains(id) ? Status{} : Status{unknown_node(id)};
    if (node->is_self) return kForgetSelf;
    if (node == nodes_.self().primary) return kForgetPrimary;
    bans_[node->id] = {clock_.steady_us() + static_cast<std::int64_t>(settings_.blacklist_ttl_s) * 1'000'000, true};
    broadcast_pong(Audience::all);  // includes the forgotten node, which then stops connecting
    remove_node(*node);
    config_changed();
    return {};
}

Status ThisNode::replicate(Bytes id) {
    Node* const node = nodes_.find(id);
    const Node& self = nodes_.self();
    if (node == nullptr || node->in_handshake) return unknown_node(id);
    if (node->is_self) return kReplicateSelf;
    if (node->is_replica) return kReplicateReplica;
    if (!self.is_replica && (self.slot_count > 0 || !host_.data().is_empty)) return kNotEmpty;
    if (self.primary == node) return {};
    become_replica_of(*node);
    broadcast_pong(Audience::all);
    return {};
}

void ThisNode::stop_replicating() {
    KEEL_CHECK(nodes_.self().is_replica);
    log_notice("This replica stops replicating and becomes an empty primary");
    become_primary();
    migration_.reset();
    nodes_.self().shard = new_id();
    config_changed();
    broadcast_pong(Audience::all);
}

Status ThisNode::fail_over(FailoverKind kind) {
    const Node& self = nodes_.self();
    if (!self.is_replica) return kFailoverOfPrimary;
    if (self.primary == nullptr) return kPrimaryUnknown;
    if (election_.is_promoting()) return {};
    if (kind == FailoverKind::coordinated) {
        if (self.primary->is_fail || self.primary->link == 0) return kPrimaryDown;
        if (!copy_.exists()) return kNotSynced;
    } else if (!copy_.exists()) {
        log_warning("Forced failover of a replica that has not completed its first sync: the shard's data may be lost");
    }
    if (kind == FailoverKind::takeover) {
        epochs_.observe(nodes_.max_config_epoch());
        replace_primary(epochs_.next());
        return {};
    }
    const std::int64_t now = clock_.steady_us();
    if (manual_failover_.start(kind, now)) election_.cancel();
    poll_failover(now);
    return {};
}

Status ThisNode::set_epoch(std::int64_t epoch) {
    if (epoch < 0) return Error{fmt::format("ERR Invalid config epoch specified: {}", epoch)};
    if (nodes_.size() > 1) return kKnowsOthers;
    if (nodes_.self().epoch != 0) return kHasEpoch;
    nodes_.self().epoch = static_cast<std::uint64_t>(epoch);
    epochs_.observe(nodes_.self().epoch);
    config_changed();
    return {};
}

Status ThisNode::check_reset() const {
    return nodes_.self().is_replica || host_.data().is_empty ? Status{} : Status{kResetWithKeys};
}

void ThisNode::reset(bool hard) {
    Node& self = nodes_.self();
    // An empty primary with the old shard id would be mistaken for a successor of the shard's primary.
    self.shard = new_id();
    become_primary();
    migration_.reset();
    for (Node* const node : std::vector{nodes_.others()}) remove_node(*node);
    nodes_.release_all(self);
    unclaimed_ = {};
    bans_.clear();
    end_silence();
    if (hard) {
        epochs_ = {};
        vote_granter_.clear();
        self.epoch = 0;
        nodes_.rename(self, new_id());
        log_notice("Hard reset: the new node id is {}", self.id);
    }
    self.had_replicas = false;
    was_in_cluster_ = false;
    is_reset_ = true;
    config_changed();
}

void ThisNode::configure_self(const Endpoint& at, const std::string& announced_ip, const std::string& host_name,
                              const std::string& label, bool no_failover) {
    Node& self = nodes_.self();
    Endpoint own = at;
    if (own.ip.empty()) own.ip = announced_ip_.empty() ? self.at.ip : std::string{};
    announced_ip_ = announced_ip;
    if (self.at == own && self.host_name == host_name && self.label == label && self.no_failover == no_failover) return;
    self.at = own;
    self.host_name = host_name;
    self.label = label;
    self.no_failover = no_failover;
    config_changed();
}

void ThisNode::set_client_addresses(const std::string& ipv4, const std::string& ipv6, const std::string& zone) {
    Node& self = nodes_.self();
    const auto port = static_cast<std::uint16_t>(settings_.announce_client_port);
    const auto tls_port = static_cast<std::uint16_t>(settings_.announce_client_tls_port);
    const bool same_ports = self.client_port == port && self.client_tls_port == tls_port;
    if (same_ports && self.client_ipv4 == ipv4 && self.client_ipv6 == ipv6 && self.zone == zone) return;
    self.client_port = port;
    self.client_tls_port = tls_port;
    self.client_ipv4 = ipv4;
    self.client_ipv6 = ipv6;
    self.zone = zone;
    broadcast_pong(Audience::all);
}

}  // namespace keel::cluster
