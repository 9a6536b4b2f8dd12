// SPDX-License-Identifier: BSD-3-Clause
//
// `add`: check the nodes -> meet -> attach replicas -> copy functions -> move slots to the new primary.
//
// Slots move last, so that the new shard has its replicas and voters before it has data.
#include <fmt/core.h>

#include <algorithm>

#include "tools/cluster_tool/commands.h"
#include "tools/cluster_tool/health.h"
#include "tools/cluster_tool/join.h"
#include "tools/cluster_tool/migrator.h"
#include "tools/cluster_tool/preflight.h"
#include "tools/cluster_tool/proposal.h"
#include "tools/cluster_tool/protection.h"

namespace keel::cluster_tool {

namespace {

// The ID of the primary of the shard that the nodes join.
Result<std::string> choose_primary(const Cluster& cluster, const Candidate& first, const Options& options) {
    if (options.replica_of.empty()) {
        const client::NodeLine& self = first.view.self();
        if (!self.is_replica) return self.id;
        return Error{fmt::format("node {} is a replica of {}", first.peer->name(), cluster.name_of(self.primary))};
    }
    KEEL_TRY(const std::string id, cluster.identify(options.replica_of));
    KEEL_TRY(const Member* const primary, cluster.reachable(id.empty() ? options.replica_of : id));
    if (primary->is_replica) return Error{fmt::format("--replica-of: node {} is a replica", primary->name())};
    return id;
}

Status check_candidate(const Cluster& cluster, const Candidate& node, const std::string& primary) {
    const client::NodeLine& self = node.view.self();
    const Member* const member = cluster.find(self.id);
    if (member != nullptr && member->address.port != self.address.port)
        return Error{
            fmt::format("node {} has the ID of {}: its nodes.conf was copied", node.peer->name(), member->name())};
    if (member != nullptr && (self.id == primary || self.primary == primary)) return {};
    if (self.is_replica)
        return Error{fmt::format("node {} is a replica of {}", node.peer->name(), cluster.name_of(self.primary))};
    if (self.slots.any() || node.has_keys)
        return Error{
            fmt::format("node {} is not empty: it has {}", node.peer->name(), node.has_keys ? "keys" : "slots")};
    return {};
}

// A shard with too few voters refuses to import slots.
Status check_voter_count(Peer& primary, std::size_t shard_size) {
    KEEL_TRY(const std::size_t voters, awaited_voters(primary));
    if (shard_size >= voters) return {};
    return Error{fmt::format("node {} has consistency-voters {}: name {} after it, or use --no-rebalance",
                             primary.name(), voters, counted(voters - 1, "replica"))};
}

// The checks of the migration that are possible before the node joins.
Status check_new_primary(Cluster& cluster, const std::vector<Candidate>& nodes, const Options& options) {
    const Candidate& primary = nodes.front();
    KEEL_TRY(wait_until_settled(cluster));
    if (cluster.find(primary.id()) != nullptr) return {};
    KEEL_TRY(check_migration_support(*primary.peer));
    KEEL_TRY(check_voter_count(*primary.peer, nodes.size()));
    KEEL_TRY(const Proposal proposal, propose(cluster, options, Scope{primary.id(), {}}));
    ShardPeers new_shard;
    for (const Candidate& node : nodes) new_shard.push_back(node.peer);
    double bytes = 0;
    for (const Move& move : proposal.plan.moves) {
        KEEL_TRY(const Member* const source, cluster.reachable(move.source));
        KEEL_TRY(check_migration_support(*source->peer));
        KEEL_TRY(check_target_settings(shard_peers(cluster, *source), new_shard, options.allow_weaker));
        bytes += proposal.load.sum(Metric::memory, move.slots);
    }
    return check_free_memory(*primary.peer, bytes);
}

Status join_cluster(Cluster& cluster, const std::vector<Candidate>& nodes, const std::string& primary) {
    std::vector<Peer*> peers;
    for (const Member& member : cluster.members()) {
        if (member.is_reachable() && !member.is_failed) peers.push_back(member.peer);
    }
    Attachments attachments;
    for (const Candidate& node : nodes) {
        if (cluster.find(node.id()) == nullptr) peers.push_back(node.peer);
        if (node.id() != primary) attachments[node.id()] = primary;
    }
    KEEL_TRY(meet(peers, cluster.timeout_s()));
    KEEL_TRY(cluster.wait_for_agreement());
    return attach_replicas(cluster, attachments);
}

// Migrations move only keys.
Status copy_functions(Cluster& cluster, const std::string& primary) {
    const auto source = std::ranges::find_if(cluster.members(), [&](const Member& member) {
        return member.id != primary && member.is_reachable() && member.slots.any();
    });
    KEEL_TRY(const Member* const target, cluster.reachable(primary));
    if (source == cluster.members().end() || target->slots.any()) return {};
    KEEL_TRY(const client::InfoFields info, source->peer->info());
    if (info.number("number_of_libraries") == 0) return {};
    KEEL_TRY(const ReplyValue dump, source->peer->call({"FUNCTION", "DUMP"}));
    KEEL_TRY(target->peer->call({"FUNCTION", "RESTORE", dump.text, "REPLACE"}));
    return {};
}

}  // namespace

Result<Report> run_add(const client::Connector& connector, const Options& options) {
    Cluster cluster{connector, options.seed, options.timeout_s};
    KEEL_TRY(cluster.refresh());
    if (cluster.unassigned_slots().all())
        return Error{
            fmt::format("node {} is not in a cluster with slots. Name one with -h and -p", options.seed.text())};
    KEEL_TRY(const std::vector<Candidate> nodes, inspect_nodes(cluster, options.operands));
    KEEL_TRY(const std::string primary, choose_primary(cluster, nodes.front(), options));
    for (const Candidate& node : nodes) {
        if (!options.replica_of.empty() && node.id() == primary) return Error{"a node cannot be its own replica"};
        if (cluster.find(node.id()) == nullptr) {
            KEEL_TRY(check_not_elsewhere(node, nodes, cluster));
        }
        KEEL_TRY(check_candidate(cluster, node, primary));
    }
    const bool moves_slots = options.replica_of.empty() && !options.no_rebalance;
    if (moves_slots) {
        KEEL_TRY(check_new_primary(cluster, nodes, options));
    }
    KEEL_TRY(join_cluster(cluster, nodes, primary));
    if (options.replica_of.empty()) {
        KEEL_TRY(copy_functions(cluster, primary));
    }

    MoveList done;
    if (moves_slots) {
        KEEL_TRY(const Proposal proposal, propose(cluster, options, Scope{primary, {}}));
        KEEL_TRY(migrate(cluster, proposal.plan.moves, proposal.load, options));
        done.add(cluster, proposal.plan.moves, proposal.load);
    }
    Report report;
    done.write("Moved", report);
    std::vector<std::string> ids;
    for (const Candidate& node : nodes) {
        KEEL_TRY(const Member* const member, cluster.reachable(node.id()));
        ids.push_back(member->id);
        report.lines.push_back(
            member->is_replica
                ? fmt::format("{} is a replica of {}.", member->name(), cluster.name_of(member->primary))
                : fmt::format("{} is a primary with {}.", member->name(), counted(member->slots.count(), "slot")));
    }
    if (moves_slots && cluster.slot_map()[primary].none())
        report.lines.emplace_back(
            "No move would even out the load. keel-cluster plan names the slots that prevent it.");
    report.json.texts("nodes", ids).text("primary", primary);
    report.add_messages("warnings", "Warning: ", find_warnings(cluster));
    report.add_messages("problems", "Problem: ", find_mismatches(cluster, Severity::problem));
    return report;
}

}  // namespace keel::cluster_tool
