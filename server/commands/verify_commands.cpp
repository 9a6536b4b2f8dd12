// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/verify_commands.h"

#include <algorithm>
#include <array>

#include "datatypes/command/help.h"
#include "replication/verify/coordinator.h"
#include "server/server.h"

namespace keel {

namespace {

void reply_key_name(Reply& reply, const repl::verify::KeyName& key) {
    reply.array(2);
    reply.integer(key.db);
    reply.bulk(key.name);
}

void reply_verified_replica(Reply& reply, const repl::verify::Coordinator::Target& target) {
    const repl::verify::Comparison& comparison = target.comparison;
    const auto& names = comparison.keys();
    const auto first_key = names.lower_bound({0, ""});  // libraries sort before the keys
    const auto first_index = names.lower_bound({repl::verify::kLibraryDb, {repl::verify::kIndexMark}});
    const auto libraries = static_cast<std::size_t>(std::distance(names.begin(), first_index));
    const auto indexes = static_cast<std::size_t>(std::distance(first_index, first_key));
    reply.map(7);
    reply.bulk("address");
    reply.bulk(target.peer.address);
    reply.bulk("status");
    reply.bulk(verdict_name(comparison.verdict()));
    reply.bulk("reason");
    reply.bulk(comparison.reason());
    reply.bulk("keys");
    reply.array(names.size() - libraries - indexes);
    std::for_each(first_key, names.end(), [&reply](const repl::verify::KeyName& key) { reply_key_name(reply, key); });
    reply.bulk("libraries");
    reply.array(libraries);
    std::for_each(names.begin(), first_index, [&reply](const repl::verify::KeyName& key) { reply.bulk(key.name); });
    reply.bulk("indexes");
    reply.array(indexes);
    for (auto index = first_index; index != first_key; ++index) reply.bulk(Bytes{index->name}.substr(1));
    reply.bulk("truncated");
    reply.integer(comparison.is_truncated() ? 1 : 0);
}

}  // namespace

// VERIFY START [REPAIR]
Status VerifyCommands::start(Context& cx) {
    const bool repairs = cx.args.accept("REPAIR");
    if (cx.args.more()) return errors::kSyntax;
    KEEL_TRY(server_.verification.start(repairs));
    cx.reply().ok();
    return {};
}

// VERIFY STATUS
Status VerifyCommands::status(Context& cx) {
    constexpr std::array<Bytes, 4> kStateNames{"none", "running", "done", "cancelled"};
    const repl::verify::Coordinator& coordinator = server_.verification.coordinator();
    const repl::verify::Coordinator::Check& check = coordinator.check();
    Reply& reply = cx.reply();
    reply.map(7);
    reply.bulk("state");
    reply.bulk(kStateNames[static_cast<std::size_t>(check.state)]);
    reply.bulk("repair");
    reply.integer(check.repairs ? 1 : 0);
    reply.bulk("start-time-ms");
    reply.integer(check.started_ms);
    reply.bulk("duration-ms");
    reply.integer(((coordinator.is_running() ? cx.clock.steady_us() : check.ended_us) - check.started_us) / 1000);
    reply.bulk("scanned-keys");
    reply.integer(static_cast<std::int64_t>(coordinator.scanned_keys()));
    reply.bulk("replicas");
    reply.array(check.targets.size());
    for (const auto& target : check.targets) reply_verified_replica(reply, target);
    reply.bulk("unreadable-keys");
    reply.array(check.unreadable_keys.size());
    for (const auto& key : check.unreadable_keys) reply_key_name(reply, key);
    return {};
}

// VERIFY CANCEL
Status VerifyCommands::cancel(Context& cx) {
    server_.verification.cancel();
    cx.reply().ok();
    return {};
}

std::span<const CommandSpec> VerifyCommands::rows() {
    static constexpr Flag kFlags = Flag::admin | Flag::noscript | Flag::stale;
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "start",
         .run = method<&VerifyCommands::start>,
         .arity = at_least(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) in the background, where N is the size of the data",
         .summary = "Starts comparing the replicas with this primary. REPAIR overwrites their differing keys.",
         .syntax = "[REPAIR]"},
        {.name = "status",
         .run = method<&VerifyCommands::status>,
         .arity = exactly(2),
         .flags = kFlags | Flag::loading,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of listed keys",
         .summary = "Returns the progress of the running check, or the result of the last one."},
        {.name = "cancel",
         .run = method<&VerifyCommands::cancel>,
         .arity = exactly(2),
         .flags = kFlags | Flag::loading,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(1)",
         .summary = "Stops the running check, if there is one."},
        help_row(Group::server, "0.1.0"),
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "verify",
         .arity = at_least(2),
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "Depends on subcommand.",
         .summary = "A container for commands that compare replicas with their primary.",
         .subcommands = kSubcommands},
    };
    return kRows;
}

}  // namespace keel
