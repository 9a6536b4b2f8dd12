// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/protection.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "protocol/base/setting_profile.h"
#include "protocol/base/words.h"
#include "tools/cluster_tool/join.h"
#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

namespace {

Result<profile::Profile> read_profile(Peer& peer) {
    KEEL_TRY(const client::InfoFields settings, peer.info("settings"));
    if (auto reported = profile::parse(settings.text("settings_profile"))) return *std::move(reported);
    KEEL_TRY(const client::InfoFields info, peer.info());
    profile::Profile known{{"appendonly", profile::yes_or_no(info.number("aof_enabled") != 0)}};
    if (info.text("consistency_state").empty()) {
        known["consistency-voters"] = profile::count_of(0);
    } else {
        KEEL_TRY(const std::size_t voters, configured_voters(peer));
        if (voters != 0) known["consistency-voters"] = profile::count_of(voters);
    }
    return known;
}

Result<bool> has_online_replica(Peer& primary) {
    constexpr double kMaxLagSeconds = 10;  // the default of min-replicas-max-lag
    KEEL_TRY(const client::InfoFields info, primary.info("replication"));
    return std::ranges::any_of(info.values, [](const auto& field) {
        const client::InfoFields replica{field.second, ",", '='};
        return (field.first.starts_with("slave") || field.first.starts_with("nonvoting_slave")) &&
               replica.text("state") == "online" && replica.number("lag") <= kMaxLagSeconds;
    });
}

bool has_replica_member(const Cluster& cluster, const std::string& id) {
    return std::ranges::any_of(cluster.members(), [&id](const Member& member) { return member.primary == id; });
}

struct Loss {
    const Peer* node;
    profile::Difference difference;
};
using SettingKey = std::pair<std::string, std::string>;  // the setting and its member

// The nodes of a shard that are weaker than a reference, in the order of the shard.
struct Losses {
    std::map<SettingKey, std::vector<Loss>> by_setting;
    std::size_t nodes = 0;

    [[nodiscard]] std::size_t count_strong(const SettingKey& key) const {
        const auto found = by_setting.find(key);
        return nodes - (found == by_setting.end() ? 0 : found->second.size());
    }
};

// A replica that fails meanwhile is skipped.
Result<Losses> find_losses(const profile::Profile& reference, const ShardPeers& shard) {
    Losses losses;
    for (Peer* const node : shard) {
        Result<profile::Profile> reply = read_profile(*node);
        if (!reply && node != shard.front()) continue;
        KEEL_TRY(const profile::Profile settings, std::move(reply));
        ++losses.nodes;
        for (const profile::Difference& difference : profile::compare(reference, settings)) {
            if (difference.is_essential || difference.lowers_protection())
                losses.by_setting[{difference.setting, difference.member}].push_back({node, difference});
        }
    }
    return losses;
}

}  // namespace

ShardPeers shard_peers(const Cluster& cluster, const Member& primary) {
    ShardPeers peers{primary.peer};
    for (const Member& member : cluster.members()) {
        if (member.primary == primary.id && member.is_reachable()) peers.push_back(member.peer);
    }
    return peers;
}

Status check_target_settings(const ShardPeers& source, const ShardPeers& target, bool allows_weaker) {
    KEEL_TRY(const profile::Profile reference, read_profile(*source.front()));
    KEEL_TRY(const Losses in_source, find_losses(reference, source));
    KEEL_TRY(const Losses in_target, find_losses(reference, target));
    const std::string name = target.front()->name();
    std::vector<std::string> texts;
    for (const auto& [setting, losses] : in_target.by_setting) {
        const auto& [node, difference] = losses.front();
        std::string text = difference.describe(source.front()->name(), node->name());
        const bool is_primary = node == target.front();
        if (is_primary && difference.is_essential)
            return Error{fmt::format("node {} cannot import slots: {}. Make the settings equal", name, text)};
        if (is_primary || in_target.count_strong(setting) < in_source.count_strong(setting))
            texts.push_back(std::move(text));
    }
    if (texts.empty() || allows_weaker) return {};
    return Error{fmt::format("node {} would protect the keys less: {}. Correct the settings, or use --allow-weaker",
                             name, joined(texts, "; "))};
}

Status check_protection(const Cluster& cluster, const Move& move, bool allows_weaker) {
    KEEL_TRY(const Member* const source, cluster.reachable(move.source));
    KEEL_TRY(const Member* const target, cluster.reachable(move.target));
    KEEL_TRY(check_target_settings(shard_peers(cluster, *source), shard_peers(cluster, *target), allows_weaker));
    if (allows_weaker || !has_replica_member(cluster, move.target)) return {};
    KEEL_TRY(const bool is_replicated, has_online_replica(*source->peer));
    if (!is_replicated) return {};
    return wait_for("the target's replicas", cluster.timeout_s(), [target]() -> Result<std::string> {
        KEEL_TRY(const bool is_online, has_online_replica(*target->peer));
        if (is_online) return std::string{};
        return fmt::format(
            "{} has no online replica, so its failure would lose the keys. Repair one, or use "
            "--allow-weaker",
            target->name());
    });
}

void warn_of_unreplicated_targets(const Cluster& cluster, const std::vector<Move>& moves) {
    std::set<std::string> targets;
    for (const Move& move : moves) {
        if (has_replica_member(cluster, move.source) && !has_replica_member(cluster, move.target))
            targets.insert(cluster.name_of(move.target));
    }
    for (const std::string& name : targets)
        print_progress(fmt::format("Warning: replicated keys move to {}, which has no replica", name));
}

std::vector<std::string> find_mismatches(const Cluster& cluster, Severity severity) {
    std::map<std::string, profile::Profile> profiles;  // by ID; empty if the node reports none
    std::map<std::string, std::string> references;     // the first primary with each distinct profile
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable()) continue;
        const Result<client::InfoFields> info = member.peer->info("settings");
        const std::string text = info ? info->text("settings_profile") : "";
        profiles[member.id] = profile::parse(text).value_or(profile::Profile{});
        if (!member.is_replica) references.emplace(text, member.id);
    }
    std::vector<std::string> findings;
    std::set<std::pair<std::string, std::string>> compared;
    const auto compare = [&](const std::string& first, const std::string& second) {
        if (!compared.emplace(std::min(first, second), std::max(first, second)).second) return;
        for (const profile::Difference& difference : profile::compare(profiles[first], profiles[second])) {
            if (difference.is_essential == (severity == Severity::problem))
                findings.push_back(difference.describe(cluster.name_of(first), cluster.name_of(second)));
        }
    };
    for (const Member& member : cluster.members()) {
        if (member.is_replica) {
            compare(member.primary, member.id);
        } else {
            for (const auto& [text, id] : references) compare(id, member.id);
        }
    }
    return findings;
}

}  // namespace keel::cluster_tool
