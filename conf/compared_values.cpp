// SPDX-License-Identifier: BSD-3-Clause
#include "conf/compared_values.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <vector>

#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/settings_view.h"
#include "conf/user_limit_lines.h"
#include "protocol/base/setting_profile.h"
#include "protocol/base/words.h"

namespace keel::compared {

namespace {

profile::Value scope_of(EvictionPolicy policy) {
    switch (evictable_keys(policy)) {
        case EvictableKeys::none: return {"noeviction", 2};
        case EvictableKeys::with_ttl: return {"volatile", 1};
        case EvictableKeys::all: break;
    }
    return {"allkeys", 0};
}

// What a namespace provides to its clients. Each is a member of its own, so that a replica that already has one more than
// its primary can be promoted.
std::vector<std::string> guarantees_of(const NamespaceSettings& space) {
    std::vector<std::string> names;
    if (space.is_durable() || space.policy == EvictionPolicy::noeviction) names.emplace_back("noeviction");
    if (space.level >= ConsistencyLevel::quorum) names.emplace_back("quorum");
    if (space.level == ConsistencyLevel::strong) names.emplace_back("strong");
    if (space.survives_flush) names.emplace_back("flush:no");
    if (space.is_ordered) names.emplace_back("ordered");
    if (space.has_feed()) names.push_back("feed:" + profile::escape(space.feed_key));
    if (space.feed_value_bytes != 0) names.push_back(fmt::format("feed-values:{}", space.feed_value_bytes));
    for (const std::string& group : space.feed_groups) names.push_back("feed-group:" + profile::escape(group));
    return names;
}

Value in_site_group(const ComparedNode& node, profile::Setting value) {
    return node.is_in_site_group ? Value{std::move(value)} : std::nullopt;
}

}  // namespace

Value appendonly(const ComparedNode& node) { return profile::yes_or_no(node.settings.aof.enabled); }

Value fsync_policy(const ComparedNode& node) {
    const Aof& aof = node.settings.aof;
    if (!aof.enabled) return std::nullopt;
    if (aof.fsync == Aof::Fsync::always) return profile::Setting{.value = {"always", 2}};
    if (aof.fsync == Aof::Fsync::everysec) return profile::Setting{.value = {"everysec", 1}};
    return profile::Setting{.value = {"no", 0}};
}

Value save_points(const ComparedNode& node) {
    return node.settings.aof.enabled ? std::nullopt : Value{profile::yes_or_no(!node.settings.snapshot.save.empty())};
}

Value encryption(const ComparedNode& node) {
    return profile::yes_or_no(!node.settings.process.encryption_key_file.empty());
}

Value eviction_scope(const ComparedNode& node) {
    return profile::Setting{.value = scope_of(node.settings.memory.policy)};
}

Value hash_shapes(const ComparedNode& node) { return profile::yes_or_no(node.settings.encodings.hash_shapes); }

Value voter_count(const ComparedNode& node) {
    return profile::count_of(static_cast<std::uint64_t>(node.settings.replication.consistency_voters));
}

Value peer_list(const ComparedNode& node) {
    profile::Members members;
    for (const HostAndPort& peer : node.settings.replication.peers) members[profile::escape(peer.text())] = {"yes", 1};
    return members.empty() ? Value{} : profile::with_members(profile::Kind::protective, std::move(members));
}

// EVENTUAL is the same as no line.
Value user_levels(const ComparedNode& node) {
    profile::Members members;
    for (const auto& [user, level] : node.settings.replication.user_levels) {
        if (level == ConsistencyLevel::eventual) continue;
        members[profile::escape(user)] =
            node.has_user(user) ? profile::Value{std::string{level_name(level)}, static_cast<std::uint64_t>(level)}
                                : profile::Value{fmt::format("{}/no-such-user", level_name(level)), 0};
    }
    return profile::with_members(profile::Kind::protective, std::move(members));
}

// No limit protects data, so all have one rank.
Value user_limits(const ComparedNode& node) {
    profile::Members members;
    for (const auto& [user, limit] : node.settings.clients.user_limits) {
        std::string options = user_limit_options(limit);
        std::ranges::replace(options, ' ', '/');
        members[profile::escape(user)] = {std::move(options), 0};
    }
    return profile::with_members(profile::Kind::protective, std::move(members));
}

// Lifetimes, timeouts and limits may differ.
Value stores(const ComparedNode& node) {
    profile::Members members;
    for (const StoreSettings& store : node.settings.stores.all) {
        members[store.name].text =
            fmt::format("{}/{}/{}/db{}", profile::escape(store.prefix), store.mode_name(), store.type_name(), store.db);
    }
    return profile::with_members(profile::Kind::essential, std::move(members));
}

// Limits may differ, and so may the order of eviction. A difference in maxmemory-policy is reported by itself.
Value namespaces(const ComparedNode& node) {
    profile::Members members;
    for (const NamespaceSettings& space : node.settings.namespaces.all) {
        std::string& text = members[space.name].text;
        text = fmt::format("{}/db{}", profile::escape(space.prefix), space.db);
        if (space.policy && *space.policy != EvictionPolicy::noeviction) text += "/" + scope_of(*space.policy).text;
        for (const std::string& name : guarantees_of(space)) members[space.name + "/" + name].text = "yes";
    }
    return profile::with_members(profile::Kind::essential, std::move(members));
}

Value site_name(const ComparedNode& node) {
    const std::string& name = node.settings.sites.name;
    return in_site_group(node, name.empty() ? profile::Setting{} : profile::Setting{.value = {name, 1}});
}

// Addresses may differ.
Value site_peers(const ComparedNode& node) {
    profile::Members members;
    for (const SitePeer& peer : node.settings.sites.peers) {
        if (peer.name != node.settings.sites.name) members[peer.name] = {"yes", 1};
    }
    return in_site_group(node, profile::with_members(profile::Kind::protective, std::move(members)));
}

Value site_password(const ComparedNode& node) {
    return in_site_group(node, profile::yes_or_no(!node.settings.sites.password.empty()));
}

Value site_conditions(const ComparedNode& node) {
    return in_site_group(node, profile::yes_or_no(node.settings.sites.allows_local_conditions));
}

Value site_conditional_prefixes(const ComparedNode& node) {
    profile::Members members;
    for (const std::string& prefix : node.settings.sites.conditional_prefixes)
        members[profile::escape(prefix)] = {"yes", 1};
    return in_site_group(node, profile::with_members(profile::Kind::protective, std::move(members)));
}

std::vector<std::string> names_in(Bytes list) {
    std::vector<std::string> names;
    if (!split_words(lower(list), names)) names.emplace_back(list);
    return names;
}

Status check_allowed_names(const SettingsView& settings) {
    for (const std::string& name : names_in(settings.replication.allowed_mismatches)) {
        if (name == kUsers) continue;
        const Parameter* const parameter = find_parameter(name);
        if (parameter == nullptr || parameter->name() != name || parameter->agreement() == kLocal)
            return Error{fmt::format("`allow-mismatch` names {}, which nodes do not compare", quoted(Bytes{name}))};
    }
    return {};
}

}  // namespace keel::compared
