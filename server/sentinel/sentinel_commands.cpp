// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/sentinel_commands.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/command/help.h"
#include "protocol/base/glob.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "sentinel/hello.h"
#include "server/sentinel/dependencies.h"
#include "server/sentinel/sentinel_node.h"
#include "server/sentinel/sentinel_replies.h"

namespace keel {

using sentinel::Instance;

namespace {

constexpr ErrorText kNoSuchGroup{"ERR No such master with that name"};
constexpr ErrorText kNotSaved{"ERR Failed to save config file. Check server logs."};
constexpr ErrorText kOnlyHello{"ERR Only HELLO messages are accepted by Sentinel instances."};
constexpr ErrorText kInProgress{"INPROG Failover already in progress"};
constexpr ErrorText kNoGoodReplica{"NOGOODSLAVE No suitable replica to promote"};

std::optional<std::int32_t> port_in(Bytes word) {
    const auto port = parse_integer(word);
    if (!port || *port <= 0 || *port > 65535) return std::nullopt;
    return static_cast<std::int32_t>(*port);
}

}  // namespace

SentinelNode& SentinelCommands::node() const { return *deps_.sentinel; }

Result<sentinel::Group*> SentinelCommands::group(Context& cx) const {
    sentinel::Group* const found = node().rules().find(std::string{cx.args.next<Bytes>()});
    if (found == nullptr) return Error{kNoSuchGroup};
    return found;
}

void SentinelCommands::answer_saved(Context& cx) {
    node().save();
    node().answer_when_saved(cx, [](Reply& out, const Status& saved) {
        if (saved)
            out.ok();
        else
            out.error(kNotSaved);
    });
}

// PUBLISH __sentinel__:hello message: a hello sent directly by another Sentinel.
Status SentinelCommands::publish(Context& cx) {
    if (cx.args.next<Bytes>() != sentinel::kHelloChannel) return kOnlyHello;
    node().rules().on_hello(cx.args.next<Bytes>());
    cx.reply().integer(1);
    return {};
}

// ROLE
Status SentinelCommands::role(Context& cx) {
    const auto& groups = node().rules().groups();
    cx.reply().array(2);
    cx.reply().bulk("sentinel");
    cx.reply().array(groups.size());
    for (const auto& [name, group] : groups) cx.reply().bulk(name);
    return {};
}

// ---- Queries

// SENTINEL PRIMARIES
Status SentinelCommands::primaries(Context& cx) {
    const auto& groups = node().rules().groups();
    cx.reply().array(groups.size());
    for (const auto& [name, group] : groups)
        describe(cx.reply(), node(), *group, group->primary(), deps_.clock.steady_us());
    return {};
}

// SENTINEL PRIMARY primary-name
Status SentinelCommands::primary(Context& cx) {
    KEEL_TRY(const sentinel::Group* const found, group(cx));
    describe(cx.reply(), node(), *found, found->primary(), deps_.clock.steady_us());
    return {};
}

// SENTINEL REPLICAS primary-name
Status SentinelCommands::replicas(Context& cx) {
    KEEL_TRY(const sentinel::Group* const found, group(cx));
    auto array = cx.reply().deferred_array();
    std::size_t count = 0;
    for (const auto& replica : found->replicas()) {
        if (!replica->report.announced) continue;
        describe(cx.reply(), node(), *found, *replica, deps_.clock.steady_us());
        ++count;
    }
    array.end(count);
    return {};
}

// SENTINEL SENTINELS primary-name
Status SentinelCommands::sentinels(Context& cx) {
    KEEL_TRY(const sentinel::Group* const found, group(cx));
    cx.reply().array(found->sentinels().size());
    for (const auto& other : found->sentinels()) describe(cx.reply(), node(), *found, *other, deps_.clock.steady_us());
    return {};
}

// SENTINEL GET-PRIMARY-ADDR-BY-NAME primary-name
Status SentinelCommands::address(Context& cx) {
    const sentinel::Group* const found = node().rules().find(std::string{cx.args.next<Bytes>()});
    if (found == nullptr) {
        cx.reply().null_array();
        return {};
    }
    const repl::Address at = node().shown(found->current());
    cx.reply().array(2);
    cx.reply().bulk(at.host);
    cx.reply().bulk(integer_text(at.port));
    return {};
}

// SENTINEL IS-PRIMARY-DOWN-BY-ADDR ip port current-epoch runid
Status SentinelCommands::is_down(Context& cx) {
    const std::string host{cx.args.next<Bytes>()};
    const auto port = cx.args.next<std::int64_t>();
    const auto epoch = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    const std::string candidate{cx.args.next<Bytes>()};
    const bool asks_for_vote = candidate != "*";
    const repl::Address at{host, static_cast<std::int32_t>(std::clamp<std::int64_t>(port, 0, 65535))};
    const auto result = node().rules().handle_is_primary_down(
        at, static_cast<std::uint64_t>(std::max<std::int64_t>(epoch, 0)), candidate);
    const auto write = [result](Reply& out, const Status&) {
        out.array(3);
        out.integer(result.is_down ? 1 : 0);
        out.bulk(result.vote.leader.empty() ? "*" : result.vote.leader);
        out.integer(static_cast<std::int64_t>(result.vote.epoch));
    };
    if (asks_for_vote)
        node().answer_when_saved(cx, write);
    else
        write(cx.reply(), {});
    return {};
}

// SENTINEL CKQUORUM primary-name
Status SentinelCommands::check_quorum(Context& cx) {
    KEEL_TRY(const sentinel::Group* const found, group(cx));
    const std::size_t usable = found->usable_sentinels();
    const bool no_quorum = usable < found->settings().quorum;
    const bool no_majority = usable < found->majority();
    if (!no_quorum && !no_majority) {
        cx.reply().simple(
            fmt::format("OK {} usable Sentinels. Quorum and failover authorization can be reached", usable));
        return {};
    }
    std::string text = fmt::format("NOQUORUM {} usable Sentinels. ", usable);
    if (no_quorum) text += "Not enough available Sentinels to reach the specified quorum for this master";
    if (no_quorum && no_majority) text += ". ";
    if (no_majority) text += "Not enough available Sentinels to reach the majority and authorize a failover";
    return Error{text};
}

// SENTINEL INFO-CACHE primary-name [primary-name ...]
Status SentinelCommands::info_cache(Context& cx) {
    std::vector<const sentinel::Group*> groups;
    for (const Bytes name : cx.args.rest()) {
        const sentinel::Group* const found = node().rules().find(std::string{name});
        if (found != nullptr && std::find(groups.begin(), groups.end(), found) == groups.end()) groups.push_back(found);
    }
    const std::int64_t now_us = deps_.clock.steady_us();
    const auto write = [&](const Instance& server) {
        cx.reply().array(2);
        cx.reply().integer(server.info_us == 0 ? 0 : (now_us - server.info_us) / 1000);
        if (server.info_us == 0)
            cx.reply().null();
        else
            cx.reply().bulk(server.info);
    };
    cx.reply().array(2 * groups.size());
    for (const sentinel::Group* const one : groups) {
        cx.reply().bulk(one->name());
        cx.reply().array(1 + one->replicas().size());
        write(one->primary());
        for (const auto& replica : one->replicas()) write(*replica);
    }
    return {};
}

// SENTINEL MYID
Status SentinelCommands::my_id(Context& cx) {
    cx.reply().bulk(node().rules().id());
    return {};
}

// SENTINEL PENDING-SCRIPTS
Status SentinelCommands::pending_scripts(Context& cx) {
    const std::int64_t now_us = deps_.clock.steady_us();
    Reply& out = cx.reply();
    out.array(node().scripts().jobs().size());
    for (const EventScripts::Job& job : node().scripts().jobs()) {
        const bool runs = job.child != 0;
        const std::int64_t time_us = runs ? now_us - job.since_us : std::max<std::int64_t>(job.since_us - now_us, 0);
        out.map(5);
        out.bulk("argv");
        out.array(job.words.size());
        for (const std::string& word : job.words) out.bulk(word);
        out.bulk("flags");
        out.bulk(runs ? "running" : "scheduled");
        out.bulk("pid");
        out.bulk(static_cast<std::int64_t>(job.child));
        out.bulk(runs ? "run-time" : "run-delay");
        out.bulk(time_us / 1000);
        out.bulk("retry-num");
        out.bulk(static_cast<std::int64_t>(job.tries));
    }
    return {};
}

// ---- Actions

// SENTINEL FAILOVER primary-name [COORDINATED]. The failover is coordinated whenever the primary can hand over.
Status SentinelCommands::fail_over(Context& cx) {
    KEEL_TRY(sentinel::Group* const found, group(cx));
    if (cx.args.more() && !cx.args.accept("COORDINATED")) return errors::kSyntax;
    KEEL_TRY(cx.args.done());
    switch (found->fail_over()) {
        case sentinel::Group::FailoverResult::in_progress: return kInProgress;
        case sentinel::Group::FailoverResult::no_good_replica: return kNoGoodReplica;
        case sentinel::Group::FailoverResult::started: break;
    }
    log_notice("Executing user requested FAILOVER of '{}'", found->name());
    cx.reply().ok();
    return {};
}

// SENTINEL MONITOR name ip port quorum
Status SentinelCommands::monitor(Context& cx) {
    sentinel::GroupSetup setup;
    setup.name = cx.args.next<Bytes>();
    const std::string host{cx.args.next<Bytes>()};
    const Bytes port_word = cx.args.next<Bytes>();
    const auto quorum = parse_integer(cx.args.next<Bytes>());
    if (!quorum) return Error{"ERR Invalid quorum"};
    if (!parse_integer(port_word)) return Error{"ERR Invalid port"};
    if (*quorum <= 0) return Error{"ERR Quorum must be 1 or greater."};
    const bool is_usable = node().setup().resolves_names ? sentinel::is_host(host) : sentinel::is_ip(host);
    if (!is_usable) return Error{"ERR Invalid IP address or hostname specified"};
    const auto port = port_in(port_word);
    if (!port) return Error{"ERR Invalid port number."};
    if (!sentinel::is_group_name(setup.name)) return Error{"ERR Invalid master name."};
    if (node().rules().find(setup.name) != nullptr) return Error{"ERR Duplicate master name."};
    const sentinel::Times& times = node().rules().times();
    setup.primary = {host, *port};
    setup.settings.quorum = static_cast<std::size_t>(*quorum);
    setup.settings.down_after_ms = times.default_down_after_ms;
    setup.settings.failover_timeout_ms = times.default_failover_timeout_ms;
    node().monitor(setup);
    answer_saved(cx);
    return {};
}

// SENTINEL REMOVE primary-name
Status SentinelCommands::remove(Context& cx) {
    KEEL_TRY(const sentinel::Group* const found, group(cx));
    node().remove(std::string{found->name()});
    answer_saved(cx);
    return {};
}

// SENTINEL FORGET primary-name ip port
Status SentinelCommands::forget(Context& cx) {
    KEEL_TRY(sentinel::Group* const found, group(cx));
    const std::string host{cx.args.next<Bytes>()};
    const auto port = port_in(cx.args.next<Bytes>());
    if (!port) return Error{"ERR Invalid port number."};
    if (!found->forget({host, *port})) return Error{"ERR No such replica or Sentinel for that master"};
    answer_saved(cx);
    return {};
}

// SENTINEL RESET pattern
Status SentinelCommands::reset(Context& cx) {
    const Bytes pattern = cx.args.next<Bytes>();
    std::int64_t count = 0;
    for (const auto& [name, group] : node().rules().groups()) {
        if (!glob_match(pattern, name)) continue;
        group->reset();
        ++count;
    }
    cx.reply().integer(count);
    return {};
}

// SENTINEL FLUSHCONFIG
Status SentinelCommands::flush_config(Context& cx) {
    answer_saved(cx);
    return {};
}

// SENTINEL SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]
Status SentinelCommands::simulate_failure(Context& cx) {
    SentinelNode::Crashes crashes;
    while (cx.args.more()) {
        if (cx.args.accept("CRASH-AFTER-ELECTION")) {
            crashes.after_election = true;
        } else if (cx.args.accept("CRASH-AFTER-PROMOTION")) {
            crashes.after_promotion = true;
        } else if (cx.args.accept("HELP")) {
            cx.reply().array(2);
            cx.reply().bulk("crash-after-election");
            cx.reply().bulk("crash-after-promotion");
            return {};
        } else {
            return Error{"ERR Unknown failure simulation specified"};
        }
    }
    if (crashes.after_election || crashes.after_promotion)
        log_warning("Failure simulation: this Sentinel will crash after {}",
                    crashes.after_election ? "being successfully elected as failover leader"
                                           : "promoting the selected replica to master");
    node().crashes = crashes;
    cx.reply().ok();
    return {};
}

// ---- Command definitions

namespace {

constexpr Flag kSentinelFlags = Flag::admin | Flag::sentinel | Flag::only_sentinel;

constexpr CommandSpec sentinel_row(Bytes name, Handler run, Arity arity, Bytes since, Bytes summary, Bytes syntax) {
    return {.name = name,
            .run = run,
            .arity = arity,
            .flags = kSentinelFlags,
            .group = Group::sentinel,
            .since = since,
            .complexity = "O(N) where N is the number of monitored servers",
            .summary = summary,
            .syntax = syntax};
}

using Self = SentinelCommands;

constexpr CommandSpec kSentinelSubcommands[] = {
    sentinel_row("ckquorum", method<&Self::check_quorum>, exactly(3), "2.8.4",
                 "Checks whether the reachable Sentinels form the quorum and the majority that a failover needs.",
                 "primary-name"),
    sentinel_row("config", method<&Self::config>, at_least(4), "6.2.0",
                 "Gets or sets global settings of this Sentinel.",
                 "action=(SET parameter value [parameter value ...]|GET parameter [parameter ...])"),
    sentinel_row("debug", method<&Self::debug>, at_least(2), "7.0.0",
                 "Gets or sets Sentinel's internal intervals and timeouts, in milliseconds.",
                 "[parameter value [parameter value ...]]"),
    sentinel_row("failover", method<&Self::fail_over>, at_least(3), "2.8.4",
                 "Starts a manual failover to the best replica.", "primary-name [COORDINATED]"),
    sentinel_row("flushconfig", method<&Self::flush_config>, exactly(2), "2.8.4", "Writes sentinel.conf to disk.", {}),
    sentinel_row("forget", method<&Self::forget>, exactly(5), "0.1.0",
                 "Removes one replica or Sentinel. It is discovered again if it is still running.",
                 "primary-name ip port:integer"),
    sentinel_row("get-master-addr-by-name", method<&Self::address>, exactly(3), "2.8.4",
                 "Returns the address of a primary.", "primary-name"),
    sentinel_row("get-primary-addr-by-name", method<&Self::address>, exactly(3), "8.0.0",
                 "Returns the address of a primary.", "primary-name"),
    sentinel_row("info-cache", method<&Self::info_cache>, at_least(3), "3.2.0",
                 "Returns the last INFO reply of each monitored server.", "nickname [nickname ...]"),
    sentinel_row("is-master-down-by-addr", method<&Self::is_down>, exactly(6), "2.8.4",
                 "Returns whether a primary is down, and optionally a leader vote. Used between Sentinels.",
                 "ip port:integer current-epoch:integer runid"),
    sentinel_row("is-primary-down-by-addr", method<&Self::is_down>, exactly(6), "8.0.0",
                 "Returns whether a primary is down, and optionally a leader vote. Used between Sentinels.",
                 "ip port:integer current-epoch:integer runid"),
    sentinel_row("master", method<&Self::primary>, exactly(3), "2.8.4", "Returns the state of a monitored primary.",
                 "primary-name"),
    sentinel_row("masters", method<&Self::primaries>, exactly(2), "2.8.4",
                 "Returns the state of all monitored primaries.", {}),
    sentinel_row("monitor", method<&Self::monitor>, exactly(6), "2.8.4", "Starts monitoring a primary.",
                 "name ip port:integer quorum:integer"),
    sentinel_row("myid", method<&Self::my_id>, exactly(2), "6.2.0", "Returns the ID of this Sentinel.", {}),
    sentinel_row("pending-scripts", method<&Self::pending_scripts>, exactly(2), "2.8.4",
                 "Lists the running and queued notification and reconfiguration scripts.", {}),
    sentinel_row("primaries", method<&Self::primaries>, exactly(2), "8.0.0",
                 "Returns the state of all monitored primaries.", {}),
    sentinel_row("primary", method<&Self::primary>, exactly(3), "8.0.0", "Returns the state of a monitored primary.",
                 "primary-name"),
    sentinel_row("remove", method<&Self::remove>, exactly(3), "2.8.4", "Stops monitoring a primary.", "primary-name"),
    sentinel_row("replicas", method<&Self::replicas>, exactly(3), "5.0.0", "Returns the state of a primary's replicas.",
                 "primary-name"),
    sentinel_row("reset", method<&Self::reset>, exactly(3), "2.8.4",
                 "Clears the known replicas and Sentinels of matching primaries, and discovers them again.",
                 "pattern:pattern"),
    sentinel_row("sentinels", method<&Self::sentinels>, exactly(3), "2.8.4",
                 "Returns the state of the other Sentinels that monitor a primary.", "primary-name"),
    sentinel_row("set", method<&Self::set>, at_least(5), "2.8.4", "Changes the settings of a monitored primary.",
                 "primary-name data=(option value) [data=(option value) ...]"),
    sentinel_row("simulate-failure", method<&Self::simulate_failure>, at_least(3), "3.2.0",
                 "Makes this Sentinel exit during a failover, for tests.",
                 "[mode=(CRASH-AFTER-ELECTION|CRASH-AFTER-PROMOTION|HELP) ...]"),
    sentinel_row("slaves", method<&Self::replicas>, exactly(3), "2.8.0",
                 "Returns the state of a primary's replicas. The old name of REPLICAS.", "primary-name"),
    help_row(Group::sentinel, "6.2.0", Flag::loading | Flag::stale | Flag::sentinel | Flag::only_sentinel),
};

constexpr CommandSpec kSentinelRows[] = {
    {.name = "sentinel",
     .arity = at_least(2),
     .flags = kSentinelFlags,
     .group = Group::sentinel,
     .since = "2.8.4",
     .complexity = "Depends on the subcommand.",
     .summary = "Inspects and configures a Sentinel.",
     .subcommands = kSentinelSubcommands},
    {.name = "publish",
     .run = method<&Self::publish>,
     .arity = exactly(3),
     .flags = Flag::pubsub | Flag::loading | Flag::stale | Flag::fast | Flag::may_replicate | Flag::sentinel,
     .group = Group::pubsub,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Receives a hello message from another Sentinel.",
     .syntax = "channel message"},
    {.name = "role",
     .run = method<&Self::role>,
     .arity = exactly(1),
     .flags = Flag::noscript | Flag::loading | Flag::stale | Flag::fast | Flag::sentinel,
     .categories = Category::admin | Category::dangerous,
     .group = Group::server,
     .since = "2.8.12",
     .complexity = "O(N) where N is the number of primaries",
     .summary = "Returns the names of the monitored primaries."},
};

}  // namespace

std::span<const CommandSpec> SentinelCommands::rows() { return kSentinelRows; }

}  // namespace keel
