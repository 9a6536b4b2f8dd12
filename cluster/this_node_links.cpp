// SPDX-License-Identifier: BSD-3-Clause
//
// Links and heartbeats. Each node opens one link to every other node, sends its PINGs there and receives the PONGs on it.
#include <algorithm>

#include "cluster/profile_gossip.h"
#include "cluster/this_node.h"
#include "cluster/voter_group_gossip.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr std::int64_t kMinHandshakeUs = 1'000'000;

std::uint16_t flags_on_wire(const Node& node) {
    unsigned flags = node.is_replica ? wire::kReplica : wire::kPrimary;
    if (node.is_self) flags |= wire::kSelf;
    if (node.is_pfail) flags |= wire::kPfail;
    if (node.is_fail) flags |= wire::kFail;
    if (node.in_handshake) flags |= wire::kHandshake;
    if (node.has_no_address) flags |= wire::kNoAddress;
    if (node.had_replicas) flags |= wire::kHadReplicas;
    if (node.no_failover) flags |= wire::kNoFailover;
    return static_cast<std::uint16_t>(flags);
}

}  // namespace

// ---- Links

// A received MEET makes this node connect to an address of the sender's choice, so only a few such links exist at a time.
void ThisNode::maintain_links(std::int64_t now) {
    constexpr std::ptrdiff_t kMaxRequestedLinks = 20;
    std::vector<Node*> requested;
    for (Node* const node : std::vector{nodes_.others()}) {  // maintain_link() may remove it
        if (node->in_handshake && !node->needs_meet)
            requested.push_back(node);
        else
            maintain_link(*node, now);
    }
    auto links = std::count_if(requested.begin(), requested.end(), [](const Node* node) { return node->link != 0; });
    for (Node* const node : requested) {
        if (node->link == 0 && now >= node->retry_us && links++ >= kMaxRequestedLinks) node->retry_us = now + 1;
        maintain_link(*node, now);
    }
}

void ThisNode::maintain_link(Node& node, std::int64_t now) {
    if (node.in_handshake && now - node.created_us > std::max(timeout_us(), kMinHandshakeUs)) {
        log_warning(
            "Handshake with {}:{} timed out. Check that a cluster node runs there and its bus port is reachable",
            node.at.ip, node.at.bus_port);
        return remove_node(node);
    }
    constexpr int kTries = 5;
    if (node.needs_meet && !node.in_handshake &&
        now - node.created_us > kTries * std::max(timeout_us(), kMinHandshakeUs)) {
        const Node& self = nodes_.self();
        log_warning(
            "Removing node {}: it replies but does not connect back. Check that it can reach this node at {}:{}",
            node.text(), self.at.ip, self.at.bus_port);
        return remove_node(node);
    }
    if (node.link != 0) {
        if (!should_reconnect(node, now)) return;
        close_link(node);
    }
    if (node.has_no_address && node.host_name.empty()) return;
    if (now < node.retry_us) return;
    // The address may have changed, so attempts alternate between the address and the host name.
    const bool is_unreachable =
        node.failures > 1 || now - std::max(node.data_received_us, node.created_us) > timeout_us();
    node.is_by_name = !node.host_name.empty() && (node.has_no_address || (is_unreachable && !node.is_by_name));
    if (node.ping_sent_us == 0) node.ping_sent_us = now;  // the node timeout also covers connecting
    node.link_created_us = now;
    node.link = host_.connect(node);
    if (node.link != 0) links_[node.link] = Link{.node = &node, .remote_ip = node.at.ip, .local_ip = {}};
}

bool ThisNode::should_reconnect(const Node& node, std::int64_t now) const {
    // Another MEET needs another link.
    if (needs_meet(node, now)) {
        const std::int64_t meet_us = links_.at(node.link).meet_sent_us;
        const bool was_answered = meet_us != 0 && node.pong_received_us >= meet_us;
        if (was_answered && now - meet_us > std::max(heartbeats_.interval_us(), kMinHandshakeUs)) return true;
    }
    // The node has connected to this one, whose own attempt dates from its absence and may wait for a retransmission.
    constexpr std::int64_t kConnectUs = 1'000'000;
    if (!node.is_connected && now - node.link_created_us > kConnectUs) {
        const auto inbound = links_.find(node.inbound);
        if (inbound != links_.end() && inbound->second.identified_us > node.link_created_us) return true;
    }
    // An overdue PONG may be the fault of the link rather than the node.
    if (node.ping_sent_us == 0 || now - node.link_created_us <= timeout_us()) return false;
    const bool is_sending = now - node.data_received_us <= timeout_us() / 2;
    return now - node.ping_sent_us > (is_sending ? timeout_us() : timeout_us() / 2);
}

void ThisNode::remove_node(Node& node) {
    close_link(node);
    for (auto& [id, link] : links_) {
        if (link.node == &node) link.node = nullptr;
    }
    nodes_.remove(node);
}

