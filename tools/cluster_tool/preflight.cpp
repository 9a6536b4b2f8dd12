// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/preflight.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "tools/cluster_tool/migration_job.h"
#include "tools/cluster_tool/protection.h"
#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

namespace {

// The sizes of slots are estimates, and an import needs buffers.
constexpr double kMemoryMargin = 1.1;

Result<std::string> running_migration(const Cluster& cluster) {
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable() || member.is_replica) continue;
        KEEL_TRY(const MigrationJobs jobs, read_migration_jobs(*member.peer));
        for (const MigrationJob& job : jobs.all) {
            if (job.is_running())
                return fmt::format("{} is migrating slots {}", member.name(), client::short_ranges_text(job.slots));
        }
    }
    return std::string{};
}

Result<std::string> reason_down(Peer& peer) {
    KEEL_TRY(const client::InfoFields cluster_info, peer.cluster_info());
    return cluster_info.text("cluster_state") == "ok" ? "" : fmt::format("{} has cluster_state:fail", peer.name());
}

Result<bool> has_evicting_policy(Peer& peer, const client::InfoFields& info) {
    if (info.text("maxmemory_policy") != "noeviction") return true;
    KEEL_TRY(const client::InfoFields namespaces, peer.info("namespaces"));
    return std::ranges::any_of(namespaces.values, [](const auto& space) {
        const std::string policy = client::InfoFields{space.second, ",", '='}.text("policy");
        return !policy.empty() && policy != "noeviction";
    });
}

// Such a node checks each migration itself. A user who may not read the setting gets the stricter check.
Result<bool> evicts_for_imports(Peer& peer, const client::InfoFields& info) {
    if (info.number("maxmemory") == 0) return false;
    KEEL_TRY(const bool evicts, has_evicting_policy(peer, info));
    if (!evicts) return false;
    KEEL_TRY(const ReplyValue reply, peer.send({"CONFIG", "GET", "cluster-slot-import-evicts"}));
    return reply.elements.size() == 2 && reply.elements[1].text == "yes";
}

Result<std::string> reason_not_ready(Peer& target) {
    KEEL_TRY(std::string down, reason_down(target));
    if (!down.empty()) return down;
    KEEL_TRY(const client::InfoFields info, target.info());
    const std::string state = info.text("consistency_state");
    if (state.empty() || state == "ready" || state == "degraded") return std::string{};
    return fmt::format("{} has consistency_state:{}; it needs replicas that are voters", target.name(), state);
}

}  // namespace

Status check_cluster(const Cluster& cluster) {
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable()) {
            if (member.is_failed && member.slots.none()) continue;
            return Error{member.error};
        }
        if (const client::Slots& open = member.view.self().open_slots; open.any())
            return Error{fmt::format("node {} has open slots {}. Finish that migration with redis-cli --cluster fix",
                                     member.name(), client::short_ranges_text(open))};
    }
    if (const client::Slots unassigned = cluster.unassigned_slots(); unassigned.any() && cluster.disagreement().empty())
        return Error{fmt::format("slots {} have no owner", client::short_ranges_text(unassigned))};
    return {};
}

Status wait_until_settled(Cluster& cluster) {
    return cluster.wait_until("the cluster to settle", [&]() -> Result<std::string> {
        KEEL_TRY(std::string running, running_migration(cluster));
        if (running.empty()) {
            KEEL_TRY(check_cluster(cluster));
        }
        return running;
    });
}

Status check_migration_support(Peer& peer) {
    KEEL_TRY(const MigrationJobs jobs, read_migration_jobs(peer));
    if (jobs.is_supported) return {};
    return Error{fmt::format("node {} lacks CLUSTER MIGRATESLOTS. Upgrade it, or move slots with redis-cli --cluster",
                             peer.name())};
}

Status check_free_memory(Peer& peer, double incoming_bytes) {
    KEEL_TRY(const client::InfoFields info, peer.info());
    const Bytes limit_name = info.number("maxmemory") > 0 ? "maxmemory" : "total_system_memory";
    const double limit = info.number(limit_name);
    // Redis, Valkey and version 0.2.0 have only the difference.
    const double used = std::max(info.number("mem_counted_for_evict"),
                                 info.number("used_memory") - info.number("mem_not_counted_for_evict"));
    const double free = limit - used;
    const double needed = incoming_bytes * kMemoryMargin;
    if (limit == 0 || needed == 0 || needed <= free) return {};
    KEEL_TRY(const bool evicts, evicts_for_imports(peer, info));
    if (evicts) return {};
    KEEL_TRY(const client::InfoFields tier, peer.info("tier"));
    const bool has_tier = !tier.text("tier_mode").empty() && tier.text("tier_mode") != "off";
    const double spare = tier.number("tier_spare_bytes");
    // Earlier releases lack the field, but check each batch themselves.
    if (has_tier && (tier.text("tier_spare_bytes").empty() || needed <= std::max(free, 0.0) + spare)) return {};
    return Error{fmt::format("node {} does not have enough memory: it needs {}, and has {} free below its {} of {}{}",
                             peer.name(), bytes_text(needed), bytes_text(free), limit_name, bytes_text(limit),
                             has_tier ? fmt::format(", and {} in its tier", bytes_text(spare)) : "")};
}

Status check_moves(Cluster& cluster, const std::vector<Move>& moves, const Load& load, bool allows_weaker) {
    std::map<std::string, double> incoming_bytes;
    for (const Move& move : moves) {
        KEEL_TRY(const Member* const source, cluster.reachable(move.source));
        if ((move.slots & ~source->slots).any())
            return Error{fmt::format("the plan is stale: node {} no longer owns slots {}", source->name(),
                                     client::short_ranges_text(move.slots & ~source->slots))};
        KEEL_TRY(check_migration_support(*source->peer));
        // A primary that has just restarted may lack keys that its replica has.
        KEEL_TRY(wait_for("the source", cluster.timeout_s(), [source] { return reason_down(*source->peer); }));
        incoming_bytes[move.target] += load.sum(Metric::memory, move.slots);
    }
    for (const auto& [id, bytes] : incoming_bytes) {
        KEEL_TRY(const Member* const target, cluster.reachable(id));
        if (target->is_replica) return Error{fmt::format("the plan is stale: node {} is a replica", target->name())};
        KEEL_TRY(check_migration_support(*target->peer));
        KEEL_TRY(check_free_memory(*target->peer, bytes));
        KEEL_TRY(wait_for("the target", cluster.timeout_s(), [target] { return reason_not_ready(*target->peer); }));
    }
    for (const Move& move : moves) KEEL_TRY(check_protection(cluster, move, allows_weaker));
    return {};
}

}  // namespace keel::cluster_tool
