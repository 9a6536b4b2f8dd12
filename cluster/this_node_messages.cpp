// SPDX-License-Identifier: BSD-3-Clause
//
// Handles the messages of other nodes: handshakes, addresses, gossip, roles and slot claims.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/profile_gossip.h"
#include "cluster/this_node.h"
#include "cluster/voter_group_gossip.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

bool is_loopback_ip(const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; }

// Whether the node was added again after a ban began. Bans travel in whole seconds, rounded down by each node that
// passes them on, so `begun_us` may be too early. A handshake within that margin counts only if it ended a ban here.
bool is_met_after(const Node& node, std::int64_t begun_us) {
    constexpr std::int64_t kMarginUs = 3'000'000;
    return node.met_us != 0 && node.met_us > begun_us + (node.was_forgotten ? 0 : kMarginUs);
}

}  // namespace

Endpoint ThisNode::endpoint(const std::string& ip, std::uint16_t port, std::uint16_t other, std::uint16_t bus) const {
    const bool tls = host_.uses_tls();
    return {.ip = ip, .port = tls ? other : port, .tls_port = tls ? port : other, .bus_port = bus};
}

bool ThisNode::on_packet(LinkId id, Bytes packet) {
    if (handle_packet(id, packet)) return true;
    on_lost(id);
    return false;
}

bool ThisNode::handle_packet(LinkId id, Bytes packet) {
    const auto found = links_.find(id);
    if (found == links_.end()) return false;
    Link& link = found->second;
    counters_.bytes_received += packet.size();
    const std::int64_t now = clock_.steady_us();
    const Result<Message> parsed = parse_message(packet);
    if (!parsed) {
        drop_malformed(link, parsed.error().text(), now);
        return true;
    }
    const Message& message = *parsed;
    ++counters_.received[static_cast<std::size_t>(message.kind)];
    if (is_pubsub(message.kind)) counters_.pubsub_bytes_received += packet.size();
    link.encoding = message.reads_compact ? Encoding::compact : Encoding::standard;
    if (message.sender == nodes_.self().id) {
        if (message.port != new_message(Kind::ping).port || link.remote_ip != link.local_ip)
            warn_of_duplicate_id(fmt::format("The node at {} has the same id as this node", link.remote_ip), now);
        return false;
    }
    const bool is_ping = message.kind == Kind::ping || message.kind == Kind::meet;
    if (!link.is_inbound && link.node->in_handshake) {
        if (message.kind != Kind::pong) return true;
        if (!finish_handshake(link, message, now)) return false;
    } else if (!link.is_inbound && link.node->id != message.sender) {
        Node& node = *link.node;
        if (!std::exchange(node.has_no_address, true))
            log_notice("Marking node {} as NOADDR: another node replies at {}:{}", node.text(), node.at.ip,
                       node.at.bus_port);
        close_link(node);
        node.note_link_failure(now);
        return false;
    }
    Node* const sender = nodes_.find(message.sender);
    if (sender != nullptr) {
        if (link.is_inbound && !bind_inbound_link(id, link, *sender, message, now)) return false;
        handle_header(*sender, message, now);
    }
    if (is_ping) {
        learn_own_address(link, message.kind);
        if (sender == nullptr && message.kind == Kind::meet) accept_meet(link, message);
        if (!is_silent())
            sender != nullptr ? send_heartbeat(id, Kind::pong, sender) : reply_to_unknown_node(id, message);
    }
    if (sender == nullptr) {  // no warning: gossip about a new node reaches some members later than others
        if (message.kind != Kind::meet) ++counters_.refused;
        return true;
    }
    dispatch(*sender, link, message, now);
    return true;
}

