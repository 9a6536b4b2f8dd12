// SPDX-License-Identifier: BSD-3-Clause
//
// What other nodes say, and what follows from it.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/this_node.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

bool is_loopback_ip(const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; }

// Whether the node was added again after a ban began. Bans travel in whole seconds, rounded down by each node that
// passes them on, so `begun_us` may be too early. A meeting within that margin counts only if it ended a ban here.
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
    if (take_packet(id, packet)) return true;
    on_lost(id);
    return false;
}

bool ThisNode::take_packet(LinkId id, Bytes packet) {
    const auto found = links_.find(id);
    if (found == links_.end()) return false;
    Link& link = found->second;
    counters_.bytes_received += packet.size();
    const std::int64_t now = clock_.steady_us();
    const Result<Message> parsed = parse_message(packet);
    if (!parsed) {
        refuse(link, parsed.error().text(), now);
        return true;
    }
    const Message& message = *parsed;
    ++counters_.received[static_cast<std::size_t>(message.kind)];
    if (message.sender == nodes_.self().id) {
        if (message.port != new_message(Kind::ping).port || link.remote_ip != link.local_ip)
            warn_of_copy(fmt::format("The node at {} has the id of this one", link.remote_ip), now);
        return false;
    }
    const bool is_ping = message.kind == Kind::ping || message.kind == Kind::meet;
    if (!link.is_inbound && link.node->in_handshake) {
        if (message.kind != Kind::pong) return true;
        if (!finish_handshake(link, message, now)) return false;
    } else if (!link.is_inbound && link.node->id != message.sender) {
        Node& node = *link.node;
        if (!std::exchange(node.has_no_address, true))
            log_notice("Another node answers at the address of {}, which was {}:{}", node.text(), node.at.ip,
                       node.at.bus_port);
        unlink(node);
        note_failure(node, now);
        return false;
    }
    Node* const sender = nodes_.find(message.sender);
    if (sender != nullptr) {
        if (link.is_inbound && !note_caller(id, link, *sender, message, now)) return false;
        note_sender(*sender, message, now);
    }
    if (is_ping) {
        note_own_address(link, message.kind);
        if (sender == nullptr && message.kind == Kind::meet) greet(link, message);
        if (!is_silent()) sender != nullptr ? send_ping(id, Kind::pong, sender) : answer_stranger(id, message);
    }
    if (sender == nullptr) {  // the rest is for those that belong here
        // One that joins is heard of by some before others: nothing to warn of.
        if (message.kind != Kind::meet) ++counters_.refused;
        return true;
    }
    switch (message.kind) {
        case Kind::ping:
        case Kind::pong:
        case Kind::meet:
            if (!link.is_inbound && message.kind == Kind::pong) {
                if (std::exchange(sender->is_by_name, false)) {
                    const std::string& ip = message.ip.empty() ? link.remote_ip : message.ip;
                    note_place(*sender, endpoint(ip, message.port, message.other_port, message.bus_port));
                }
                note_answer(*sender, now);
            }
            hear_state(*sender, link, message, now);
            break;
        case Kind::fail: hear_verdict(*sender, message, now); break;
        case Kind::publish: host_.on_publish(message.channel, message.text, false); break;
        case Kind::publish_shard: host_.on_publish(message.channel, message.text, true); break;
        case Kind::vote_request: hear_vote_request(*sender, message, now); break;
        case Kind::vote: hear_vote(*sender, message); break;
        case Kind::update: hear_update(message, now); break;
        case Kind::hold: hear_hold(*sender, now); break;
        case Kind::module: break;
    }
    return true;
}

void ThisNode::refuse(const Link& link, Bytes why, std::int64_t now) {
    constexpr std::int64_t kSayEveryUs = 60'000'000;
    if (counters_.refused++ != 0 && now - refused_us_ <= kSayEveryUs) return;
    refused_us_ = now;
    log_warning("A message from {} on the cluster bus is dropped: {}", link.remote_ip, why);
}

void ThisNode::warn_of_copy(const std::string& what, std::int64_t now) {
    constexpr std::int64_t kSayEveryUs = 60'000'000;
    if (copy_us_ != 0 && now - copy_us_ < kSayEveryUs) return;
    copy_us_ = now;
    log_warning("{}: a nodes.conf was copied. The one at the known address counts, the other is kept out", what);
}

