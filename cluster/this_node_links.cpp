// SPDX-License-Identifier: BSD-3-Clause
//
// Connections to the other nodes, and the pings on them. Each node opens one to each other: its pings go there, and the
// answers come back.
#include <algorithm>

#include "cluster/this_node.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr std::int64_t kLeastPatienceUs = 1'000'000;  // for a node that is to join

std::uint16_t flags_on_wire(const Node& node) {
    unsigned flags = node.is_replica ? wire::kReplica : wire::kPrimary;
    if (node.is_self) flags |= wire::kSelf;
    if (node.is_suspect) flags |= wire::kSuspect;
    if (node.has_failed) flags |= wire::kFailed;
    if (node.in_handshake) flags |= wire::kHandshake;
    if (node.has_no_address) flags |= wire::kNoAddress;
    if (node.had_replicas) flags |= wire::kHadReplicas;
    if (node.may_not_stand) flags |= wire::kNoFailover;
    return static_cast<std::uint16_t>(flags);
}

}  // namespace

// ---- Connections

// The process stood still, or its machine did: nobody can be blamed for that time.
void ThisNode::forgive_pause(std::int64_t now) {
    const std::int64_t pause = ticked_us_ == 0 ? 0 : now - ticked_us_ - kTickUs;
    if (pause < kTickUs) return;
    if (pause > timeout_us() / 2) {
        log_warning("This node stood still for {} ms, and asks the others anew before it accuses any", pause / 1000);
        return ask_anew(now);
    }
    for (Node* const node : others()) {
        if (node->asked_us != 0) node->asked_us = std::min(now, node->asked_us + pause);
    }
}

// What was not answered until now counts for nothing.
void ThisNode::ask_anew(std::int64_t now) {
    for (Node* const node : others()) {
        if (node->asked_us != 0) node->asked_us = now;
    }
}

void ThisNode::keep_link(Node& node, std::int64_t now) {
    if (node.in_handshake && now - node.known_us > std::max(timeout_us(), kLeastPatienceUs)) {
        log_warning("No node of a cluster answers at {}:{} (its bus port has to be reachable, too)", node.at.ip,
                    node.at.bus_port);
        return drop(node);
    }
    constexpr int kTries = 5;
    if (node.wants_meeting && !node.in_handshake &&
        now - node.known_us > kTries * std::max(timeout_us(), kLeastPatienceUs)) {
        const Node& self = nodes_.self();
        log_warning("Node {} answers, but does not call back, and is left out: it can't reach this node at {}:{}",
                    node.text(), self.at.ip, self.at.bus_port);
        return drop(node);
    }
    if (node.link != 0) {
        // It may be the connection only.
        const bool is_old = now - node.linked_us > timeout_us();
        const std::int64_t waited_us = node.asked_us == 0 ? 0 : now - node.asked_us;
        const bool is_heard = now - node.heard_us <= timeout_us() / 2;  // on its own connection
        if (!is_old || waited_us <= (is_heard ? timeout_us() : timeout_us() / 2)) return;
        unlink(node);
    }
    if (node.has_no_address && node.host_name.empty()) return;
    if (now < node.retry_us) return;
    // Its address may be another node's by now, or nobody's: its name is tried in turn.
    const bool is_away = node.failures > 1 || now - std::max(node.heard_us, node.known_us) > timeout_us();
    node.is_by_name = !node.host_name.empty() && (node.has_no_address || (is_away && !node.is_by_name));
    if (node.asked_us == 0) node.asked_us = now;  // it would have been, if it could be reached
    node.linked_us = now;
    node.link = host_.connect(node);
    if (node.link != 0) links_[node.link] = Link{.node = &node, .remote_ip = node.at.ip, .local_ip = {}};
}

void ThisNode::drop(Node& node) {
    unlink(node);
    for (auto& [id, link] : links_) {
        if (link.node == &node) link.node = nullptr;
    }
    nodes_.remove(node);
}

void ThisNode::unlink(Node& node) {
    if (node.link == 0) return;
    host_.close(node.link);
    links_.erase(node.link);
    node.link = 0;
}

void ThisNode::on_accepted(LinkId link, const std::string& remote_ip, const std::string& local_ip) {
    links_[link] =
        Link{.node = nullptr, .is_inbound = true, .is_open = true, .remote_ip = remote_ip, .local_ip = local_ip};
}