void ThisNode::dispatch(Node& sender, const Link& link, const Message& message, std::int64_t now) {
    switch (message.kind) {
        case Kind::ping:
        case Kind::pong:
        case Kind::meet: handle_heartbeat(sender, link, message, now); break;
        case Kind::fail: detector_.handle_fail(sender, message, now); break;
        case Kind::publish: return host_.on_publish(message.channel, message.text, false);
        case Kind::publish_shard: return host_.on_publish(message.channel, message.text, true);
        case Kind::vote_request:
            vote_granter_.handle_request(sender, message, now);
            election_.handle_rival_request(sender, message, now);
            break;
        case Kind::vote: election_.handle_vote(sender, message); break;
        case Kind::update: handle_update(message, now); break;
        case Kind::manual_failover_start:
            manual_failover_.handle_start_request(sender, now);
            // Without an outbound link, no PING announces the pause.
            if (!sender.is_connected && sender.inbound != 0 && !is_silent())
                send_heartbeat(sender.inbound, Kind::pong, &sender);
            break;
        case Kind::module: return;
    }
    poll_failover(now);
}

void ThisNode::drop_malformed(const Link& link, Bytes why, std::int64_t now) {
    constexpr std::int64_t kLogIntervalUs = 60'000'000;
    if (counters_.refused++ != 0 && now - drop_logged_us_ <= kLogIntervalUs) return;
    drop_logged_us_ = now;
    log_warning("Dropping a cluster bus message from {}: {}", link.remote_ip, why);
}

void ThisNode::warn_of_duplicate_id(const std::string& what, std::int64_t now) {
    constexpr std::int64_t kLogIntervalUs = 60'000'000;
    if (duplicate_logged_us_ != 0 && now - duplicate_logged_us_ < kLogIntervalUs) return;
    duplicate_logged_us_ = now;
    log_warning("{}. A nodes.conf was probably copied. Only the node at the known address is accepted", what);
}

// A node sends only on its newest link. If an older one stays in use, two processes have its id. False: this link is rejected.
bool ThisNode::bind_inbound_link(LinkId id, Link& link, Node& sender, const Message& message, std::int64_t now) {
    sender.inbound_received_us = now;
    sender.needs_meet = false;
    if (link.node != &sender) {
        if (link.node != nullptr && link.node->inbound == id) link.node->inbound = 0;
        link.node = &sender;
        link.identified_us = now;
        sender.inbound = id;
    }
    const auto newest = links_.find(sender.inbound);
    if (sender.inbound == id || newest == links_.end()) return true;
    const bool is_late = now - newest->second.identified_us <= timeout_us() / 2;  // sent before the new link existed
    if (is_late || newest->second.remote_ip == link.remote_ip) return true;
    const std::string& known = sender.at.ip;
    warn_of_duplicate_id(fmt::format("Two nodes have the id {}, at {} and at {}", sender.text(), link.remote_ip,
                                     newest->second.remote_ip),
                         now);
    if (link.remote_ip != known && message.ip != known) return false;
    host_.close(sender.inbound);
    links_.erase(newest);
    sender.inbound = id;
    return true;
}

// A forgotten node is notified of its ban, so that it stops connecting.
void ThisNode::reply_to_unknown_node(LinkId link, const Message& ping) {
    Message pong = new_message(Kind::pong);
    add_gossip(pong, nullptr);
    const auto ban = bans_.find(ping.sender);
    pong.lacks_receiver = ban == bans_.end() && !is_reset_;
    if (ban != bans_.end() && ban->second.is_gossiped && ping.reads_extensions) {
        pong.sends_extensions = true;
        pong.extensions.forgotten.push_back({ping.sender, seconds_left(ban->second)});
    }
    send(link, pong);
}

void ThisNode::handle_header(Node& sender, const Message& message, std::int64_t now) {
    sender.data_received_us = now;
    if (message.kind == Kind::ping) sender.ping_received_us = now;
    sender.is_keel = message.is_keel;
    sender.id_digest = message.id_digest;
    handle_voter_groups(context_, sender, message);
    handle_profile(sender, message);
    sender.has_several_databases = message.has_several_databases;
    if (message.is_keel) migration_.handle_extensions(sender, message.extensions);
    sender.reads_client_addresses = message.is_keel || (message.flags & wire::kReadsShortHeaders) != 0;
    sender.reads_extensions = sender.reads_extensions || message.reads_extensions;
    sender.offset = message.offset;
    constexpr std::int64_t kReorderUs = 1'000'000;  // an earlier message can arrive later on the other link
    if (message.is_elected && sender.elected_us == 0) sender.elected_us = now;
    if (!message.is_elected && (message.primary.empty() || now - sender.elected_us > kReorderUs)) sender.elected_us = 0;
    epochs_.observe(message.current_epoch);
    if (nodes_.self().primary == &sender) manual_failover_.handle_primary_header(message);
}

