// SPDX-License-Identifier: BSD-3-Clause
//
// SENTINEL SET, CONFIG and DEBUG. A request changes all that it names, or nothing.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>

#include "conf/config.h"
#include "protocol/base/glob.h"
#include "protocol/base/number.h"
#include "server/sentinel/dependencies.h"
#include "server/sentinel/sentinel_commands.h"
#include "server/sentinel/sentinel_node.h"

namespace keel {

using sentinel::GroupSetup;
using sentinel::Instance;

namespace {

constexpr ErrorText kScriptsDenied{
    "ERR Reconfiguration of scripts path is denied for security reasons. Check the deny-scripts-reconfig configuration "
    "directive in your Sentinel configuration"};

Error bad_value(Bytes option, Bytes value) {
    return Error{fmt::format("ERR Invalid argument '{}' for SENTINEL SET '{}'", value, option)};
}

std::optional<std::int64_t> positive(Bytes text, std::int64_t least = 1) {
    const auto number = parse_integer(text);
    return number && *number >= least && *number <= std::numeric_limits<std::int32_t>::max() ? number : std::nullopt;
}

// One option of SENTINEL SET on a copy of the group's settings.
class SetOption {
  public:
    SetOption(GroupSetup& setup, bool denies_scripts) : setup_(setup), denies_scripts_(denies_scripts) {}

    Status apply(Bytes option, Bytes value) {
        sentinel::GroupSettings& settings = setup_.settings;
        std::int64_t number = 0;
        if (equal_nocase(option, "down-after-milliseconds")) return take(option, value, settings.down_after_ms);
        if (equal_nocase(option, "failover-timeout")) return take(option, value, settings.failover_timeout_ms);
        if (equal_nocase(option, "master-reboot-down-after-period") ||
            equal_nocase(option, "primary-reboot-down-after-period"))
            return take(option, value, settings.reboot_down_after_ms, 0);
        if (equal_nocase(option, "parallel-syncs")) {
            KEEL_TRY(take(option, value, number));
            settings.parallel_syncs = static_cast<std::size_t>(number);
        } else if (equal_nocase(option, "quorum")) {
            KEEL_TRY(take(option, value, number));
            settings.quorum = static_cast<std::size_t>(number);
        } else if (equal_nocase(option, "replica-order")) {
            if (!equal_nocase(value, "newest") && !equal_nocase(value, "priority")) return bad_value(option, value);
            settings.priority_first = equal_nocase(value, "priority");
        } else if (equal_nocase(option, "notification-script")) {
            return script(value, "Notification script", setup_.notification_script);
        } else if (equal_nocase(option, "client-reconfig-script")) {
            return script(value, "Client reconfiguration script", setup_.reconfig_script);
        } else if (equal_nocase(option, "auth-pass")) {
            setup_.password = value;
        } else if (equal_nocase(option, "auth-user")) {
            setup_.user = value;
            settings.has_user = !value.empty();
        } else {
            return Error{fmt::format("ERR Unknown option or number of arguments for SENTINEL SET '{}'", option)};
        }
        return {};
    }

  private:
    Status take(Bytes option, Bytes value, std::int64_t& field, std::int64_t least = 1) {
        const auto number = positive(value, least);
        if (!number) return bad_value(option, value);
        field = *number;
        return {};
    }
    Status script(Bytes value, Bytes what, std::string& field) const {
        if (denies_scripts_) return kScriptsDenied;
        const std::string path{value};
        if (!path.empty() && ::access(path.c_str(), X_OK) != 0)
            return Error{fmt::format("ERR {} seems non existing or non executable", what)};
        field = path;
        return {};
    }

