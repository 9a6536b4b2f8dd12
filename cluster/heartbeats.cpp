// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/heartbeats.h"

#include <algorithm>
#include <utility>

#include "cluster/node_context.h"

namespace keel::cluster {

bool Heartbeats::is_small_cluster() const {
    constexpr std::size_t kMaxNodes = 16;
    return cx_.nodes.size() <= kMaxNodes;
}

std::int64_t Heartbeats::interval_us() const {
    if (cx_.settings.ping_interval_ms > 0) return cx_.settings.ping_interval_ms * 1000;
    constexpr std::size_t kLargeCluster = 100;
    return cx_.node_timeout_us() / (cx_.nodes.size() <= kLargeCluster ? 4 : 2);
}

bool Heartbeats::is_due(const Node& node, std::int64_t now) const {
    std::int64_t interval = interval_us();
    // An unanswered PING is repeated, in case the node dropped it.
    if (node.ping_sent_us != 0) return now - node.last_ping_us >= interval / 2;
    const std::int64_t since_pong = now - node.pong_received_us;
    const Node& self = cx_.nodes.self();
    const bool is_in_shard = &node == self.primary || node.primary == &cx_.nodes.leader();
    if (is_small_cluster() || cx_.settings.ping_interval_ms > 0 || is_in_shard) return since_pong >= interval;
    interval = self.is_voting_primary() && node.is_voting_primary() ? interval * 4 / 5 : cx_.node_timeout_us() / 2;
    if (node.ping_received_us <= node.pong_received_us) return since_pong >= interval;
    // This node's turn. It goes ahead of the other, which waits for a whole interval.
    constexpr std::int64_t kLeadUs = 200'000;
    return now - node.ping_received_us >= interval - std::min(kLeadUs, interval / 4) || since_pong >= 2 * interval;
}

void Heartbeats::on_ping_sent(std::int64_t now) {
    if (!is_small_cluster()) extra_ping_us_ = now;
}

// In a small cluster once per second, as in Redis. In a larger one after a second without any PING, and at each call for a
// short time after a node was added or removed.
bool Heartbeats::is_extra_due(std::int64_t now) {
    constexpr std::int64_t kIntervalUs = 1'000'000;
    constexpr std::int64_t kSpreadUs = 2'000'000;
    if (std::exchange(id_digest_, cx_.nodes.id_digest()) != cx_.nodes.id_digest()) ids_changed_us_ = now;
    return now - extra_ping_us_ >= kIntervalUs || (!is_small_cluster() && now - ids_changed_us_ < kSpreadUs);
}

Node* Heartbeats::pick_extra(std::int64_t now) {
    if (!is_extra_due(now)) return nullptr;
    extra_ping_us_ = now;
    const std::vector<Node*>& nodes = cx_.nodes.others();
    Node* oldest = nullptr;
    constexpr int kSamples = 5;
    for (int i = 0; i < kSamples && !nodes.empty(); ++i) {
        Node* const node = nodes[random_.below(nodes.size())];
        if (node->ping_sent_us != 0 || node->in_handshake || node->link == 0) continue;
        if (oldest == nullptr || node->pong_received_us < oldest->pong_received_us) oldest = node;
    }
    return oldest != nullptr && now != oldest->pong_received_us ? oldest : nullptr;
}

// A node that knows the same nodes needs the entries only to learn of changed addresses and recoveries.
std::size_t Heartbeats::healthy_gossip_count(const Node* to) const {
    constexpr std::size_t kMin = 3;
    constexpr std::size_t kMax = 100;
    if (!is_small_cluster() && to != nullptr && to->id_digest == cx_.nodes.id_digest()) return kMin;
    return std::clamp(cx_.nodes.size() * static_cast<std::size_t>(cx_.settings.gossip_percent) / 100, kMin, kMax);
}

std::vector<const Node*> Heartbeats::pick_gossip(const Node* to, std::int64_t now) {
    const std::size_t healthy = healthy_gossip_count(to);
    std::vector<const Node*> picked;
    picked.reserve(healthy + cx_.nodes.pfail().size());
    const auto sample = [&](std::vector<Node*> from, std::size_t count, const auto& is_eligible) {
        const std::size_t end = picked.size() + count;
        for (std::size_t i = 0; i < from.size() && picked.size() < end; ++i) {
            std::swap(from[i], from[i + random_.below(from.size() - i)]);
            const Node& node = *from[i];
            if (&node != to && !node.in_handshake && !node.needs_meet && is_eligible(node)) picked.push_back(&node);
        }
    };
    const auto is_healthy = [](const Node& node) {
        const bool has_address = !node.has_no_address && !node.at.ip.empty();
        return !node.is_pfail && has_address && (node.link != 0 || node.slot_count > 0);
    };
    // With random entries alone, the last nodes of a large cluster would wait long for the news of a node that has joined.
    const std::int64_t recent_us = now - cx_.node_timeout_us();
    if (!is_small_cluster() && to != nullptr && to->id_digest != cx_.nodes.id_digest() && ids_changed_us_ > recent_us)
        sample(cx_.nodes.others(), healthy / 2,
               [&](const Node& node) { return node.created_us > recent_us && is_healthy(node); });
    const auto recent = std::ssize(picked);
    sample(cx_.nodes.others(), healthy - picked.size(), [&](const Node& node) {
        return is_healthy(node) && std::count(picked.begin(), picked.begin() + recent, &node) == 0;
    });
    constexpr std::size_t kMaxPfail = 400;
    sample(cx_.nodes.pfail(), kMaxPfail, [](const Node& /*node*/) { return true; });
    return picked;
}

}  // namespace keel::cluster
