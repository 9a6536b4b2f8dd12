// SPDX-License-Identifier: BSD-3-Clause
//
// Other releases compare these texts with their own, so the text of a value must never change.
#include "server/compared_settings.h"

#include <fmt/core.h>

#include <string>
#include <vector>

#include "conf/config.h"
#include "conf/settings/aof.h"
#include "conf/settings/memory.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/replication.h"
#include "conf/settings/sites.h"
#include "conf/settings/snapshot.h"
#include "conf/settings/stores.h"
#include "server/acl/users.h"
#include "server/core/settings_comparison.h"

namespace keel {

namespace {

std::optional<profile::Setting> compared_fsync_policy(const Aof& aof) {
    if (!aof.enabled) return std::nullopt;
    if (aof.fsync == Aof::Fsync::always) return profile::Setting{.value = {"always", 2}};
    if (aof.fsync == Aof::Fsync::everysec) return profile::Setting{.value = {"everysec", 1}};
    return profile::Setting{.value = {"no", 0}};
}

// Only which keys can be evicted, not in which order.
profile::Value compared_eviction_scope(EvictionPolicy policy) {
    switch (evictable_keys(policy)) {
        case EvictableKeys::none: return {"noeviction", 2};
        case EvictableKeys::with_ttl: return {"volatile", 1};
        case EvictableKeys::all: break;
    }
    return {"allkeys", 0};
}

// EVENTUAL is the same as no line.
profile::Setting compared_user_levels(const Replication& settings, const acl::Users& users) {
    profile::Members members;
    for (const auto& [user, level] : settings.user_levels) {
        if (level == ConsistencyLevel::eventual) continue;
        members[profile::escape(user)] =
            users.find(user) != nullptr
                ? profile::Value{std::string{level_name(level)}, static_cast<std::uint64_t>(level)}
                : profile::Value{fmt::format("{}/no-such-user", level_name(level)), 0};
    }
    return profile::with_members(profile::Kind::protective, std::move(members));
}

// Lifetimes, timeouts and limits may differ.
profile::Setting compared_stores(const BackingStoreSettings& settings) {
    profile::Members members;
    for (const StoreSettings& store : settings.all) {
        members[store.name].text =
            fmt::format("{}/{}/{}/db{}", profile::escape(store.prefix), store.mode_name(), store.type_name(), store.db);
    }
    return profile::with_members(profile::Kind::essential, std::move(members));
}

// What a namespace provides to its clients. Each is a member of its own, so that a replica that already has one more than
// its primary can be promoted.
std::vector<std::string> compared_guarantees(const NamespaceSettings& space) {
    std::vector<std::string> names;
    if (space.is_durable() || space.policy == EvictionPolicy::noeviction) names.emplace_back("noeviction");
    if (space.level >= ConsistencyLevel::quorum) names.emplace_back("quorum");
    if (space.level == ConsistencyLevel::strong) names.emplace_back("strong");
    if (space.is_ordered) names.emplace_back("ordered");
    if (space.has_feed()) names.push_back("feed:" + profile::escape(space.feed_key));
    if (space.feed_value_bytes != 0) names.push_back(fmt::format("feed-values:{}", space.feed_value_bytes));
    for (const std::string& group : space.feed_groups) names.push_back("feed-group:" + profile::escape(group));
    return names;
}

// Limits may differ, and so may the order of eviction. A difference in maxmemory-policy is reported by itself.
profile::Setting compared_namespaces(const NamespaceList& settings) {
    profile::Members members;
    for (const NamespaceSettings& space : settings.all) {
        std::string& text = members[space.name].text;
        text = fmt::format("{}/db{}", profile::escape(space.prefix), space.db);
        if (space.policy && *space.policy != EvictionPolicy::noeviction)
            text += "/" + compared_eviction_scope(*space.policy).text;
        for (const std::string& name : compared_guarantees(space)) members[space.name + "/" + name].text = "yes";
    }
    return profile::with_members(profile::Kind::essential, std::move(members));
}

profile::Setting compared_site_name(const SiteSettings& settings) {
    return settings.name.empty() ? profile::Setting{} : profile::Setting{.value = {settings.name, 1}};
}

// Addresses may differ.
profile::Setting compared_site_peers(const SiteSettings& settings) {
    profile::Members members;
    for (const SitePeer& peer : settings.peers) {
        if (peer.name != settings.name) members[peer.name] = {"yes", 1};
    }
    return profile::with_members(profile::Kind::protective, std::move(members));
}

}  // namespace

void register_compared_settings(SettingsComparison& comparison, const Config& config, const acl::Users& users) {
    const SettingsView& settings = config.settings();
    comparison.add("appendonly", [&settings] { return profile::yes_or_no(settings.aof.enabled); });
    comparison.add("appendfsync", [&settings] { return compared_fsync_policy(settings.aof); });
    comparison.add("save", [&settings] {
        return settings.aof.enabled ? std::nullopt : std::optional{profile::yes_or_no(!settings.snapshot.save.empty())};
    });
    comparison.add("maxmemory-policy",
                   [&settings] { return profile::Setting{.value = compared_eviction_scope(settings.memory.policy)}; });
    comparison.add("consistency-voters", [&settings] {
        return profile::count_of(static_cast<std::uint64_t>(settings.replication.consistency_voters));
    });
    comparison.add("consistency-user",
                   [&settings, &users] { return compared_user_levels(settings.replication, users); });
    comparison.add("backing-store", [&settings] { return compared_stores(settings.stores); });
    comparison.add("namespace", [&settings] { return compared_namespaces(settings.namespaces); });
}

// None is essential: a new primary that lacks one keeps its changes in the journal until it is corrected.
void register_compared_site_settings(SettingsComparison& comparison, const SiteSettings& settings,
                                     const bool& is_in_group) {
    const auto add = [&](std::string name, profile::Setting (*read)(const SiteSettings&)) {
        comparison.add(std::move(name), [&settings, &is_in_group, read] {
            return is_in_group ? std::optional{read(settings)} : std::nullopt;
        });
    };
    add("site-name", compared_site_name);
    add("site-peer", compared_site_peers);
    add("site-auth", [](const SiteSettings& site) { return profile::yes_or_no(!site.password.empty()); });
    add("site-local-conditions",
        [](const SiteSettings& site) { return profile::yes_or_no(site.allows_local_conditions); });
}

}  // namespace keel