// This node's address is the one that other nodes connect to.
void ThisNode::learn_own_address(const Link& link, Kind kind) {
    Node& self = nodes_.self();
    if (!announced_ip_.empty() || link.local_ip.empty() || link.local_ip == self.at.ip) return;
    const bool is_better = is_loopback_ip(self.at.ip) && !is_loopback_ip(link.local_ip);
    const bool is_worse = is_loopback_ip(link.local_ip) && !is_loopback_ip(self.at.ip);
    if (!self.at.ip.empty() && !is_better && (kind != Kind::meet || is_worse)) return;
    self.at.ip = link.local_ip;
    log_notice("The address of this node is now {}", self.at.ip);
    config_changed();
}

// ---- Handshakes and addresses

void ThisNode::accept_meet(const Link& link, const Message& message) {
    const Endpoint at =
        endpoint(message.ip.empty() ? link.remote_ip : message.ip, message.port, message.other_port, message.bus_port);
    const bool was_forgotten = bans_.erase(message.sender) != 0;
    is_reset_ = false;
    constexpr std::size_t kMaxHandshakes = 1000;  // when a cluster is created, all nodes meet the first at once
    std::size_t begun = 0;                        // by other nodes
    for (const Node* const node : nodes_.others()) {
        if (!node->in_handshake) continue;
        if (node->at == at) return;
        if (!node->needs_meet) ++begun;
    }
    if (begun >= kMaxHandshakes) return;
    Node& node = nodes_.add(new_id());
    node.shard = node.id;
    node.at = at;
    node.in_handshake = true;
    node.was_forgotten = was_forgotten;
    node.reads_extensions = message.reads_extensions;
    node.created_us = clock_.steady_us();
}

// False: the link is closed.
bool ThisNode::finish_handshake(Link& link, const Message& message, std::int64_t now) {
    Node& node = *link.node;
    if (Node* const known = nodes_.find(message.sender)) {
        if (!known->is_up() || known->has_no_address || known->pong_received_us == 0) reconnect_at(*known, node.at);
        remove_node(node);
        return false;
    }
    if (bans_.erase(message.sender) != 0) node.was_forgotten = true;
    nodes_.rename(node, message.sender);
    node.met_us = now;
    node.is_meet_unsaved = true;
    node.shard = node.id;
    node.in_handshake = false;
    node.created_us = now;
    log_notice("Handshake with node {} at {}:{} completed", node.id, node.at.ip,
               node.at.port != 0 ? node.at.port : node.at.tls_port);
    node.first_save = host_.save();
    update_state();
    return true;
}

void ThisNode::add_gossiped_node(const GossipEntry& entry, std::int64_t now) {
    const unsigned unfit = wire::kNoAddress | wire::kHandshake;
    if ((entry.flags & unfit) != 0 || entry.ip.empty() || bans_.contains(entry.id)) return;
    Node& node = nodes_.add(entry.id);
    node.shard = node.id;
    node.at = endpoint(entry.ip, entry.port, entry.other_port, entry.bus_port);
    node.created_us = now;
    if ((entry.flags & wire::kReplica) != 0) nodes_.make_replica(node, nullptr);
    node.first_save = host_.save();
}

void ThisNode::reconnect_at(Node& node, const Endpoint& at) {
    if (node.at == at && !node.has_no_address) return;
    close_link(node);
    update_address(node, at);
}

void ThisNode::update_address(Node& node, const Endpoint& at) {
    if (node.at == at && !node.has_no_address) return;
    node.at = at;
    node.has_no_address = false;
    node.retry_us = 0;
    node.failures = 0;
    log_notice("The address of node {} is now {}:{}", node.text(), at.ip, at.port != 0 ? at.port : at.tls_port);
    if (nodes_.self().primary == &node && !election_.is_promoting()) host_.replicate_from(node);
    config_changed();
}

