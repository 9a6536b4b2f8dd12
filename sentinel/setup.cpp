// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/setup.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <optional>

#include "conf/file_text.h"
#include "conf/parameter.h"
#include "protocol/base/number.h"
#include "replication/history.h"

namespace keel::sentinel {

namespace {

constexpr Bytes kHistory = "# keel history ";
constexpr Bytes kFollowers = "# keel followers ";  // written by earlier releases, and dropped

constexpr ErrorText kNoGroup{"No such master with specified name."};
constexpr ErrorText kBadTime{"negative or zero time parameter."};
constexpr ErrorText kBadPort{"Invalid port number."};
constexpr ErrorText kBadName{
    "A master's name must have at most 200 characters and no spaces, commas, quotes or control characters."};
constexpr ErrorText kUnknown{"Unrecognized sentinel configuration statement."};

bool is_plain(Bytes text, std::size_t most, Bytes others) {
    return !text.empty() && text.size() <= most && std::all_of(text.begin(), text.end(), [others](char c) {
        return c > ' ' && c != '\x7f' && others.find(c) == Bytes::npos;
    });
}

std::optional<std::int64_t> number_of(Bytes text, std::int64_t least, std::int64_t most) {
    const auto number = parse_integer(text);
    return number && *number >= least && *number <= most ? number : std::nullopt;
}

constexpr std::int64_t kMaxMs = std::numeric_limits<std::int32_t>::max();

std::optional<repl::Address> address_of(const std::string& host, const std::string& port) {
    const auto number = number_of(port, 1, 65535);
    if (!number || !is_host(host)) return std::nullopt;
    return repl::Address{host, static_cast<std::int32_t>(*number)};
}

std::uint64_t epoch_of(Bytes text) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(parse_integer(text).value_or(0), 0));
}

bool is_executable(const std::string& path) { return ::access(path.c_str(), X_OK) == 0; }

}  // namespace

bool is_ip(const std::string& host) {
    in6_addr any{};
    const std::string bare = host.substr(0, host.find('%'));
    return ::inet_pton(AF_INET, host.c_str(), &any) == 1 || ::inet_pton(AF_INET6, bare.c_str(), &any) == 1;
}

bool is_group_name(Bytes name) { return is_plain(name, 200, ",\"'"); }

GroupSetup* Setup::find(const std::string& name) const {
    const auto found =
        std::find_if(groups.begin(), groups.end(), [&name](const auto& one) { return one->name == name; });
    return found == groups.end() ? nullptr : found->get();
}

GroupSetup& Setup::group(const std::string& name) {
    if (GroupSetup* const found = find(name)) return *found;
    groups.push_back(std::make_unique<GroupSetup>());
    groups.back()->name = name;
    return *groups.back();
}

// ---- Reading

Status Setup::read(std::span<const std::string> words, const std::string& line, const std::string& place,
                   bool is_included) {
    const std::string what = lower(words[0]);
    if (words.size() == 2) return read_own(what, words[1]);
    if (words.size() < 3) return kUnknown;
    if (!is_group_name(words[1])) return kBadName;
    GroupSetup& named = group(words[1]);
    if (named.place.empty() || what == "monitor") {
        named.first_line = what == "auth-pass" ? "sentinel auth-pass " + words[1] + " (redacted)" : line;
        named.place = place;
    }
    return read_group(what, named, words.subspan(2), is_included);
}

Status Setup::read_own(Bytes what, const std::string& value) {
    const auto yes_no = [&](bool& field) -> Status {
        if (!equal_nocase(value, "yes") && !equal_nocase(value, "no"))
            return Error{fmt::format("Please specify yes or no for the {} option.", what)};
        field = equal_nocase(value, "yes");
        said.insert(std::string{what});
        return {};
    };
    if (what == "current-epoch") {
        epoch = std::max(epoch, epoch_of(value));
    } else if (what == "myid") {
        if (!repl::is_id(value)) return Error{"Malformed Sentinel id in myid option."};
        id = value;
    } else if (what == "announce-ip") {
        if (!value.empty() && !is_host(value)) return Error{"Invalid address in announce-ip option."};
        announce_host = value;
    } else if (what == "announce-port") {
        const auto port = number_of(value, 0, 65535);
        if (!port) return kBadPort;
        announce_port = static_cast<std::int32_t>(*port);
    } else if (what == "sentinel-user") {
        user = value;
    } else if (what == "sentinel-pass") {
        password = value;
    } else if (what == "resolve-hostnames") {
        return yes_no(resolves_names);
    } else if (what == "announce-hostnames") {
        return yes_no(announces_names);
    } else if (what == "deny-scripts-reconfig") {
        return yes_no(denies_scripts);
    } else {
        return kUnknown;
    }
    return {};
}

