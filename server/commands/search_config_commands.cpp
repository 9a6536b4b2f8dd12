// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/search_config_commands.h"

#include "conf/builtin_modules.h"
#include "conf/parameters.h"
#include "datatypes/command/help.h"
#include "server/server.h"

namespace keel {
namespace {

constexpr ErrorText kUnknownSearchOption{"ERR Invalid option: FT.CONFIG GET * lists the supported ones"};
constexpr ErrorText kNeedsConfig{"NOPERM FT.CONFIG needs the permissions of CONFIG, which must not be renamed"};

const BuiltinModule& search_module() { return *find_builtin_module("search"); }

// The context of a CONFIG request, if the client may send it.
Result<Context> as_config_request(const Context& cx, std::span<const Bytes> arguments) {
    const Command* const config = cx.registry.find(arguments[0]);
    if (config == nullptr || config->name() != arguments[0]) return kNeedsConfig;
    Context request = cx;
    request.command = config->subcommand(arguments[1]);
    request.args = Args{arguments, 2};
    // It fails if no selector permits the request.
    if (!request.key_access().require_database()) return kNeedsConfig;
    return request;
}

}  // namespace

Status SearchConfigCommands::describe(Context& cx, bool with_help) {
    const auto wanted = cx.args.next<Bytes>();
    KEEL_TRY(cx.args.done());
    static constexpr Bytes kRequest[] = {"config", "get", "search-*"};
    KEEL_TRY(as_config_request(cx, kRequest));
    std::vector<Bytes> options = search_module().arguments();
    std::erase_if(options, [wanted](Bytes option) { return wanted != "*" && !equal_nocase(option, wanted); });

    Reply& reply = cx.reply();
    const bool has_maps = reply.protocol() == 3;
    has_maps ? reply.map(options.size()) : reply.array(options.size());
    for (const Bytes option : options) {
        const Bytes name = search_module().parameter_for(option);
        if (!has_maps) reply.array(with_help ? 5 : 2);
        reply.simple(option);
        if (with_help) {
            if (has_maps) reply.map(2);
            reply.simple("Description");
            reply.simple(find_parameter(name)->help());
            reply.simple("Value");
        }
        reply.bulk(Bytes{server_.config.get({&name, 1}).front().second});
    }
    return {};
}

Status SearchConfigCommands::help(Context& cx) {
    return cx.args.more() ? describe(cx, true) : help_row(Group::search).run(cx, nullptr);
}

Status SearchConfigCommands::set(Context& cx) {
    const Bytes name = search_module().parameter_for(cx.args.next<Bytes>());
    const Bytes arguments[] = {"config", "set", name, cx.args.next<Bytes>()};
    KEEL_TRY(Context request, as_config_request(cx, arguments));
    if (name.empty()) return kUnknownSearchOption;
    return request.command->run(request);
}

std::span<const CommandSpec> SearchConfigCommands::rows() {
    constexpr Flag kFlags = Flag::admin | Flag::noscript | Flag::loading | Flag::stale;
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "get",
         .run = method<&SearchConfigCommands::get>,
         .arity = exactly(3),
         .flags = kFlags,
         .categories = Category::search,
         .group = Group::search,
         .since = "8.0.0",
         .complexity = "O(1)",
         .summary = "Returns a search setting, or all of them for *.",
         .syntax = "option"},
        {.name = "set",
         .run = method<&SearchConfigCommands::set>,
         .arity = exactly(4),
         .flags = kFlags,
         .categories = Category::search,
         .group = Group::search,
         .since = "8.0.0",
         .complexity = "O(1)",
         .summary = "Changes a search setting.",
         .syntax = "option value"},
        {.name = "help",
         .run = method<&SearchConfigCommands::help>,
         .arity = at_least(2),
         .flags = kFlags,
         .categories = Category::search,
         .group = Group::search,
         .since = "8.0.0",
         .complexity = "O(1)",
         .summary = "Describes a search setting, or the subcommands.",
         .syntax = "[option]"},
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "ft.config",
         .arity = at_least(2),
         .group = Group::search,
         .since = "8.0.0",
         .complexity = "Depends on subcommand.",
         .summary = "A container for commands about search settings.",
         .subcommands = kSubcommands},
        {.name = "_ft.config",
         .arity = at_least(2),
         .group = Group::search,
         .since = "8.0.0",
         .complexity = "Depends on subcommand.",
         .summary = "The name of FT.CONFIG in a Redis cluster.",
         .subcommands = kSubcommands},
    };
    return kRows;
}

}  // namespace keel