// A node speaks on its newest connection only. If older ones stay in use, two processes have its id. False: this is the one that
// is kept out.
bool ThisNode::note_caller(LinkId id, Link& link, Node& sender, const Message& message, std::int64_t now) {
    sender.called_us = now;
    sender.wants_meeting = false;
    if (link.node != &sender) {
        if (link.node != nullptr && link.node->inbound == id) link.node->inbound = 0;
        link.node = &sender;
        link.named_us = now;
        sender.inbound = id;
    }
    const auto newest = links_.find(sender.inbound);
    if (sender.inbound == id || newest == links_.end()) return true;
    const bool is_late = now - newest->second.named_us <= timeout_us() / 2;  // it was sent before
    if (is_late || newest->second.remote_ip == link.remote_ip) return true;
    const std::string& known = sender.at.ip;
    warn_of_copy(fmt::format("Two nodes have the id {}, at {} and at {}", sender.text(), link.remote_ip,
                             newest->second.remote_ip),
                 now);
    if (link.remote_ip != known && message.ip != known) return false;
    host_.close(sender.inbound);
    links_.erase(newest);
    sender.inbound = id;
    return true;
}

// It may be a node that was forgotten, and has to know that to stop calling.
void ThisNode::answer_stranger(LinkId link, const Message& ping) {
    Message pong = new_message(Kind::pong);
    add_gossip(pong, nullptr);
    const auto ban = bans_.find(ping.sender);
    if (ban != bans_.end() && ban->second.is_told && ping.reads_extensions) {
        pong.sends_extensions = true;
        pong.extensions.forgotten.push_back({ping.sender, seconds_left(ban->second)});
    }
    send(link, pong);
}

void ThisNode::note_sender(Node& sender, const Message& message, std::int64_t now) {
    sender.heard_us = now;
    sender.is_keel = message.is_keel;
    sender.reads_client_addresses = message.is_keel || (message.flags & wire::kReadsShortHeaders) != 0;
    sender.reads_extensions = sender.reads_extensions || message.reads_extensions;
    sender.offset = message.offset;
    current_epoch_ = std::max(current_epoch_, message.current_epoch);
    const bool is_own_primary = nodes_.self().primary == &sender;
    if (is_own_primary && message.is_holding && handover_.until_us != 0 && !handover_.offset) {
        handover_.offset = message.offset;
        log_notice("The primary's writes stand still at offset {}", message.offset);
        look_at_handover(now);
    }
}

// Others know best where this node is: at the address that they connected to.
void ThisNode::note_own_address(const Link& link, Kind kind) {
    Node& self = nodes_.self();
    if (!announced_ip_.empty() || link.local_ip.empty() || link.local_ip == self.at.ip) return;
    const bool is_better = is_loopback_ip(self.at.ip) && !is_loopback_ip(link.local_ip);
    const bool is_worse = is_loopback_ip(link.local_ip) && !is_loopback_ip(self.at.ip);
    if (!self.at.ip.empty() && !is_better && (kind != Kind::meet || is_worse)) return;
    self.at.ip = link.local_ip;
    log_notice("This node's address in the cluster is {} now", self.at.ip);
    changed();
}

// ---- Joining

void ThisNode::greet(const Link& link, const Message& message) {
    const Endpoint at =
        endpoint(message.ip.empty() ? link.remote_ip : message.ip, message.port, message.other_port, message.bus_port);
    const bool was_forgotten = bans_.erase(message.sender) != 0;
    constexpr std::size_t kMostAtOnce = 20;
    std::size_t begun = 0;  // by others: each makes this node connect to where it says
    for (const Node* const node : others()) {
        if (!node->in_handshake) continue;
        if (node->at == at) return;
        if (!node->wants_meeting) ++begun;
    }
    if (begun >= kMostAtOnce) return;
    Node& node = nodes_.add(new_id());
    node.shard = node.id;
    node.at = at;
    node.in_handshake = true;
    node.was_forgotten = was_forgotten;
    node.reads_extensions = message.reads_extensions;
    node.known_us = clock_.steady_us();
}

// False: the connection is given up.
bool ThisNode::finish_handshake(Link& link, const Message& message, std::int64_t now) {
    Node& node = *link.node;
    if (Node* const known = nodes_.find(message.sender)) {
        if (!known->is_up() || known->has_no_address || known->answered_us == 0) move_to(*known, node.at);
        drop(node);
        return false;
    }
    if (bans_.erase(message.sender) != 0) node.was_forgotten = true;
    nodes_.rename(node, message.sender);
    node.met_us = now;
    node.shard = node.id;
    node.in_handshake = false;
    node.known_us = now;
    log_notice("Node {} at {}:{} belongs to the cluster now", node.id, node.at.ip,
               node.at.port != 0 ? node.at.port : node.at.tls_port);
    changed();
    return true;
}

void ThisNode::learn_of(const About& about, std::int64_t now) {
    const unsigned unfit = wire::kNoAddress | wire::kHandshake;
    if ((about.flags & unfit) != 0 || about.ip.empty() || bans_.contains(about.id)) return;
    Node& node = nodes_.add(about.id);
    node.shard = node.id;
    node.at = endpoint(about.ip, about.port, about.other_port, about.bus_port);
    node.known_us = now;
    if ((about.flags & wire::kReplica) != 0) nodes_.make_replica(node, nullptr);
    host_.save();
}