Status Setup::read_group(Bytes what, GroupSetup& group, std::span<const std::string> values, bool is_included) {
    const std::string& value = values[0];
    if (values.size() > 1) return read_known(what, group, values, is_included);
    const auto time = [&](std::int64_t& field, std::int64_t least) -> Status {
        const auto ms = number_of(value, least, kMaxMs);
        if (!ms) return least == 0 ? Status{Error{"negative time parameter."}} : Status{kBadTime};
        field = *ms;
        group.said.insert(std::string{what});
        return {};
    };
    if (what == "down-after-milliseconds") return time(group.settings.down_after_ms, 1);
    if (what == "failover-timeout") return time(group.settings.failover_timeout_ms, 1);
    if (what == "master-reboot-down-after-period" || what == "primary-reboot-down-after-period")
        return time(group.settings.reboot_down_after_ms, 0);
    if (what == "parallel-syncs") {
        const auto count = number_of(value, 0, kMaxMs);
        if (!count) return Error{"Invalid number of parallel syncs."};
        group.settings.parallel_syncs = static_cast<std::size_t>(*count);
        group.said.insert(std::string{what});
    } else if (what == "replica-order") {
        if (value != "newest" && value != "priority") return Error{"replica-order must be 'newest' or 'priority'."};
        group.settings.priority_first = value == "priority";
        group.said.insert(std::string{what});
    } else if (what == "notification-script") {
        if (!is_executable(value)) return Error{"Notification script seems non existing or non executable."};
        group.notification_script = value;
    } else if (what == "client-reconfig-script") {
        if (!is_executable(value)) return Error{"Client reconfiguration script seems non existing or non executable."};
        group.reconfig_script = value;
    } else if (what == "auth-pass") {
        group.password = value;
    } else if (what == "auth-user") {
        group.user = value;
        group.settings.has_user = !value.empty();
    } else if (what == "config-epoch") {
        group.config_epoch = epoch_of(value);
    } else if (what == "leader-epoch") {
        group.leader_epoch = epoch_of(value);
    } else {
        return kUnknown;
    }
    return {};
}

Status Setup::read_monitor(GroupSetup& group, std::span<const std::string> values, bool is_included) {
    const auto quorum = number_of(values[2], 1, kMaxMs);
    if (!quorum) return Error{"Quorum must be 1 or greater."};
    const auto address = address_of(values[0], values[1]);
    if (!address) return is_host(values[0]) ? Status{kBadPort} : Status{Error{"Can't resolve instance hostname."}};
    if (group.is_monitored && group.is_included == is_included) return Error{"Duplicate master name."};
    if (group.is_monitored && is_included) return {};
    group.is_monitored = true;
    group.is_included = is_included;
    group.primary = *address;
    group.settings.quorum = static_cast<std::size_t>(*quorum);
    return {};
}

Status Setup::read_known(Bytes what, GroupSetup& group, std::span<const std::string> values, bool is_included) {
    if (what == "monitor" && values.size() == 3) return read_monitor(group, values, is_included);
    if (what == "rename-command" && values.size() == 2) {
        const auto [renamed, is_new] = group.renamed.emplace(upper(values[0]), values[1]);
        if (!is_new && renamed->second != values[1])
            return Error{"Same command renamed multiple times with rename-command."};
        return {};
    }
    const auto address = address_of(values[0], values[1]);
    const bool is_sentinel = what == "known-sentinel" && (values.size() == 2 || values.size() == 3);
    const bool is_replica = (what == "known-replica" || what == "known-slave") && values.size() == 2;
    if (!is_sentinel && !is_replica) return kUnknown;
    if (!address) return kBadPort;
    if (is_replica) group.replicas.push_back(*address);
    if (is_sentinel && values.size() == 3 && repl::is_id(values[2]))
        group.sentinels.emplace_back(values[2], *address);  // others are too old
    return {};
}

void Setup::read_histories(Bytes text) {
    while (!text.empty()) {
        Bytes line = take_line(text);
        if (!line.starts_with(kHistory)) continue;
        line.remove_prefix(kHistory.size());
        GroupSetup* const group = find(std::string{repl::take_word(line, ' ')});
        while (group != nullptr && !line.empty()) {
            const Bytes word = repl::take_word(line, ' ');
            if (repl::is_id(word)) group->histories.emplace_back(word);
        }
    }
}

