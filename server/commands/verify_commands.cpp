// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/verify_commands.h"

#include <array>
#include <set>
#include <vector>

#include "datatypes/command/help.h"
#include "protocol/base/number.h"
#include "replication/verify/coordinator.h"
#include "server/server.h"

namespace keel {

namespace {

using VerifiedNames = std::vector<const repl::verify::KeyName*>;

// ACLs treat the name of a dictionary as a key. It is listed among the indexes, as "~DATABASE NAME (dictionary)".
bool may_see_name(const Context& cx, const repl::verify::KeyName& key) {
    if (key.db != repl::verify::kLibraryDb) return cx.key_access(key.db).allows(key.name, Use::read);
    Bytes name = key.name;
    if (!name.starts_with(repl::verify::kIndexMark) || !name.ends_with(repl::verify::kDictionarySuffix)) return true;
    name = name.substr(1, name.size() - 1 - repl::verify::kDictionarySuffix.size());
    const std::size_t blank = name.find(' ');
    const auto db = static_cast<int>(parse_integer(name.substr(0, blank)).value_or(0));
    return cx.key_access(db).allows(name.substr(blank + 1), Use::read);
}

VerifiedNames visible_names(const Context& cx, const std::set<repl::verify::KeyName>& names) {
    VerifiedNames visible;
    for (const repl::verify::KeyName& key : names) {
        if (may_see_name(cx, key)) visible.push_back(&key);
    }
    return visible;
}

void reply_key_names(Reply& reply, const VerifiedNames& keys) {
    reply.array(keys.size());
    for (const repl::verify::KeyName* const key : keys) {
        reply.array(2);
        reply.integer(key->db);
        reply.bulk(key->name);
    }
}

void reply_verified_replica(Context& cx, const repl::verify::Coordinator::Target& target) {
    const repl::verify::Comparison& comparison = target.comparison;
    const VerifiedNames visible = visible_names(cx, comparison.keys());
    VerifiedNames keys;
    std::vector<Bytes> libraries;
    std::vector<Bytes> indexes;
    for (const repl::verify::KeyName* const key : visible) {
        if (key->db != repl::verify::kLibraryDb)
            keys.push_back(key);
        else if (key->name.starts_with(repl::verify::kIndexMark))
            indexes.push_back(Bytes{key->name}.substr(1));
        else
            libraries.emplace_back(key->name);
    }
    Reply& reply = cx.reply();
    reply.map(7);
    reply.bulk("address");
    reply.bulk(target.peer.address);
    reply.bulk("status");
    reply.bulk(verdict_name(comparison.verdict()));
    reply.bulk("reason");
    reply.bulk(comparison.reason());
    reply.bulk("keys");
    reply_key_names(reply, keys);
    reply.bulk("libraries");
    reply.array(libraries.size());
    for (const Bytes name : libraries) reply.bulk(name);
    reply.bulk("indexes");
    reply.array(indexes.size());
    for (const Bytes name : indexes) reply.bulk(name);
    reply.bulk("truncated");
    reply.integer(comparison.is_truncated() || visible.size() < comparison.keys().size() ? 1 : 0);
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
    for (const auto& target : check.targets) reply_verified_replica(cx, target);
    reply.bulk("unreadable-keys");
    reply_key_names(reply, visible_names(cx, check.unreadable_keys));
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