void ThisNode::move_to(Node& node, const Endpoint& at) {
    if (node.at == at && !node.has_no_address) return;
    unlink(node);
    note_place(node, at);
}

void ThisNode::note_place(Node& node, const Endpoint& at) {
    if (node.at == at && !node.has_no_address) return;
    node.at = at;
    node.has_no_address = false;
    node.retry_us = 0;
    node.failures = 0;
    log_notice("Node {} is at {}:{} now", node.text(), at.ip, at.port != 0 ? at.port : at.tls_port);
    const bool is_about_to_lead = election_.state == Election::State::leads;
    if (nodes_.self().primary == &node && !is_about_to_lead) host_.follow(node);
    changed();
}

// ---- Pings

void ThisNode::note_answer(Node& node, std::int64_t now) {
    node.asked_us = 0;
    node.answered_us = now;
    node.failures = 0;
    if (node.is_suspect) {
        node.is_suspect = false;
        changed();
    }
    if (node.has_failed) absolve(node, now);
}

void ThisNode::hear_state(Node& sender, const Link& link, const Message& message, std::int64_t now) {
    sender.may_not_stand = (message.flags & wire::kNoFailover) != 0;
    // A node that answers where it is known to be stays there: what it announces on that connection counts.
    if (message.kind == Kind::ping) {
        const std::string& ip = message.ip.empty() ? link.remote_ip : message.ip;
        const Endpoint at = endpoint(ip, message.port, message.other_port, message.bus_port);
        const bool is_asked_in_vain = sender.asked_us != 0 && now - sender.asked_us > timeout_us() / 2;
        const bool answers = sender.link != 0 && sender.is_up() && sender.answered_us != 0 && !is_asked_in_vain;
        if (!answers) move_to(sender, at);
    } else if (message.kind == Kind::pong && !link.is_inbound) {
        const std::string& ip = message.ip.empty() ? sender.at.ip : message.ip;
        note_place(sender, endpoint(ip, message.port, message.other_port, message.bus_port));
    }
    hear_role(sender, message, now);
    if (!sender.is_replica) hear_slots(sender, message);
    hear_gossip(sender, message, now);
    hear_extensions(sender, message, now);
}

void ThisNode::hear_gossip(Node& sender, const Message& message, std::int64_t now) {
    for (const About& about : message.about) {
        Node* const node = nodes_.find(about.id);
        if (node == nullptr) {
            learn_of(about, now);
            continue;
        }
        if (node->is_self || node->in_handshake) continue;
        const bool is_accused = (about.flags & (wire::kSuspect | wire::kFailed)) != 0;
        if (sender.votes() && is_accused) {
            node->accusers[sender.id] = now;
            agree(*node, now);
        } else {
            node->accusers.erase(sender.id);
        }
        // It may have missed the verdict.
        const bool knows_verdict = !is_accused || (about.flags & wire::kFailed) != 0;
        if (node->has_failed && !knows_verdict && now - sender.told_us > kTickUs) {
            sender.told_us = now;
            Message verdict = new_message(Kind::fail);
            verdict.subject = node->id;
            send_to(sender, verdict);
        }
        const bool is_lost = !node->is_up() || node->has_no_address;
        const bool is_elsewhere = about.ip != node->at.ip || about.bus_port != node->at.bus_port;
        if (is_lost && is_elsewhere && !is_accused && (about.flags & wire::kNoAddress) == 0 && !about.ip.empty())
            move_to(*node, endpoint(about.ip, about.port, about.other_port, about.bus_port));
    }
}

void ThisNode::hear_extensions(Node& sender, const Message& message, std::int64_t now) {
    if (!message.sends_extensions) return;
    const Extensions& told = message.extensions;
    const bool has_new_shard = !told.shard.empty() && sender.shard != told.shard;
    if (has_new_shard) {
        sender.shard = told.shard;
        Node& self = nodes_.self();
        if (self.primary == &sender) self.shard = sender.shard;
        for (Node* const replica : sender.replicas) replica->shard = sender.shard;
    }
    sender.client_ipv4 = told.client_ipv4;
    sender.client_ipv6 = told.client_ipv6;
    sender.client_port = told.client_port;
    sender.client_tls_port = told.client_tls_port;
    if (has_new_shard || sender.host_name != told.host_name || sender.label != told.label) {
        sender.host_name = told.host_name;
        sender.label = told.label;
        changed();
    }
    for (const Forgotten& one : told.forgotten) {
        Node* const node = nodes_.find(one.id);
        constexpr std::int64_t kSecondUs = 1'000'000;
        constexpr std::uint64_t kMostSeconds = 1'000'000'000;
        const auto until_us = now + static_cast<std::int64_t>(std::min(one.for_s, kMostSeconds)) * kSecondUs;
        if (node == nullptr) ban_unknown(one.id, until_us);
        if (node == nullptr || node == &sender || node == nodes_.self().primary) continue;
        const std::int64_t begun_us = until_us - static_cast<std::int64_t>(settings_.blacklist_ttl_s) * kSecondUs;
        if (is_met_after(*node, begun_us)) continue;
        if (node->is_self) {  // nobody there calls this node any more, so it calls nobody either
            log_notice("Node {} has forgotten this node, which forgets it as well", sender.text());
            if (node->primary == &sender) lost_primary_ = sender.id;
            bans_[sender.id] = {until_us, false};
            return drop(sender);
        }
        log_notice("Node {} is forgotten, as {} says", node->text(), sender.text());
        bans_[node->id] = {until_us, true};
        drop(*node);
        changed();
    }
}