void ThisNode::close_link(Node& node) {
    if (node.link == 0) return;
    host_.close(node.link);
    links_.erase(node.link);
    node.link = 0;
    node.is_connected = false;
}

void ThisNode::on_accepted(LinkId link, const std::string& remote_ip, const std::string& local_ip) {
    links_[link] = Link{.node = nullptr, .is_inbound = true, .remote_ip = remote_ip, .local_ip = local_ip};
}

void ThisNode::on_connected(LinkId id, const std::string& local_ip, const std::string& remote_ip) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    Link& link = found->second;
    link.node->is_connected = true;
    link.local_ip = local_ip;
    if (!remote_ip.empty()) link.remote_ip = remote_ip;
    ping(*link.node);
}

void ThisNode::on_lost(LinkId id) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    Node* const node = found->second.node;
    const bool is_inbound = found->second.is_inbound;
    links_.erase(found);
    if (node == nullptr) return;
    if (is_inbound) {
        if (node->inbound == id) node->inbound = 0;
        return;
    }
    node->link = 0;
    node->is_connected = false;
    node->note_link_failure(clock_.steady_us());
}

// ---- Heartbeats

// At most one MEET per link: a second one can crash Valkey 8.0.
void ThisNode::ping(Node& node) {
    if (!node.is_connected) return;
    const std::int64_t now = clock_.steady_us();
    Link& link = links_.at(node.link);
    const bool is_meet = link.meet_sent_us == 0 && needs_meet(node, now);
    if (is_meet) link.meet_sent_us = now;
    node.last_ping_us = now;
    heartbeats_.on_ping_sent(now);
    if (node.ping_sent_us == 0) node.ping_sent_us = now;
    send_heartbeat(node.link, is_meet ? Kind::meet : Kind::ping, &node);
}

void ThisNode::send_pings(std::int64_t now) {
    if (Node* const extra = heartbeats_.pick_extra(now)) ping(*extra);
    for (Node* const node : nodes_.others()) {
        if (heartbeats_.is_due(*node, now) || manual_failover_.is_paused_for(*node) ||
            is_profile_due(*node, nodes_.self(), now))
            ping(*node);
    }
}

// A node that replies but never connects has lost its nodes.conf or has an old one. If most nodes do not connect, they have
// forgotten this node on purpose.
bool ThisNode::needs_meet(const Node& node, std::int64_t now) const {
    if (node.needs_meet) return true;
    if (node.pong_received_us < node.link_created_us) return false;  // another node may have its address
    // It has crashed before it saved the handshake: only replies to unknown nodes lack a digest. Once a ban could have
    // expired, the cause may also be CLUSTER FORGET.
    const auto ban_us = static_cast<std::int64_t>(settings_.blacklist_ttl_s) * 1'000'000;
    if (node.is_meet_unsaved && node.echoed_digest == 0 && now - node.met_us < ban_us) return true;
    const auto connects = [&](const Node& one) {
        return one.inbound_received_us != 0 && now - one.inbound_received_us <= 2 * timeout_us();
    };
    if (connects(node) || now - node.created_us <= 2 * timeout_us()) return false;
    const auto& all = nodes_.all();
    const auto connecting =
        std::count_if(all.begin(), all.end(), [&](const auto& one) { return connects(*one.second); });
    return static_cast<std::size_t>(connecting) * 2 >= all.size();
}

Message ThisNode::new_message(Kind kind) const {
    const Node& self = nodes_.self();
    const Node& leader = nodes_.leader();
    const bool tls = host_.uses_tls();
    Message message;
    message.kind = kind;
    message.sender = self.id;
    message.primary = self.primary != nullptr ? self.primary->id : std::string{};
    message.ip = announced_ip_;
    message.port = tls ? self.at.tls_port : self.at.port;
    message.other_port = tls ? self.at.port : self.at.tls_port;
    message.bus_port = self.at.bus_port;
    message.flags = flags_on_wire(self);
    message.current_epoch = epochs_.current();
    message.epoch = leader.epoch;
    message.slots = leader.slots;
    message.offset = copy_.offset();
    message.is_down = !is_up_;
    // A failover in the middle of MIGRATE would leave the key in both shards.
    message.is_paused = manual_failover_.is_paused() && !host_.data().is_migrating_keys;
    message.has_several_databases = settings_.databases > 1;
    message.is_elected = election_.is_promoting();
    message.is_keel = message.reads_compact = true;
    message.id_digest = nodes_.id_digest();
    message.voter_group = self.voter_group.digest;
    return message;
}

GossipEntry ThisNode::gossip_entry(const Node& node) const {
    const bool tls = host_.uses_tls();
    const auto unix_s = [this](std::int64_t us) {
        return us == 0 ? 0U : static_cast<std::uint32_t>(unix_ms(us) / 1000);
    };
    return {.id = node.id,
            .ping_sent_s = unix_s(node.ping_sent_us),
            .pong_received_s = unix_s(node.pong_received_us),
            .ip = node.at.ip,
            .port = tls ? node.at.tls_port : node.at.port,
            .other_port = tls ? node.at.port : node.at.tls_port,
            .bus_port = node.at.bus_port,
            .flags = flags_on_wire(node)};
}