// ---- Heartbeats

void ThisNode::handle_heartbeat(Node& sender, const Link& link, const Message& message, std::int64_t now) {
    if (!link.is_inbound && message.kind == Kind::pong) {
        if (std::exchange(sender.is_by_name, false)) {
            const std::string& ip = message.ip.empty() ? link.remote_ip : message.ip;
            update_address(sender, endpoint(ip, message.port, message.other_port, message.bus_port));
        }
        sender.failures = 0;
        detector_.handle_pong(sender, now);
    }
    sender.is_meet_unsaved = sender.is_meet_unsaved && message.lacks_receiver;
    sender.no_failover = (message.flags & wire::kNoFailover) != 0;
    if ((message.flags & wire::kHadReplicas) != 0) sender.had_replicas = true;
    // While the node replies at its known address, only its PONGs on that link can change the address.
    if (message.kind == Kind::ping) {
        const std::string& ip = message.ip.empty() ? link.remote_ip : message.ip;
        const Endpoint at = endpoint(ip, message.port, message.other_port, message.bus_port);
        const bool is_pong_overdue = sender.ping_sent_us != 0 && now - sender.ping_sent_us > timeout_us() / 2;
        const bool replies = sender.link != 0 && sender.is_up() && sender.pong_received_us != 0 && !is_pong_overdue;
        if (!replies) reconnect_at(sender, at);
    } else if (message.kind == Kind::pong && !link.is_inbound) {
        const std::string& ip = message.ip.empty() ? sender.at.ip : message.ip;
        update_address(sender, endpoint(ip, message.port, message.other_port, message.bus_port));
    }
    const bool was_replica = sender.is_replica;
    const bool was_sibling = sender.primary == &nodes_.leader();
    handle_role(sender, message, now);
    if (!sender.is_replica) handle_slots(sender, message);
    handle_gossip(sender, message, now);
    const std::string id = sender.id;
    handle_extensions(sender, message, now);
    if (nodes_.find(id) == nullptr || sender.is_replica) return;
    // The failover of a shard without slots changes no claim. The extensions have shown if the sender has left its shard.
    if (was_replica && message.slots.empty()) complete_imports(sender, message.slots);
    // The promotion is easy to miss, or came with an epoch that was not yet the greater one, so every heartbeat counts.
    const bool leads_without_slots = message.slots.empty() && message.is_keel && message.sends_extensions;
    if (leads_without_slots && migration_.redirect_from_replicas_of(sender)) config_changed();
    // Without a promotion as evidence, a node that is ahead keeps its data: it may have the only copy of imported keys.
    const bool has_caught_up = leads_without_slots && message.offset >= copy_.offset() && !election_.is_promoting();
    const Node& leader = nodes_.leader();
    const bool is_newer = leader.slot_count == 0 && leader.epoch < sender.epoch && in_one_shard(sender, nodes_.self());
    if (is_newer && ((was_replica && was_sibling) || has_caught_up)) follow_slot_owner(sender);
}

void ThisNode::handle_gossip(Node& sender, const Message& message, std::int64_t now) {
    for (const GossipEntry& entry : message.gossip) {
        Node* const node = nodes_.find(entry.id);
        if (node == nullptr) {
            add_gossiped_node(entry, now);
            continue;
        }
        if (node->is_self || node->in_handshake) continue;
        detector_.handle_gossip(sender, *node, entry.flags, now);
        const bool is_failing = (entry.flags & (wire::kPfail | wire::kFail)) != 0;
        // A silent primary would otherwise take a replica that has moved for a dead one, and serve without its data.
        const bool is_awaited = is_silent_ && node->primary == &nodes_.self() && node->data_received_us == 0;
        const bool is_lost = !node->is_up() || node->has_no_address || is_awaited;
        const bool is_elsewhere = entry.ip != node->at.ip || entry.bus_port != node->at.bus_port;
        if (is_lost && is_elsewhere && !is_failing && (entry.flags & wire::kNoAddress) == 0 && !entry.ip.empty())
            reconnect_at(*node, endpoint(entry.ip, entry.port, entry.other_port, entry.bus_port));
    }
}

