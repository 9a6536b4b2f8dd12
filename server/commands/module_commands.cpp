// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/module_commands.h"

#include "conf/builtin_modules.h"
#include "datatypes/command/context.h"
#include "datatypes/command/help.h"

namespace keel {

namespace {

// They begin as those of Redis, which send the reader to the log; there is no more to say there.
constexpr ErrorText kCannotLoad{"ERR Error loading the extension. This server cannot load modules."};
constexpr ErrorText kAlreadyBuiltIn{"ERR Error loading the extension. This module is built in."};
constexpr ErrorText kCannotUnload{"ERR Error unloading module: the module is built in"};
constexpr ErrorText kNotLoaded{"ERR Error unloading module: no such module with that name"};

// MODULE LIST
Status list_modules(Context& cx) {
    write_module_list(cx.reply());
    return {};
}

// MODULE LOAD path [arg ...], MODULE LOADEX path [CONFIG name value ...] [ARGS arg ...]
Status load(Context& cx) {
    return find_builtin_module_by_path(cx.args.next<Bytes>()) != nullptr ? kAlreadyBuiltIn : kCannotLoad;
}

// MODULE UNLOAD name
Status unload(Context& cx) {
    return find_builtin_module(cx.args.next<Bytes>()) != nullptr ? kCannotUnload : kNotLoaded;
}

constexpr Flag kRead = Flag::admin | Flag::noscript;
constexpr Flag kChange = kRead | Flag::no_async_loading | Flag::is_protected;

constexpr CommandSpec kModuleSubcommands[] = {
    {.name = "list",
     .run = list_modules,
     .arity = exactly(2),
     .flags = kRead,
     .group = Group::server,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Lists the Redis modules whose data types are built in.",
     .tips = kAnyOrder},
    {.name = "load",
     .run = load,
     .arity = at_least(3),
     .flags = kChange,
     .group = Group::server,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Returns an error: keel cannot load modules.",
     .syntax = "path [arg [arg ...]]"},
    {.name = "loadex",
     .run = load,
     .arity = at_least(3),
     .flags = kChange,
     .group = Group::server,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Returns an error, like MODULE LOAD.",
     .syntax = "path configs=[CONFIG name value [CONFIG name value ...]] [ARGS arg [arg ...]]"},
    {.name = "unload",
     .run = unload,
     .arity = exactly(3),
     .flags = kChange,
     .group = Group::server,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Returns an error: built-in modules cannot be unloaded.",
     .syntax = "name"},
    help_row(Group::server),
};

constexpr CommandSpec kModuleRows[] = {
    {.name = "module",
     .arity = at_least(2),
     .group = Group::server,
     .since = "4.0.0",
     .complexity = "Depends on the subcommand.",
     .summary = "A container for module commands.",
     .subcommands = kModuleSubcommands},
};

}  // namespace

void write_module_list(Reply& reply) {
    reply.array(kBuiltinModules.size());
    for (const BuiltinModule& builtin : kBuiltinModules) {
        reply.map(4);
        reply.bulk("name");
        reply.bulk(builtin.name);
        reply.bulk("ver");
        reply.integer(builtin.version);
        reply.bulk("path");
        reply.bulk("");
        reply.bulk("args");
        reply.empty_array();
    }
}

const std::span<const CommandSpec> kModuleCommands{kModuleRows};

}  // namespace keel
