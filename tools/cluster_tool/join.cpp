// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/join.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/setting_profile.h"

namespace keel::cluster_tool {

namespace {

constexpr double kMeetIntervalSeconds = 2;
// For each node and round. In a larger cluster, gossip introduces the others meanwhile.
constexpr int kMaxMeets = 32;

// In the first round, only the later node of each pair sends MEET.
Status send_meets(const std::vector<Peer*>& peers, const std::vector<client::View>& views, bool is_first_round) {
    for (std::size_t i = 0; i < peers.size(); ++i) {
        int sent = 0;
        for (std::size_t j = 0; j < (is_first_round ? i : peers.size()) && sent < kMaxMeets; ++j) {
            const client::NodeLine& other = views[j].self();
            if (views[i].find(other.id) != nullptr) continue;
            KEEL_TRY(const auto ips, client::resolve(other.address.host));
            KEEL_TRY(peers[i]->call(
                {"CLUSTER", "MEET", ips.at(0), std::to_string(other.address.port), std::to_string(other.bus_port)}));
            ++sent;
        }
    }
    return {};
}

// keel says why it cannot reach a bus port.
std::string bus_error(Peer& peer, const client::NodeLine& other) {
    const Result<client::InfoFields> info = peer.cluster_info();
    if (!info) return "";
    for (const auto& [name, value] : info->values) {
        if (name.starts_with("cluster_unreachable_") &&
            value.find(fmt::format("port {},", other.bus_port)) != Bytes::npos)
            return fmt::format(" ({})", value);
    }
    return "";
}

std::string missing_link(const std::vector<Peer*>& peers, const std::vector<client::View>& views) {
    std::string first;
    for (std::size_t i = peers.size(); i-- > 0;) {
        for (const client::View& view : views) {
            const client::NodeLine& other = view.self();
            const client::NodeLine* const seen = views[i].find(other.id);
            if (seen != nullptr && seen->is_connected) continue;
            const std::string cause = bus_error(*peers[i], other);
            std::string text = fmt::format(
                "{} has no link to the cluster bus at {}{}. Check that the bus ports are open in both directions",
                peers[i]->name(), client::Address{other.address.host, other.bus_port}.text(), cause);
            if (!cause.empty()) return text;
            if (first.empty()) first = text;
            break;
        }
    }
    return first;
}

Result<std::string> unsynced_replica(const Cluster& cluster, const Attachments& attachments) {
    for (const auto& [id, primary] : attachments) {
        KEEL_TRY(const Member* const replica, cluster.reachable(id));
        if (replica->primary != primary) return fmt::format("{} is not a replica yet", replica->name());
        KEEL_TRY(const client::InfoFields info, replica->peer->info());
        if (info.text("master_link_status") == "up") continue;
        const std::string cause = info.text("master_link_error");
        return fmt::format("{} has not completed its first sync{}", replica->name(),
                           cause.empty() ? "" : fmt::format(" ({})", cause));
    }
    return std::string{};
}

}  // namespace

Result<std::vector<Candidate>> inspect_nodes(Cluster& cluster, const std::vector<std::string>& addresses) {
    std::vector<Candidate> candidates;
    for (const std::string& text : addresses) {
        KEEL_TRY(const client::Address address, client::parse_address(text));
        Peer& peer = cluster.peer_at(address);
        KEEL_TRY(client::View view, peer.view());
        KEEL_TRY(const client::InfoFields info, peer.info());
        for (const Candidate& other : candidates) {
            if (other.id() != view.self().id) continue;
            return Error{fmt::format("{} and {} have the same node ID: they are one node, or nodes.conf was copied",
                                     other.peer->name(), peer.name())};
        }
        candidates.push_back({&peer, std::move(view), count_keys(info) > 0});
    }
    return candidates;
}

Status check_not_elsewhere(const Candidate& candidate, const std::vector<Candidate>& all, const Cluster& cluster) {
    for (const client::NodeLine& known : candidate.view.nodes) {
        const auto is_known = [&known](const Candidate& other) { return other.id() == known.id; };
        if (cluster.find(known.id) != nullptr || std::any_of(all.begin(), all.end(), is_known)) continue;
        return Error{fmt::format("node {} belongs to another cluster, with {}. Remove it there, or run CLUSTER RESET",
                                 candidate.peer->name(), known.address.text())};
    }
    return {};
}

Result<std::size_t> awaited_voters(Peer& primary) {
    KEEL_TRY(const client::InfoFields info, primary.info());
    if (info.text("consistency_state") != "forming") return std::size_t{0};
    return configured_voters(primary);
}

Result<std::size_t> configured_voters(Peer& peer) {
    KEEL_TRY(const client::InfoFields settings, peer.info("settings"));
    if (auto reported = profile::parse(settings.text("settings_profile")))
        return std::size_t{(*reported)["consistency-voters"].value.rank};
    KEEL_TRY(const ReplyValue setting, peer.send({"CONFIG", "GET", "consistency-voters"}));
    return std::size_t{parse_unsigned(client::field(setting, "consistency-voters").text).value_or(0)};
}

Status meet(const std::vector<Peer*>& peers, double timeout_s) {
    int rounds = 0;
    double next_round_s = 0;
    return wait_for("the nodes to meet", timeout_s, [&]() -> Result<std::string> {
        std::vector<client::View> views;
        for (Peer* const peer : peers) {
            KEEL_TRY(client::View view, peer->view());
            views.push_back(std::move(view));
        }
        if (now_s() >= next_round_s) {
            KEEL_TRY(send_meets(peers, views, rounds++ == 0));
            next_round_s = now_s() + kMeetIntervalSeconds;
        }
        return missing_link(peers, views);
    });
}

Status attach_replicas(Cluster& cluster, const Attachments& attachments) {
    for (const auto& [id, primary] : attachments) {
        KEEL_TRY(const Member* const replica, cluster.reachable(id));
        if (replica->view.self().primary != primary) {
            KEEL_TRY(replica->peer->call({"CLUSTER", "REPLICATE", primary}));
        }
    }
    return cluster.wait_until("the replicas", [&] { return unsynced_replica(cluster, attachments); });
}

}  // namespace keel::cluster_tool