void ThisNode::add_gossip(Message& message, const Node* to) {
    const std::vector<const Node*> picked = heartbeats_.pick_gossip(to, clock_.steady_us());
    message.gossip.reserve(picked.size());
    for (const Node* const node : picked) message.gossip.push_back(gossip_entry(*node));
}

void ThisNode::send_to(Node& node, const Message& message) {
    if (node.is_connected) return send(node.link, message);
    // After the candidate's restart, this node may still wait to reconnect.
    if (message.kind == Kind::vote && node.is_keel && node.inbound != 0) send(node.inbound, message);
}

void ThisNode::send(LinkId link, const Message& message) {
    const auto packet = std::make_shared<const std::string>(write_message(message, links_.at(link).encoding));
    ++counters_.sent[static_cast<std::size_t>(message.kind)];
    counters_.bytes_sent += packet->size();
    host_.send(link, packet);
}

std::uint64_t ThisNode::seconds_left(const Ban& ban) const {
    constexpr std::int64_t kSecondUs = 1'000'000;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(0, ban.until_us - clock_.steady_us()) / kSecondUs);
}

namespace {

// Valkey writes the zone to its nodes.conf without quotes, and cannot load that file if the zone has a separator.
bool accepts_zone(const Node& node, Bytes zone) {
    if (zone.size() > kMaxZoneBytes) return false;
    return node.is_keel || (is_plain_word(zone) && zone.find('%') == Bytes::npos);
}

}  // namespace

void ThisNode::send_heartbeat(LinkId link, Kind kind, const Node* to) {
    Message message = new_message(kind);
    add_gossip(message, to);
    message.lacks_receiver =
        to != nullptr && (to->in_handshake || (to->first_save != 0 && host_.saved(to->first_save) != Saved::yes));
    if (to != nullptr && to->reads_extensions) {
        const Node& self = nodes_.self();
        message.sends_extensions = true;
        // Redis 7.0 announces no shard id, so every node makes up a different one for it.
        const bool knows_shard = self.primary == nullptr || self.shard != self.primary->id;
        Extensions& extensions = message.extensions;
        extensions.host_name = self.host_name;
        extensions.label = self.label;
        if (knows_shard) extensions.shard = self.shard;
        if (to->reads_client_addresses) {
            extensions.client_ipv4 = self.client_ipv4;
            extensions.client_ipv6 = self.client_ipv6;
            extensions.client_port = self.client_port;
            extensions.client_tls_port = self.client_tls_port;
            if (accepts_zone(*to, self.zone)) extensions.zone = self.zone;
        }
        migration_.add_extensions(*to, extensions);
        if (to->is_keel) add_voter_groups(self, message);
        for (const auto& [id, ban] : bans_) {
            if (ban.is_gossiped && seconds_left(ban) > 0) extensions.forgotten.push_back({id, seconds_left(ban)});
        }
    }
    add_profile(nodes_.self(), to, message);
    send(link, message);
}

void ThisNode::reply_to_ping_while_busy(LinkId link) {
    const auto found = links_.find(link);
    if (found != links_.end() && found->second.is_inbound && !is_silent())
        send_heartbeat(link, Kind::pong, found->second.node);
}

void ThisNode::broadcast_pong(Audience audience) {
    if (is_silent()) return;
    const Node& self = nodes_.self();
    for (Node* const node : nodes_.others()) {
        if (node->in_handshake || !node->is_connected) continue;
        if (audience == Audience::voting_primaries && !node->is_voting_primary()) continue;
        if (audience == Audience::shard && !in_one_shard(*node, self)) continue;
        send_heartbeat(node->link, Kind::pong, node);
    }
}

void ThisNode::publish(Bytes channel, Bytes text, bool to_shard) {
    Message message = new_message(to_shard ? Kind::publish_shard : Kind::publish);
    message.channel = channel;
    message.text = text;
    std::array<Packet, 2> packets;  // by encoding
    for (Node* const node : nodes_.others()) {
        if (node->in_handshake || !node->is_connected) continue;
        if (to_shard && !in_one_shard(*node, nodes_.self())) continue;
        const Encoding encoding = links_.at(node->link).encoding;
        Packet& packet = packets[static_cast<std::size_t>(encoding)];
        if (packet == nullptr) packet = std::make_shared<const std::string>(write_message(message, encoding));
        ++counters_.sent[static_cast<std::size_t>(message.kind)];
        counters_.bytes_sent += packet->size();
        counters_.pubsub_bytes_sent += packet->size();
        host_.send(node->link, packet);
    }
}

}  // namespace keel::cluster