void ThisNode::handle_extensions(Node& sender, const Message& message, std::int64_t now) {
    if (!message.sends_extensions) return;
    const Extensions& extensions = message.extensions;
    const Node& self = nodes_.self();
    const bool moves_self = self.primary == &sender && !sender.is_replica && self.shard != extensions.shard;
    const bool has_new_shard = !extensions.shard.empty() && (sender.shard != extensions.shard || moves_self);
    if (has_new_shard) {
        sender.shard = extensions.shard;
        if (moves_self && !election_.is_promoting()) copy_.on_new_shard_id();
        // The replicas of a node that has joined another shard still have the data of the old one.
        if (!sender.is_replica || !host_.safeguards().tracks_shard_of_copy) {
            for (Node* const replica : sender.replicas) replica->shard = sender.shard;
        }
    }
    // The primary may have failed before it sent its shard id. This replica would then not recognize its successor.
    Node* const primary = self.primary;
    if (primary != nullptr && sender.primary == primary && primary->shard == primary->id && !primary->is_replica &&
        (primary->is_keel || primary->data_received_us == 0) && sender.is_keel && !in_one_shard(sender, *primary) &&
        !extensions.shard.empty()) {
        primary->shard = sender.shard;
        if (!election_.is_promoting()) copy_.on_new_shard_id();
        nodes_.self().shard = sender.shard;
        config_changed();
    }
    sender.client_ipv4 = extensions.client_ipv4;
    sender.client_ipv6 = extensions.client_ipv6;
    sender.client_port = extensions.client_port;
    sender.client_tls_port = extensions.client_tls_port;
    if (sender.reads_client_addresses) sender.zone = extensions.zone;
    if (has_new_shard || sender.host_name != extensions.host_name || sender.label != extensions.label) {
        sender.host_name = extensions.host_name;
        sender.label = extensions.label;
        config_changed();
    }
    for (const Forgotten& one : extensions.forgotten) {
        Node* const node = nodes_.find(one.id);
        constexpr std::int64_t kSecondUs = 1'000'000;
        constexpr std::uint64_t kMaxSeconds = 1'000'000'000;
        const auto until_us = now + static_cast<std::int64_t>(std::min(one.for_s, kMaxSeconds)) * kSecondUs;
        if (node == nullptr) ban_unknown(one.id, until_us);
        if (node == nullptr || node == &sender || node == nodes_.self().primary) continue;
        const std::int64_t begun_us = until_us - static_cast<std::int64_t>(settings_.blacklist_ttl_s) * kSecondUs;
        if (is_met_after(*node, begun_us)) continue;
        if (node->is_self) {
            log_notice("Forgetting node {}, which has forgotten this node", sender.text());
            if (node->primary == &sender) lost_primary_ = sender.id;
            bans_[sender.id] = {until_us, false};
            return remove_node(sender);
        }
        log_notice("Forgetting node {}, as requested by {}", node->text(), sender.text());
        bans_[node->id] = {until_us, true};
        remove_node(*node);
        config_changed();
    }
}

// The forgotten node may already know this one. The ban rejects its PINGs and keeps gossip from adding it.
void ThisNode::ban_unknown(const std::string& id, std::int64_t until_us) {
    constexpr std::size_t kMaxBans = 1000;
    if (bans_.size() >= kMaxBans || bans_.contains(id)) return;
    for (const Node* const node : nodes_.others()) {
        if (node->in_handshake && node->was_forgotten) return;  // that may be the same node, which joins again
    }
    bans_[id] = {until_us, true};
}

// ---- Roles and slots