void ThisNode::on_connected(LinkId id, const std::string& local_ip, const std::string& remote_ip) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    Link& link = found->second;
    link.is_open = true;
    link.local_ip = local_ip;
    if (!remote_ip.empty()) link.remote_ip = remote_ip;
    if (is_silent()) return;
    send_ping(id, link.node->wants_meeting ? Kind::meet : Kind::ping, link.node);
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
    note_failure(*node, clock_.steady_us());
}

void ThisNode::note_failure(Node& node, std::int64_t now) {
    constexpr int kDoublings = 4;
    node.retry_us = now + (kTickUs << std::min(node.failures++, kDoublings));
    if (node.asked_us == 0) node.asked_us = now;
}

// ---- Pings

void ThisNode::ask(Node& node, std::int64_t now) {
    if (node.link == 0 || !links_.at(node.link).is_open) return;
    constexpr std::size_t kMany = 100;
    const std::int64_t usual = timeout_us() / (nodes_.size() <= kMany ? 4 : 2);
    const std::int64_t interval = settings_.ping_interval_ms > 0 ? settings_.ping_interval_ms * 1000 : usual;
    // A question may get lost though others pass: it is repeated.
    const bool is_due =
        node.asked_us != 0 ? now - node.repeated_us >= interval / 2 : now - node.answered_us >= interval;
    const bool hands_over = handover_.until_us != 0 && handover_.replica == node.id;
    if (!is_due && !hands_over) return;
    send_ping(node.link, node.wants_meeting || has_lost_this(node, now) ? Kind::meet : Kind::ping, &node);
}

// It answers, but never calls: its nodes.conf was lost or is old. If most others do not call either, they have forgotten this
// node, which does not press itself on them.
bool ThisNode::has_lost_this(const Node& node, std::int64_t now) const {
    const auto calls = [&](const Node& one) { return one.called_us != 0 && now - one.called_us <= 2 * timeout_us(); };
    if (calls(node) || now - node.known_us <= 2 * timeout_us()) return false;
    const auto& all = nodes_.all();
    const auto callers = std::count_if(all.begin(), all.end(), [&](const auto& one) { return calls(*one.second); });
    return static_cast<std::size_t>(callers) * 2 >= all.size();
}

// One of some that are drawn, so that gossip spreads when the timeout is long.
void ThisNode::ask_oldest(std::int64_t now) {
    const std::vector<Node*> nodes = others();
    Node* oldest = nullptr;
    constexpr int kDrawn = 5;
    for (int i = 0; i < kDrawn && !nodes.empty(); ++i) {
        Node* const node = nodes[random_.below(nodes.size())];
        if (node->link == 0 || node->asked_us != 0 || node->in_handshake || !links_.at(node->link).is_open) continue;
        if (oldest == nullptr || node->answered_us < oldest->answered_us) oldest = node;
    }
    if (oldest != nullptr && now != oldest->answered_us) send_ping(oldest->link, Kind::ping, oldest);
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
    message.current_epoch = current_epoch_;
    message.epoch = leader.epoch;
    message.slots = leader.slots;
    message.offset = host_.data().offset;
    message.is_down = !is_up_;
    message.is_holding = !self.is_replica && handover_.until_us != 0;
    message.is_keel = true;
    return message;
}

About ThisNode::about(const Node& node) const {
    const bool tls = host_.uses_tls();
    const auto unix_s = [this](std::int64_t us) {
        return us == 0 ? 0U : static_cast<std::uint32_t>(unix_ms(us) / 1000);
    };
    return {.id = node.id,
            .asked_s = unix_s(node.asked_us),
            .answered_s = unix_s(node.answered_us),
            .ip = node.at.ip,
            .port = tls ? node.at.tls_port : node.at.port,
            .other_port = tls ? node.at.port : node.at.tls_port,
            .bus_port = node.at.bus_port,
            .flags = flags_on_wire(node)};
}

