// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/health.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "tools/cluster_tool/protection.h"
#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

namespace {

Status add_node_problems(const Member& member, std::vector<std::string>& problems) {
    if (!member.is_reachable()) return Error{member.error};
    const auto add = [&](Bytes text) { problems.push_back(fmt::format("node {} {}", member.name(), text)); };
    if (member.is_failed || member.is_suspected) add("answers clients, but is marked as failing on the cluster bus");
    if (const client::Slots& open = member.view.self().open_slots; open.any())
        add(fmt::format("has open slots {}", client::short_ranges_text(open)));
    KEEL_TRY(const client::InfoFields cluster_info, member.peer->cluster_info());
    if (cluster_info.text("cluster_state") != "ok") {
        const std::string reason = cluster_info.text("cluster_state_reason");
        add(reason.empty() ? "has cluster_state:fail" : fmt::format("has cluster_state:fail ({})", reason));
    }
    for (const Bytes name : {"cluster_no_failover_reason", "cluster_config_file_error"}) {
        if (const std::string text = cluster_info.text(name); !text.empty()) add(fmt::format("has {}:{}", name, text));
    }
    KEEL_TRY(const client::InfoFields info, member.peer->info());
    if (info.text("master_link_status") == "down") add("is not in sync with its primary");
    if (const std::string state = info.text("consistency_state");
        member.slots.any() && !state.empty() && state != "ready")
        add("has consistency_state:" + state);
    return {};
}

// A node that cannot be read is reported elsewhere.
void add_definition_problems(const Cluster& cluster, std::vector<std::string>& problems) {
    const auto reference = std::ranges::find_if(
        cluster.members(), [](const Member& member) { return member.is_reachable() && member.slots.any(); });
    if (reference == cluster.members().end()) return;
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable() || member.is_replica || member.id == reference->id) continue;
        const Result<std::string> difference = compare_search_definitions(*reference->peer, *member.peer);
        if (difference && !difference->empty()) problems.push_back(*difference);
    }
}

}  // namespace

Result<std::string> compare_search_definitions(Peer& reference, Peer& other) {
    constexpr Bytes kDigest = "search_definitions_digest";
    constexpr Bytes kIndexes = "search_number_of_indexes";
    KEEL_TRY(const client::InfoFields expected, reference.info("search"));
    KEEL_TRY(const client::InfoFields found, other.info("search"));
    // Other servers and older releases have no digest.
    const bool has_digests = !expected.text(kDigest).empty() && !found.text(kDigest).empty();
    if (has_digests ? expected.text(kDigest) == found.text(kDigest)
                    : expected.number(kIndexes) == found.number(kIndexes))
        return std::string{};
    return fmt::format("node {} has other search definitions than {} (indexes: {} and {}){}", other.name(),
                       reference.name(), found.number(kIndexes), expected.number(kIndexes),
                       found.number("search_definition_failing_peers") > 0 ? "; its log has the cause" : "");
}

std::vector<std::string> find_problems(const Cluster& cluster) {
    std::vector<std::string> problems;
    if (const client::Slots unassigned = cluster.unassigned_slots(); unassigned.any())
        problems.push_back(fmt::format("slots {} have no owner", client::short_ranges_text(unassigned)));
    if (std::string disagreement = cluster.disagreement(); !disagreement.empty())
        problems.push_back(std::move(disagreement));
    for (const Member& member : cluster.members()) {
        if (const Status read = add_node_problems(member, problems); !read) problems.emplace_back(read.error().text());
    }
    add_definition_problems(cluster, problems);
    for (std::string& mismatch : find_mismatches(cluster, Severity::problem)) problems.push_back(std::move(mismatch));
    return problems;
}

std::vector<std::string> find_unowned_keys(const Cluster& cluster) {
    std::vector<std::string> findings;
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable()) continue;
        const Result<client::InfoFields> info = member.peer->cluster_info();
        const auto keys = static_cast<std::size_t>(info ? info->number("cluster_keys_in_unowned_slots") : 0);
        if (keys > 0)
            findings.push_back(
                fmt::format("node {} has {} in slots of other shards", member.name(), counted(keys, "key")));
    }
    return findings;
}

std::vector<std::string> find_warnings(const Cluster& cluster) {
    std::set<std::string> hosts;
    std::map<std::string, std::size_t> primaries_by_host;
    std::map<std::string, std::set<std::string>> replica_hosts;  // by the ID of the primary
    std::size_t primaries = 0;
    for (const Member& member : cluster.members()) {
        if (member.is_reachable()) hosts.insert(member.address.host);
        if (member.is_replica && member.is_reachable()) replica_hosts[member.primary].insert(member.address.host);
        if (member.slots.none()) continue;
        ++primaries;
        ++primaries_by_host[member.address.host];
    }
    std::vector<std::string> warnings;
    if (primaries < 3)
        warnings.emplace_back("fewer than three primaries have slots, so a failed one is not replaced without voters");
    // A cluster on one host is a test, and one without any replica is a choice.
    for (const auto& [host, count] : primaries_by_host) {
        if (hosts.size() > 1 && primaries >= 3 && 2 * count >= primaries)
            warnings.push_back(fmt::format("host {} has {} of {} primaries: without it, no failover has a majority",
                                           host, count, primaries));
    }
    for (const Member& member : cluster.members()) {
        if (member.slots.none() || replica_hosts.empty()) continue;
        const auto found = replica_hosts.find(member.id);
        if (found == replica_hosts.end())
            warnings.push_back(fmt::format("primary {} has no replica", member.name()));
        else if (hosts.size() > 1 && found->second == std::set{member.address.host})
            warnings.push_back(fmt::format("primary {} and all its replicas are on one host", member.name()));
    }
    for (std::string& mismatch : find_mismatches(cluster, Severity::warning)) warnings.push_back(std::move(mismatch));
    return warnings;
}

}  // namespace keel::cluster_tool
