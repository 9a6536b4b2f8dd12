// SPDX-License-Identifier: BSD-3-Clause
#include "server/fanout/shard_link_commands.h"

#include "datatypes/command/help.h"
#include "server/fanout/fanout_service.h"
#include "server/session/session.h"

namespace keel {

template <Status (ShardSessions::*kHandler)(Context&)>
Status ShardLinkCommands::run(Context& cx) {
    if (service_ != nullptr) return (service_->sessions().*kHandler)(cx);
    return session_of(cx).authenticated ? errors::kClusterDisabled : errors::kNoAuth;
}

// BEGIN, TRACE and END bypass the ACL, because a link has no permissions of its own. They work only after OPEN.
std::span<const CommandSpec> ShardLinkCommands::rows() {
    constexpr Flag kAlways = Flag::noscript | Flag::no_multi | Flag::loading | Flag::stale | Flag::allow_busy;
    constexpr Flag kFraming = kAlways | Flag::no_auth | Flag::skip_monitor | Flag::skip_slowlog;
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "open",
         .run = method<&ShardLinkCommands::run<&ShardSessions::open>>,
         .arity = exactly(4),
         .flags = kAlways | Flag::admin | Flag::all_dbs,
         .group = Group::cluster,
         .since = "0.2.0",
         .complexity = "O(1)",
         .summary = "Turns the connection into a link for the requests of another node.",
         .syntax = "version node-id",
         .internal = true},
        {.name = "begin",
         .run = method<&ShardLinkCommands::run<&ShardSessions::begin>>,
         .arity = exactly(7),
         .flags = kFraming,
         .group = Group::cluster,
         .since = "0.2.0",
         .complexity = "O(N) where N is the size of the arguments",
         .summary = "Sets the user and the slots of the next command on a link.",
         .syntax = "user database:integer protocol:integer assignment payload",
         .internal = true},
        {.name = "trace",
         .run = method<&ShardLinkCommands::run<&ShardSessions::trace>>,
         .arity = exactly(3),
         .flags = kFraming,
         .group = Group::cluster,
         .since = "0.2.0",
         .complexity = "O(1)",
         .summary = "Sets the parent span of the next command on a link.",
         .syntax = "traceparent",
         .internal = true},
        {.name = "end",
         .run = method<&ShardLinkCommands::run<&ShardSessions::end>>,
         .arity = exactly(2),
         .flags = kFraming,
         .group = Group::cluster,
         .since = "0.2.0",
         .complexity = "O(N) where N is the number of keys in migrating slots",
         .summary = "Returns the slots that the last command on a link has covered.",
         .internal = true},
        help_row(Group::cluster, "0.2.0"),
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "shardlink",
         .arity = at_least(2),
         .group = Group::cluster,
         .since = "0.2.0",
         .complexity = "Depends on the subcommand.",
         .summary = "Carries requests between the nodes of a cluster.",
         .subcommands = kSubcommands,
         .internal = true},
    };
    return kRows;
}

}  // namespace keel
