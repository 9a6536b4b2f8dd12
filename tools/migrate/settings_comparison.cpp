// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/settings_comparison.h"

#include <fmt/core.h>

#include <cstdlib>
#include <ranges>
#include <set>

#include "protocol/base/words.h"
#include "replication/peer_restart.h"
#include "tools/migrate/console.h"

namespace keel::migrate {

namespace {

constexpr Bytes kNoticeableSettings =
    "appendonly appendfsync save maxmemory-policy notify-keyspace-events min-replicas-to-write timeout";

void compare_settings(const SettingValues& source, const SettingValues& target, Bytes target_name,
                      std::vector<std::string>& findings) {
    for (const Bytes name : client::split(kNoticeableSettings, " ")) {
        const auto before = source.find(std::string{name});
        const auto after = target.find(std::string{name});
        if (before == source.end() || after == target.end() || before->second == after->second) continue;
        findings.push_back(
            fmt::format("{} is '{}' on the source, but '{}' on {}", name, before->second, after->second, target_name));
    }
    const auto has_limit = [](const SettingValues& side) {
        return side.contains("maxmemory") && side.at("maxmemory") != "0";
    };
    if (has_limit(source) && !target.empty() && !has_limit(target))
        findings.push_back(fmt::format("the source has a maxmemory, but {} has none", target_name));
}

bool is_password_rule(Bytes rule) { return rule.starts_with('#') || rule == "nopass" || rule == "off" || rule == "on"; }

std::set<Bytes> password_rules(Bytes line) {
    std::set<Bytes> rules;
    for (const Bytes rule : client::split(line, " ")) {
        if (is_password_rule(rule)) rules.insert(rule);
    }
    return rules;
}

// Without the rules that only some versions list.
std::string permission_rules(Bytes line) {
    constexpr Bytes kImplied[] = {"sanitize-payload", "skip-sanitize-payload", "resetchannels", "alldbs"};
    std::vector<Bytes> rules;
    for (Bytes rule : client::split(line, " ") | std::views::drop(2)) {
        if (rule.starts_with('(')) rules.push_back(rule.substr(0, 1));
        rule.remove_prefix(rule.starts_with('(') ? 1 : 0);
        const bool ends_selector = rule.ends_with(')');
        rule.remove_suffix(ends_selector ? 1 : 0);
        if (!is_password_rule(rule) && !std::ranges::contains(kImplied, rule)) rules.push_back(rule);
        if (ends_selector) rules.emplace_back(")");
    }
    // Redis 7.0 lists commands in any order. That is immaterial among rules of one kind.
    const auto is_same_kind = [](Bytes one, Bytes other) { return one.substr(0, 1) == other.substr(0, 1); };
    for (auto&& run : rules | std::views::chunk_by(is_same_kind)) std::ranges::sort(run);
    return joined(rules, " ");
}

void compare_users(const SettingValues& source, const SettingValues& target, Bytes target_name,
                   std::vector<std::string>& findings) {
    if (target.empty()) return;
    for (const auto& [name, line] : source) {
        if (!target.contains(name))
            findings.push_back(fmt::format("{} lacks the ACL user '{}'", target_name, name));
        else if (password_rules(line) != password_rules(target.at(name)))
            findings.push_back(fmt::format("the ACL user '{}' has other passwords on {}", name, target_name));
        else if (permission_rules(line) != permission_rules(target.at(name)))
            findings.push_back(fmt::format("the ACL user '{}' has the rules '{}' on the source, but '{}' on {}", name,
                                           permission_rules(line), permission_rules(target.at(name)), target_name));
    }
}

// Relative to this host's clock. 0 if the server refuses TIME.
Result<std::int64_t> read_clock_offset_ms(Node& node) {
    const std::int64_t sent_ms = unix_ms();
    KEEL_TRY(const ReplyValue time, node.ask({"TIME"}));
    if (time.elements.size() != 2) return std::int64_t{0};
    const std::int64_t server_ms = parse_integer(time.elements[0].text).value_or(0) * 1000 +
                                   parse_integer(time.elements[1].text).value_or(0) / 1000;
    return server_ms - std::clamp(server_ms, sent_ms, std::max(sent_ms, unix_ms()));
}

}  // namespace

Result<SettingValues> read_settings(Node& node, const std::optional<Claim>& claim) {
    KEEL_TRY(const ReplyValue reply, node.ask({"CONFIG", "GET", "*"}));
    SettingValues settings;
    for (std::size_t i = 0; i + 1 < reply.elements.size(); i += 2) {
        std::string& value = settings[reply.elements[i].text] = reply.elements[i + 1].text;
        if (reply.elements[i].text == "min-replicas-to-write") value = without_fence(value);
        if (reply.elements[i].text == "replica-keep-data-time") {
            if (const auto own_s = repl::unmarked_keep_data_time(parse_integer(value).value_or(0)))
                value = std::to_string(*own_s);
        }
        if (reply.elements[i].text == "notify-keyspace-events" && claim && claim->has_enabled_notifications) value = "";
    }
    return settings;
}

Result<SettingValues> read_users(Node& node) {
    KEEL_TRY(const ReplyValue reply, node.ask({"ACL", "LIST"}));
    SettingValues users;
    for (const ReplyValue& line : reply.elements) {
        const std::vector<Bytes> rules = client::split(line.text, " ");
        if (rules.size() > 1) users.emplace(rules[1], line.text);
    }
    return users;
}

Result<std::vector<std::string>> find_lost_settings(Migration& migration) {
    constexpr std::int64_t kMaxClockSkewMs = 1000;
    Node& source = migration.source.first().node;
    KEEL_TRY(const SettingValues settings, read_settings(source, migration.claim));
    KEEL_TRY(const SettingValues users, read_users(source));
    KEEL_TRY(const std::int64_t clock_ms, read_clock_offset_ms(source));
    std::vector<std::string> findings;
    for (Shard& shard : migration.target.shards()) {
        KEEL_TRY(const SettingValues target_settings, read_settings(shard.node, std::nullopt));
        compare_settings(settings, target_settings, shard.node.name(), findings);
        KEEL_TRY(const SettingValues target_users, read_users(shard.node));
        compare_users(users, target_users, shard.node.name(), findings);
        KEEL_TRY(const std::int64_t target_clock_ms, read_clock_offset_ms(shard.node));
        if (const std::int64_t skew_ms = std::abs(target_clock_ms - clock_ms); skew_ms > kMaxClockSkewMs)
            findings.push_back(
                fmt::format("the clock of {} differs from the source's by {} ms, so keys expire at other "
                            "moments",
                            shard.node.name(), skew_ms));
    }
    return findings;
}

Status warn_of_lost_settings(Migration& migration) {
    KEEL_TRY(const std::vector<std::string> findings, find_lost_settings(migration));
    for (const std::string& finding : findings) print_warning(finding);
    return {};
}

}  // namespace keel::migrate