// The forgotten node may have heard of this one already. It is sent away when it calls, and gossip does not bring it in.
void ThisNode::ban_unknown(const std::string& id, std::int64_t until_us) {
    constexpr std::size_t kMostBans = 1000;
    if (bans_.size() >= kMostBans || bans_.contains(id)) return;
    for (const Node* const node : others()) {
        if (node->in_handshake && node->was_forgotten) return;  // that may be the same node, which joins again
    }
    bans_[id] = {until_us, true};
}

// ---- Roles and slots

void ThisNode::hear_role(Node& sender, const Message& message, std::int64_t now) {
    Node& self = nodes_.self();
    if (message.primary.empty()) {
        if (sender.is_replica) {
            nodes_.make_primary(sender);
            changed();
        }
        return;
    }
    Node* const primary = nodes_.find(message.primary);
    if (primary == &sender) return;
    if (primary == &self && self.is_replica && resume_role(message.slots, message.epoch, now)) return;
    if (!sender.is_replica) {
        if (sender.slot_count > 0 && message.epoch < sender.epoch && primary != nullptr &&
            in_one_shard(*primary, sender)) {
            // Said before it was promoted, or it does not know that any more.
            if (sender.is_keel) tell_of_owner(sender, sender);
            return;
        }
        const SlotSet slots = sender.slots;
        log_notice("Node {} is a replica now", sender.text());
        if (primary != nullptr && in_one_shard(*primary, sender) && primary != &self) {
            nodes_.make_primary(*primary);
            primary->epoch = std::max(primary->epoch, message.epoch);
            slots.each([&](unsigned slot) { assign(slot, primary); });
        } else {
            nodes_.release_all(sender);
        }
        nodes_.make_replica(sender, primary);
        changed();
    }
    sender.named_epoch = message.epoch;
    sender.named_slots = message.slots;
    if (primary == nullptr || sender.primary == primary) return;
    nodes_.make_replica(sender, primary);
    sender.shard = primary->shard;
    changed();
}

void ThisNode::hear_slots(Node& sender, const Message& message) {
    if (message.epoch < sender.epoch && sender.is_keel) {
        // It does not know that any more, or the message was overtaken on the other connection.
        return tell_of_owner(sender, sender);
    }
    if (message.epoch > sender.epoch) {
        sender.epoch = message.epoch;
        host_.save();
    }
    if (sender.slots.without(unclaimed_) != message.slots) {
        claim(sender, message.epoch, message.slots);
        // The sender may not have heard which nodes own its slots now.
        std::set<const Node*> told;
        message.slots.each([&](unsigned slot) {
            const Node* const owner = nodes_.owner(slot);
            if (owner == nullptr || owner == &sender || owner->epoch <= message.epoch || unclaimed_.test(slot)) return;
            if (told.insert(owner).second) tell_of_owner(sender, *owner);
        });
    }
    if (!nodes_.self().is_replica && message.epoch == nodes_.self().epoch) settle_collision(sender);
}

void ThisNode::tell_of_owner(Node& to, const Node& owner) {
    Message update = new_message(Kind::update);
    update.subject = owner.id;
    update.subject_epoch = owner.epoch;
    update.subject_slots = owner.slots.without(unclaimed_);
    send_to(to, update);
}

void ThisNode::hear_update(const Message& message, std::int64_t now) {
    Node* const node = nodes_.find(message.subject);
    if (node == nullptr || node->epoch >= message.subject_epoch) return;
    if (node->is_self) return static_cast<void>(resume_role(message.subject_slots, message.subject_epoch, now));
    if (node->is_replica) nodes_.make_primary(*node);
    node->epoch = message.subject_epoch;
    claim(*node, message.subject_epoch, message.subject_slots);
    changed();
}

}  // namespace keel::cluster
