// SPDX-License-Identifier: BSD-3-Clause
//
// `create`: check the nodes -> set epochs -> meet -> assign slots -> attach replicas.
//
// The nodes meet before they get slots. If a bus port is closed, they are therefore still empty when the command fails.
#include <fmt/core.h>

#include "tools/cluster_tool/commands.h"
#include "tools/cluster_tool/health.h"
#include "tools/cluster_tool/join.h"
#include "tools/cluster_tool/layout.h"
#include "tools/cluster_tool/protection.h"

namespace keel::cluster_tool {

namespace {

struct PlannedRole {
    client::Slots slots;
    std::string primary;
};

std::vector<PlannedRole> plan_roles(const std::vector<Candidate>& nodes, std::size_t replicas) {
    std::vector<std::string> hosts;
    hosts.reserve(nodes.size());
    for (const Candidate& node : nodes) hosts.push_back(node.peer->address().host);
    const std::vector<Shard> shards = lay_out_shards(hosts, replicas);
    const std::vector<client::Slots> shares = client::divide(~client::Slots{}, shards.size());
    std::vector<PlannedRole> roles(nodes.size());
    for (std::size_t i = 0; i < shards.size(); ++i) {
        roles[shards[i][0]].slots = shares[i];
        for (std::size_t j = 1; j < shards[i].size(); ++j) roles[shards[i][j]].primary = nodes[shards[i][0]].id();
    }
    return roles;
}

// Whether these nodes are such a cluster already. Failovers and migrations may have changed their roles since.
bool is_formed(const std::vector<Candidate>& nodes, std::size_t replicas) {
    std::size_t primaries = 0;
    for (const Candidate& node : nodes) {
        if (node.view.nodes.size() != nodes.size() || !node.view.assigned_slots().all()) return false;
        primaries += node.view.self().is_replica ? 0U : 1U;
    }
    return primaries * (replicas + 1) == nodes.size();
}

// A node must be empty, or have its planned role from an earlier run.
Status check_role(const Candidate& node, const PlannedRole& role) {
    const client::NodeLine& self = node.view.self();
    const bool is_empty = self.slots.none() && !self.is_replica && !node.has_keys;
    const bool has_role = self.slots == role.slots && self.primary == role.primary;
    if (is_empty || has_role) return {};
    return Error{fmt::format("node {} is not empty: it has {}", node.peer->name(),
                             self.is_replica    ? "a primary"
                             : self.slots.any() ? "slots"
                                                : "keys")};
}

Status check_shard_size(Peer& node, std::size_t replicas) {
    KEEL_TRY(const std::size_t voters, configured_voters(node));
    if (replicas + 1 >= voters) return {};
    return Error{fmt::format("node {} has consistency-voters {}, so its shard cannot form a group: use --replicas {}",
                             node.name(), voters, voters - 1)};
}

// Distinct epochs spare the nodes from resolving collisions. An epoch that is already set stays.
Status set_epochs(const std::vector<Candidate>& nodes) {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        if (nodes[i].view.nodes.size() == 1) {
            KEEL_TRY(nodes[i].peer->send({"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(i + 1)}));
        }
    }
    return {};
}

Status form(Cluster& cluster, const std::vector<Candidate>& nodes, std::size_t replicas) {
    const std::vector<PlannedRole> roles = plan_roles(nodes, replicas);
    std::vector<Peer*> peers;
    Attachments attachments;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        KEEL_TRY(check_role(nodes[i], roles[i]));
        KEEL_TRY(check_shard_size(*nodes[i].peer, replicas));
        peers.push_back(nodes[i].peer);
        if (!roles[i].primary.empty()) attachments[nodes[i].id()] = roles[i].primary;
    }
    KEEL_TRY(set_epochs(nodes));
    KEEL_TRY(meet(peers, cluster.timeout_s()));
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        if (roles[i].slots == nodes[i].view.self().slots) continue;
        client::Command command{"CLUSTER", "ADDSLOTSRANGE"};
        client::append_ranges(command, roles[i].slots);
        KEEL_TRY(nodes[i].peer->call(command));
    }
    KEEL_TRY(cluster.refresh());
    return attach_replicas(cluster, attachments);
}

Result<std::string> first_problem(const Cluster& cluster, std::size_t shard_size) {
    for (const Member& member : cluster.members()) {
        KEEL_TRY(cluster.reachable(member.id));
        KEEL_TRY(const client::InfoFields cluster_info, member.peer->cluster_info());
        if (cluster_info.text("cluster_state") != "ok") return member.name() + " has cluster_state:fail";
        KEEL_TRY(const client::InfoFields info, member.peer->info());
        if (info.text("master_link_status") == "down") return member.name() + " has not completed its first sync";
        KEEL_TRY(const std::size_t voters, awaited_voters(*member.peer));
        if (voters > 0 && voters <= shard_size) return member.name() + " has consistency_state:forming";
    }
    return std::string{};
}

Report describe_layout(const Cluster& cluster, bool was_formed) {
    Report report;
    std::vector<Row> rows{{"NODE", "ID", "ROLE"}};
    std::vector<Json> objects;
    for (const Member& member : cluster.members()) {
        rows.push_back({member.name(), member.id.substr(0, 8),
                        member.is_replica ? "replica of " + cluster.name_of(member.primary)
                                          : "primary of slots " + client::short_ranges_text(member.slots)});
        Json& json = objects.emplace_back();
        json.text("id", member.id)
            .text("address", member.name())
            .text("role", member.is_replica ? "replica" : "primary");
        json.text("primary", member.primary).text("ranges", client::ranges_text(member.slots));
    }
    report.add_table(rows);
    report.json.boolean("changed", !was_formed).objects("nodes", objects);
    report.add_messages("warnings", "Warning: ", find_warnings(cluster));
    report.add_messages("problems", "Problem: ", find_mismatches(cluster, Severity::problem));
    report.lines.emplace_back(was_formed ? "The cluster already exists." : "The cluster is ready.");
    return report;
}

}  // namespace

Result<Report> run_create(const client::Connector& connector, const Options& options) {
    KEEL_TRY(const client::Address first, client::parse_address(options.operands.front()));
    Cluster cluster{connector, first, options.timeout_s};
    KEEL_TRY(const std::vector<Candidate> nodes, inspect_nodes(cluster, options.operands));
    for (const Candidate& node : nodes) KEEL_TRY(check_not_elsewhere(node, nodes, cluster));
    const bool was_formed = is_formed(nodes, options.replicas);
    if (!was_formed) {
        KEEL_TRY(form(cluster, nodes, options.replicas));
    }
    KEEL_TRY(
        cluster.wait_until("the cluster to come up", [&] { return first_problem(cluster, options.replicas + 1); }));
    return describe_layout(cluster, was_formed);
}

}  // namespace keel::cluster_tool