void ThisNode::handle_role(Node& sender, const Message& message, std::int64_t now) {
    Node& self = nodes_.self();
    if (message.primary.empty()) {
        if (sender.is_replica) {
            nodes_.make_primary(sender);
            config_changed();
        }
        return;
    }
    Node* const primary = nodes_.find(message.primary);
    if (primary == &sender) return;
    if (primary == &self && self.is_replica && resume_primary_role(message.slots, message.epoch, now)) return;
    if (!sender.is_replica) {
        if (sender.slot_count > 0 && message.epoch < sender.epoch && primary != nullptr &&
            in_one_shard(*primary, sender)) {
            // Sent before its promotion, or it has restarted with an old nodes.conf.
            if (sender.is_keel) send_update(sender, sender);
            return;
        }
        const SlotSet slots = sender.slots;
        log_notice("Node {} is now a replica", sender.text());
        if (primary != nullptr && in_one_shard(*primary, sender) && primary != &self) {
            nodes_.make_primary(*primary);
            primary->epoch = std::max(primary->epoch, message.epoch);
            assign(slots, primary);
            // Some may have migrated meanwhile. An UPDATE with them and the new epoch would take them from their owner.
            unclaimed_ = unclaimed_.with(slots.without(message.slots));
        } else {
            nodes_.release_all(sender);
        }
        nodes_.make_replica(sender, primary);
        config_changed();
    }
    sender.reported_epoch = message.epoch;
    sender.reported_slots = message.slots;
    // Redis 7.0 announces no shard id, so its own id stands in until its primary is known.
    const bool lacks_shard = primary != nullptr && sender.shard == sender.id && primary->shard != sender.id;
    if (primary == nullptr || (sender.primary == primary && !lacks_shard)) return;
    nodes_.make_replica(sender, primary);
    sender.shard = primary->shard;
    config_changed();
    // A new replica may have missed this node's latest config epoch.
    if (primary == &self && !is_silent() && sender.is_connected) send_heartbeat(sender.link, Kind::pong, &sender);
}

void ThisNode::handle_slots(Node& sender, const Message& message) {
    if (message.epoch < sender.epoch && sender.is_keel) {
        // It has restarted with an old nodes.conf, or a later message arrived first on the other link.
        return send_update(sender, sender);
    }
    if (message.epoch > sender.epoch) {
        sender.epoch = message.epoch;
        host_.save();
    }
    if (!sender.imported_slots.empty() && message.offset > std::min(sender.imported_offset, copy_.offset()))
        sender.imported_slots = {};
    migration_.on_heartbeat(sender, message.slots);
    // In a shard without slots, no claim changes when an election overlaps with the end of its last migration.
    const bool is_newer_voter = message.slots.empty() && nodes_.leader().slot_count == 0 &&
                                in_one_shard(sender, nodes_.self()) && nodes_.leader().epoch < message.epoch &&
                                host_.data().is_voter && !election_.is_promoting();
    if (sender.slots.without(unclaimed_) != message.slots || is_newer_voter) {
        claim(sender, message.epoch, message.slots);
        // The sender may not know the new owners of its slots.
        std::set<const Node*> updated;
        message.slots.without(sender.slots).each([&](unsigned slot) {
            const Node* const owner = nodes_.owner(slot);
            if (owner == nullptr || owner == &sender || owner->epoch <= message.epoch || unclaimed_.test(slot)) return;
            if (updated.insert(owner).second) send_update(sender, *owner);
        });
    }
    if (!nodes_.self().is_replica && message.epoch == nodes_.self().epoch) resolve_epoch_collision(sender);
}

void ThisNode::send_update(Node& to, const Node& owner) {
    Message update = new_message(Kind::update);
    update.subject = owner.id;
    update.subject_epoch = owner.epoch;
    update.subject_slots = owner.slots.without(unclaimed_);
    send_to(to, update);
}

void ThisNode::handle_update(const Message& message, std::int64_t now) {
    Node* const node = nodes_.find(message.subject);
    if (node == nullptr || node->epoch >= message.subject_epoch) return;
    if (node->is_self) return static_cast<void>(resume_primary_role(message.subject_slots, message.subject_epoch, now));
    if (node->is_replica) nodes_.make_primary(*node);
    node->epoch = message.subject_epoch;
    claim(*node, message.subject_epoch, message.subject_slots);
    config_changed();
}

}  // namespace keel::cluster