// Some nodes that are drawn, and all that do not answer: those are judged by what many say of them.
void ThisNode::add_gossip(Message& message, const Node* to) {
    constexpr std::size_t kLeast = 3;
    constexpr std::size_t kMost = 100;
    constexpr std::size_t kMostSuspects = 400;
    std::vector<const Node*> healthy;
    std::vector<const Node*> suspects;
    for (const auto& [id, node] : nodes_.all()) {
        if (node->is_self || node.get() == to || node->in_handshake || node->wants_meeting) continue;
        if (node->is_suspect)
            suspects.push_back(node.get());
        else if (!node->has_no_address && !node->at.ip.empty() && (node->link != 0 || node->slot_count > 0))
            healthy.push_back(node.get());
    }
    const std::size_t share = nodes_.size() * static_cast<std::size_t>(settings_.gossip_percent) / 100;
    const auto add_drawn = [&](std::vector<const Node*>& from, std::size_t most) {
        for (std::size_t i = 0; i < std::min(most, from.size()); ++i) {
            std::swap(from[i], from[i + random_.below(from.size() - i)]);
            message.about.push_back(about(*from[i]));
        }
    };
    add_drawn(healthy, std::clamp(share, kLeast, kMost));
    add_drawn(suspects, kMostSuspects);
}

void ThisNode::send(LinkId link, const Message& message) {
    const auto packet = std::make_shared<const std::string>(write_message(message));
    ++counters_.sent[static_cast<std::size_t>(message.kind)];
    counters_.bytes_sent += packet->size();
    host_.send(link, packet);
}

std::uint64_t ThisNode::seconds_left(const Ban& ban) const {
    constexpr std::int64_t kSecondUs = 1'000'000;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(0, ban.until_us - clock_.steady_us()) / kSecondUs);
}

void ThisNode::send_ping(LinkId link, Kind kind, const Node* to) {
    Message message = new_message(kind);
    add_gossip(message, to);
    if (to != nullptr && to->reads_extensions) {
        const Node& self = nodes_.self();
        message.sends_extensions = true;
        // A primary that names no shard (Redis 7.0) has another one for each of the others.
        const bool knows_shard = self.primary == nullptr || self.shard != self.primary->id;
        message.extensions = {.host_name = self.host_name,
                              .label = self.label,
                              .shard = knows_shard ? self.shard : std::string{},
                              .client_ipv4 = to->reads_client_addresses ? self.client_ipv4 : std::string{},
                              .client_ipv6 = to->reads_client_addresses ? self.client_ipv6 : std::string{},
                              .client_port = to->reads_client_addresses ? self.client_port : std::uint16_t{0},
                              .client_tls_port = to->reads_client_addresses ? self.client_tls_port : std::uint16_t{0},
                              .forgotten = {}};
        for (const auto& [id, ban] : bans_) {
            if (ban.is_told && seconds_left(ban) > 0) message.extensions.forgotten.push_back({id, seconds_left(ban)});
        }
    }
    if (kind != Kind::pong) {
        Node* const node = links_.at(link).node;
        node->repeated_us = clock_.steady_us();
        if (node->asked_us == 0) node->asked_us = node->repeated_us;
    }
    send(link, message);
}

void ThisNode::answer_while_busy(LinkId link) {
    const auto found = links_.find(link);
    if (found != links_.end() && found->second.is_inbound && !is_silent())
        send_ping(link, Kind::pong, found->second.node);
}

// What is new about this node, without waiting for its next ping.
void ThisNode::tell(Audience audience) {
    if (is_silent()) return;
    const Node& self = nodes_.self();
    for (Node* const node : others()) {
        if (node->link == 0 || node->in_handshake || !links_.at(node->link).is_open) continue;
        if (audience == Audience::voters && !node->votes()) continue;
        if (audience == Audience::shard && !in_one_shard(*node, self)) continue;
        send_ping(node->link, Kind::pong, node);
    }
}

void ThisNode::publish(Bytes channel, Bytes text, bool to_shard) {
    Message message = new_message(to_shard ? Kind::publish_shard : Kind::publish);
    message.channel = channel;
    message.text = text;
    const auto packet = std::make_shared<const std::string>(write_message(message));
    for (Node* const node : others()) {
        if (node->link == 0 || node->in_handshake || !links_.at(node->link).is_open) continue;
        if (to_shard && !in_one_shard(*node, nodes_.self())) continue;
        ++counters_.sent[static_cast<std::size_t>(message.kind)];
        counters_.bytes_sent += packet->size();
        host_.send(node->link, packet);
    }
}

}  // namespace keel::cluster