Status Setup::finish(Bytes product) const {
    for (const auto& group : groups) {
        std::string why;
        if (!group->is_monitored)
            why = kNoGroup.text;
        else if (!resolves_names && !is_ip(group->primary.host))
            why = "Can't resolve instance hostname. Host names require 'sentinel resolve-hostnames yes'.";
        if (!why.empty())
            return Error{fmt::format("\n*** FATAL CONFIG FILE ERROR ({}) ***\nReading {}\n>>> '{}'\n{}\n", product,
                                     group->place, group->first_line, why)};
    }
    return {};
}

// ---- Writing

namespace {

class Lines {
  public:
    void add(Bytes what, std::initializer_list<std::string> words) {
        std::string line = "sentinel " + std::string{what};
        for (const std::string& word : words) (line += ' ') += file_word(word);
        lines_.push_back(std::move(line));
    }
    std::vector<std::string> take() { return std::move(lines_); }

  private:
    std::vector<std::string> lines_;
};

Bytes yes_or_no(bool value) { return value ? "yes" : "no"; }

void add_settings(Lines& out, const GroupSetup& group) {
    const GroupSettings usual;
    const GroupSettings& now = group.settings;
    const auto add = [&](const char* what, std::int64_t value, std::int64_t usual_value) {
        if (value != usual_value || group.said.contains(what)) out.add(what, {group.name, std::to_string(value)});
    };
    add("down-after-milliseconds", now.down_after_ms, usual.down_after_ms);
    add("failover-timeout", now.failover_timeout_ms, usual.failover_timeout_ms);
    add("parallel-syncs", static_cast<std::int64_t>(now.parallel_syncs),
        static_cast<std::int64_t>(usual.parallel_syncs));
    const bool is_valkeys = group.said.contains("primary-reboot-down-after-period");  // Redis can't read that name
    add(is_valkeys ? "primary-reboot-down-after-period" : "master-reboot-down-after-period", now.reboot_down_after_ms,
        usual.reboot_down_after_ms);
    if (now.priority_first || group.said.contains("replica-order"))
        out.add("replica-order", {group.name, now.priority_first ? "priority" : "newest"});
    const std::pair<const char*, const std::string*> texts[] = {{"notification-script", &group.notification_script},
                                                                {"client-reconfig-script", &group.reconfig_script},
                                                                {"auth-pass", &group.password},
                                                                {"auth-user", &group.user}};
    for (const auto& [what, text] : texts) {
        if (!text->empty()) out.add(what, {group.name, *text});
    }
    for (const auto& [from, to] : group.renamed) out.add("rename-command", {group.name, from, to});
}

}  // namespace

std::vector<std::string> Setup::lines() const {
    Lines out;
    out.add("myid", {id});
    const auto add_choice = [&](const char* what, bool value, bool usual) {
        if (value != usual || said.contains(what)) out.add(what, {std::string{yes_or_no(value)}});
    };
    add_choice("deny-scripts-reconfig", denies_scripts, true);
    add_choice("resolve-hostnames", resolves_names, false);
    add_choice("announce-hostnames", announces_names, false);
    for (const auto& group : groups) {
        const auto add_address = [&](Bytes what, const repl::Address& at, const std::string& more) {
            if (more.empty())
                out.add(what, {group->name, at.host, std::to_string(at.port)});
            else
                out.add(what, {group->name, at.host, std::to_string(at.port), more});
        };
        add_address("monitor", group->primary, std::to_string(group->settings.quorum));
        add_settings(out, *group);
        out.add("config-epoch", {group->name, std::to_string(group->config_epoch)});
        out.add("leader-epoch", {group->name, std::to_string(group->leader_epoch)});
        for (const repl::Address& replica : group->replicas) add_address("known-replica", replica, {});
        for (const auto& [sentinel, at] : group->sentinels) add_address("known-sentinel", at, sentinel);
    }
    out.add("current-epoch", {std::to_string(epoch)});
    if (!announce_host.empty()) out.add("announce-ip", {announce_host});
    if (announce_port != 0) out.add("announce-port", {std::to_string(announce_port)});
    if (!user.empty()) out.add("sentinel-user", {user});
    if (!password.empty()) out.add("sentinel-pass", {password});
    return out.take();
}

std::string Setup::with_histories(Bytes text) const {
    std::string out;
    while (!text.empty()) {
        const Bytes line = repl::take_word(text, '\n');
        if (!line.starts_with(kHistory) && !line.starts_with(kFollowers)) (out += line) += '\n';
    }
    for (const auto& group : groups) {
        if (group->histories.empty()) continue;
        (out += kHistory) += group->name;
        for (const std::string& history : group->histories) (out += ' ') += history;
        out += '\n';
    }
    return out;
}

}  // namespace keel::sentinel
