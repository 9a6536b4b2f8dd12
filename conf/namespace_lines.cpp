// SPDX-License-Identifier: BSD-3-Clause
#include "conf/namespace_lines.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/eviction_policies.h"
#include "conf/key_prefix.h"
#include "conf/parameter.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

Status set_namespace_db(NamespaceSettings& space, Bytes value) {
    const std::int64_t db = parse_integer(value).value_or(-1);
    if (db < 0 || db > std::int64_t{kMaxInt}) return Error{"db must be the number of a database"};
    space.db = static_cast<std::int32_t>(db);
    return {};
}

Status set_namespace_size(std::uint64_t& field, Bytes option, Bytes value) {
    const std::optional<std::uint64_t> bytes = value.empty() ? std::nullopt : parse_memory(value);
    if (!bytes || *bytes > kMaxLong) return Error{fmt::format("{} must be a size, such as 100mb", option)};
    field = *bytes;
    return {};
}

Status set_namespace_policy(NamespaceSettings& space, Bytes value) {
    space.policy = parse_eviction_policy(value);
    if (!space.policy && !equal_nocase(value, "default"))
        return Error{fmt::format("unknown policy {}: expected a value of maxmemory-policy, or default", quoted(value))};
    return {};
}

Status set_namespace_level(NamespaceSettings& space, Bytes value) {
    const std::optional<ConsistencyLevel> level = parse_level(value);
    if (!level) return Error{"consistency must be eventual, quorum or strong"};
    space.level = *level;
    return {};
}

Status set_namespace_option(NamespaceSettings& space, Bytes option, Bytes value) {
    if (equal_nocase(option, "db")) return set_namespace_db(space, value);
    if (equal_nocase(option, "maxmemory")) return set_namespace_size(space.max_bytes, "maxmemory", value);
    if (equal_nocase(option, "policy")) return set_namespace_policy(space, value);
    if (equal_nocase(option, "consistency")) return set_namespace_level(space, value);
    if (equal_nocase(option, "feed-values")) return set_namespace_size(space.feed_value_bytes, "feed-values", value);
    if (equal_nocase(option, "ordered")) {
        space.is_ordered = equal_nocase(value, "yes");
        if (!space.is_ordered && !equal_nocase(value, "no")) return Error{"ordered must be yes or no"};
    } else if (equal_nocase(option, "flush")) {
        space.survives_flush = equal_nocase(value, "no");
        if (!space.survives_flush && !equal_nocase(value, "yes")) return Error{"flush must be yes or no"};
    } else if (equal_nocase(option, "feed")) {
        space.feed_key = value;
    } else if (equal_nocase(option, "feed-group")) {
        if (!value.empty() && std::ranges::count(space.feed_groups, value) == 0) space.feed_groups.emplace_back(value);
    } else {
        return Error{
            fmt::format("unknown option {}: expected db, maxmemory, policy, consistency, flush, ordered, feed, "
                        "feed-group or feed-values",
                        quoted(option))};
    }
    return {};
}

Status check_namespace_options(const NamespaceSettings& space) {
    if (space.is_durable() && space.policy && *space.policy != EvictionPolicy::noeviction) {
        return Error{fmt::format("{} needs policy noeviction, because {} would delete its keys",
                                 space.has_feed() ? "feed" : "consistency", eviction_policy_name(*space.policy))};
    }
    if (!space.has_feed() && (!space.feed_groups.empty() || space.feed_value_bytes != 0))
        return Error{"feed-group and feed-values need a feed"};
    if (space.feed_key.find_first_of("{}") != std::string::npos) return Error{"the feed's key cannot have braces"};
    return {};
}

// Whether a stream of `space` would lie in `other`.
bool has_feed_in(const NamespaceSettings& space, const NamespaceSettings& other) {
    if (!space.has_feed()) return false;
    return space.feed_key == other.feed_key || prefixes_overlap(space.slot_feed_prefix(), other.prefix);
}

}  // namespace

Status set_namespace_options(NamespaceSettings& space, std::span<const std::string> words) {
    if (words.size() % 2 != 0) return Error{fmt::format("the option {} has no value", quoted(Bytes{words.back()}))};
    for (std::size_t i = 0; i < words.size(); i += 2) {
        const bool removes_feed = equal_nocase(words[i], "feed") && words[i + 1].empty();
        if (removes_feed || equal_nocase(words[i], "feed-group")) space.feed_groups.clear();
        if (removes_feed) space.feed_value_bytes = 0;
    }
    for (std::size_t i = 0; i < words.size(); i += 2) KEEL_TRY(set_namespace_option(space, words[i], words[i + 1]));
    return check_namespace_options(space);
}

Result<NamespaceSettings> parse_namespace(std::span<const std::string> words) {
    constexpr Bytes kNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    constexpr std::size_t kMaxNameBytes = 64;
    if (words.size() < 2) return Error{"expected a name, a key prefix, and options with their values"};
    NamespaceSettings space{.name = words[0]};
    if (space.name.empty() || space.name.size() > kMaxNameBytes ||
        space.name.find_first_not_of(kNameCharacters) != std::string::npos)
        return Error{"the name must be 1 to 64 letters, digits, _ or -"};
    if (equal_nocase(space.name, kDefaultNamespace) || equal_nocase(space.name, "remove"))
        return Error{fmt::format("the name '{}' is reserved", space.name)};
    KEEL_TRY(space.prefix, parse_key_prefix(words[1]));
    KEEL_TRY(set_namespace_options(space, words.subspan(2)));
    return space;
}

std::string namespace_line(const NamespaceSettings& space) {
    std::string line = fmt::format("{} {}", space.name, file_word(space.prefix));
    const auto add = [&line](Bytes option, Bytes value) { line += fmt::format(" {} {}", option, file_word(value)); };
    if (space.db != 0) add("db", std::to_string(space.db));
    if (space.max_bytes != 0) add("maxmemory", memory_text(space.max_bytes));
    if (space.policy) add("policy", eviction_policy_name(*space.policy));
    if (space.level != ConsistencyLevel::eventual) add("consistency", level_name(space.level));
    if (space.survives_flush) add("flush", "no");
    if (space.is_ordered) add("ordered", "yes");
    if (space.has_feed()) add("feed", space.feed_key);
    for (const std::string& group : space.feed_groups) add("feed-group", group);
    if (space.feed_value_bytes != 0) add("feed-values", memory_text(space.feed_value_bytes));
    return line;
}

Status add_namespace(std::vector<NamespaceSettings>& all, NamespaceSettings space) {
    for (const NamespaceSettings& other : all) {
        if (other.name == space.name) return Error{fmt::format("there already is a namespace '{}'", space.name)};
        if (other.db != space.db) continue;
        if (prefixes_overlap(space.prefix, other.prefix))
            return Error{fmt::format("the prefix overlaps that of the namespace '{}'", other.name)};
        if (has_feed_in(space, other))
            return Error{fmt::format("the feed's key belongs to the namespace '{}'", other.name)};
        if (has_feed_in(other, space))
            return Error{fmt::format("the prefix covers the feed of the namespace '{}'", other.name)};
    }
    if (all.size() == kMaxNamespaces) return Error{fmt::format("there can be at most {} namespaces", kMaxNamespaces)};
    all.push_back(std::move(space));
    return {};
}

}  // namespace keel