    GroupSetup& setup_;
    const bool denies_scripts_;
};

Status rename(GroupSetup& setup, Bytes from, Bytes to) {
    if (from.empty() || to.empty()) return bad_value("rename-command", from.empty() ? from : to);
    setup.renamed.erase(upper(from));
    if (!equal_nocase(from, to)) setup.renamed.emplace(upper(from), to);
    return {};
}

}  // namespace

// SENTINEL SET primary-name option value [option value ...]
Status SentinelCommands::set(Context& cx) {
    KEEL_TRY(sentinel::Group* const found, group(cx));
    GroupSetup* const setup = node().setup().find(found->name());
    GroupSetup changed = *setup;
    SetOption option{changed, node().setup().denies_scripts};
    std::vector<std::string> events;
    while (cx.args.more()) {
        const Bytes name = cx.args.next<Bytes>();
        if (equal_nocase(name, "rename-command") && cx.args.left() >= 2) {
            const Bytes from = cx.args.next<Bytes>();
            const Bytes to = cx.args.next<Bytes>();
            KEEL_TRY(rename(changed, from, to));
            events.push_back(fmt::format("{} {} {}", name, from, to));
            continue;
        }
        if (!cx.args.more())
            return Error{fmt::format("ERR Unknown option or number of arguments for SENTINEL SET '{}'", name)};
        const Bytes value = cx.args.next<Bytes>();
        KEEL_TRY(option.apply(name, value));
        events.push_back(fmt::format("{} {}", name, equal_nocase(name, "auth-pass") ? Bytes{"******"} : value));
    }
    const bool has_new_login = changed.user != setup->user || changed.password != setup->password;
    *setup = std::move(changed);
    node().apply(*setup);
    if (has_new_login) found->reconnect(Instance::Kind::primary);
    const repl::Address at = node().shown(found->primary().address);
    for (const std::string& event : events)
        node().emit_event(sentinel::Host::Level::warning, found->name(), "+set",
                          fmt::format("master {} {} {} {}", found->name(), at.host, at.port, event));
    answer_saved(cx);
    return {};
}

// ---- SENTINEL CONFIG

namespace {

constexpr std::array<Bytes, 7> kOptions = {"resolve-hostnames", "announce-hostnames", "announce-ip", "announce-port",
                                           "sentinel-user",     "sentinel-pass",      "loglevel"};

std::string option_text(const SentinelDependencies& deps, const sentinel::Setup& setup, Bytes option) {
    const auto yes_no = [](bool value) { return std::string{value ? "yes" : "no"}; };
    if (option == "resolve-hostnames") return yes_no(setup.resolves_names);
    if (option == "announce-hostnames") return yes_no(setup.announces_names);
    if (option == "announce-ip") return setup.announce_host;
    if (option == "announce-port") return std::to_string(setup.announce_port);
    if (option == "sentinel-user") return setup.user;
    if (option == "sentinel-pass") return setup.password;
    const Bytes names[] = {"loglevel"};
    return deps.config.get(names).front().second;
}

bool is_good(Bytes option, const std::string& value) {
    if (option.ends_with("-hostnames")) return equal_nocase(value, "yes") || equal_nocase(value, "no");
    if (option == "announce-ip") return value.empty() || sentinel::is_host(value);
    if (option == "announce-port") {
        const auto port = parse_integer(value);
        return port && *port >= 0 && *port <= 65535;
    }
    if (option != "loglevel") return true;
    constexpr std::array<Bytes, 5> kLevels = {"debug", "verbose", "notice", "warning", "nothing"};
    return std::any_of(kLevels.begin(), kLevels.end(), [&value](Bytes level) { return equal_nocase(level, value); });
}

void set_option(const SentinelDependencies& deps, sentinel::Setup& setup, Bytes option, const std::string& value) {
    if (option == "resolve-hostnames") setup.resolves_names = equal_nocase(value, "yes");
    if (option == "announce-hostnames") setup.announces_names = equal_nocase(value, "yes");
    if (option == "announce-ip") setup.announce_host = value;
    if (option == "announce-port") setup.announce_port = static_cast<std::int32_t>(*parse_integer(value));
    if (option == "sentinel-user") setup.user = value;
    if (option == "sentinel-pass") setup.password = value;
    if (option != "loglevel") return;
    const std::pair<Bytes, Bytes> pair[] = {{option, value}};
    static_cast<void>(deps.config.set(pair, {}));  // is_good() said so
}

}  // namespace

// SENTINEL CONFIG GET parameter [parameter ...], SENTINEL CONFIG SET parameter value [parameter value ...]
Status SentinelCommands::config(Context& cx) {
    if (cx.args.accept("GET")) return config_get(cx), Status{};
    if (cx.args.left() >= 3 && cx.args.accept("SET")) return config_set(cx);
    return Error{
        "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / SET <param> <value> [<param> <value> ...] are "
        "supported."};
}

void SentinelCommands::config_get(Context& cx) {
    const auto patterns = cx.args.rest();
    auto map = cx.reply().deferred_map();
    std::size_t count = 0;
    for (const Bytes option : kOptions) {
        const bool wanted = std::any_of(patterns.begin(), patterns.end(),
                                        [option](Bytes pattern) { return glob_match(pattern, option, true); });
        if (!wanted) continue;
        cx.reply().bulk(option);
        cx.reply().bulk(option_text(deps_, node().setup(), option));
        ++count;
    }
    map.end(count);
}

Status SentinelCommands::config_set(Context& cx) {
    std::vector<std::pair<std::string, std::string>> pairs;
    while (cx.args.more()) {
        const Bytes said = cx.args.next<Bytes>();
        const std::string option = lower(said);
        if (std::find(kOptions.begin(), kOptions.end(), option) == kOptions.end())
            return Error{fmt::format("ERR Invalid argument '{}' to SENTINEL CONFIG SET", said)};
        if (std::any_of(pairs.begin(), pairs.end(), [&option](const auto& pair) { return pair.first == option; }))
            return Error{fmt::format("ERR Duplicate argument '{}' to SENTINEL CONFIG SET", said)};
        if (!cx.args.more()) return Error{fmt::format("ERR Missing argument '{}' value", said)};
        const std::string value{cx.args.next<Bytes>()};
        if (!is_good(option, value))
            return Error{fmt::format("ERR Invalid value '{}' to SENTINEL CONFIG SET '{}'", value, said)};
        pairs.emplace_back(option, value);
    }
    bool has_new_login = false;
    for (const auto& [option, value] : pairs) {
        set_option(deps_, node().setup(), option, value);
        has_new_login = has_new_login || option == "sentinel-user" || option == "sentinel-pass";
    }
    if (has_new_login) {
        for (const auto& [name, group] : node().rules().groups()) group->reconnect(Instance::Kind::sentinel);
    }
    answer_saved(cx);
    return {};
}

// ---- SENTINEL DEBUG

namespace {

struct TimeOption {
    Bytes name;
    std::int64_t sentinel::Times::*field;
};

constexpr TimeOption kTimes[] = {
    {"INFO-PERIOD", &sentinel::Times::info_ms},
    {"PING-PERIOD", &sentinel::Times::ping_ms},
    {"ASK-PERIOD", &sentinel::Times::ask_ms},
    {"PUBLISH-PERIOD", &sentinel::Times::publish_ms},
    {"DEFAULT-DOWN-AFTER", &sentinel::Times::default_down_after_ms},
    {"DEFAULT-FAILOVER-TIMEOUT", &sentinel::Times::default_failover_timeout_ms},
    {"TILT-TRIGGER", &sentinel::Times::tilt_trigger_ms},
    {"TILT-PERIOD", &sentinel::Times::tilt_ms},
    {"SLAVE-RECONF-TIMEOUT", &sentinel::Times::reconf_timeout_ms},
    {"MIN-LINK-RECONNECT-PERIOD", &sentinel::Times::min_link_reconnect_ms},
    {"ELECTION-TIMEOUT", &sentinel::Times::election_ms},
    {"SCRIPT-MAX-RUNTIME", &sentinel::Times::script_max_runtime_ms},
    {"SCRIPT-RETRY-DELAY", &sentinel::Times::script_retry_delay_ms},
};

}  // namespace

// SENTINEL DEBUG [parameter milliseconds ...]
Status SentinelCommands::debug(Context& cx) {
    sentinel::Times& times = node().rules().times();
    if (!cx.args.more()) {
        cx.reply().map(std::size(kTimes));
        for (const TimeOption& option : kTimes) {
            cx.reply().bulk(option.name);
            cx.reply().bulk(times.*option.field);
        }
        return {};
    }
    sentinel::Times changed = times;
    while (cx.args.more()) {
        const Bytes name = cx.args.next<Bytes>();
        const auto* const option = std::find_if(std::begin(kTimes), std::end(kTimes),
                                                [name](const TimeOption& one) { return equal_nocase(one.name, name); });
        if (option == std::end(kTimes) || !cx.args.more())
            return Error{fmt::format("ERR Unknown option or number of arguments for SENTINEL DEBUG '{}'", name)};
        const Bytes value = cx.args.next<Bytes>();
        const auto number = positive(value);
        if (!number) return Error{fmt::format("ERR Invalid argument '{}' for SENTINEL DEBUG '{}'", value, name)};
        changed.*option->field = *number;
    }
    times = changed;
    cx.reply().ok();
    return {};
}

}  // namespace keel
