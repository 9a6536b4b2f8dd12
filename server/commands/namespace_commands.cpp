// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/namespace_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "conf/namespace_lines.h"
#include "datatypes/command/help.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/namespaces/change_feeds.h"
#include "server/server.h"

namespace keel {

namespace {

Error namespace_error(const Error& error) { return Error{fmt::format("ERR {}", error.text())}; }

std::vector<std::string> remaining_words(Context& cx) {
    const std::span<const Bytes> words = cx.args.rest();
    return {words.begin(), words.end()};
}

Result<NamespaceSettings> configured_namespace(const NamespaceList& list, Bytes name) {
    const auto found = std::ranges::find(list.all, name, &NamespaceSettings::name);
    if (found != list.all.end()) return *found;
    if (name == kDefaultNamespace)
        return Error{"ERR the namespace 'default' follows the server's settings. Use CONFIG SET"};
    return Error{fmt::format("ERR there is no namespace {}", quoted(name))};
}

}  // namespace

Status NamespaceCommands::change(Context& cx, Bytes value) {
    const std::pair<Bytes, Bytes> pair{"namespace", value};
    if (Status set = server_.config.set({&pair, 1}, {}); !set) {
        // Without CONFIG SET's introduction.
        constexpr Bytes kBeforeCause = "') - ";
        const Bytes text = set.error().text();
        const std::size_t at = text.find(kBeforeCause);
        return at == Bytes::npos ? std::move(set) : Error{fmt::format("ERR {}", text.substr(at + kBeforeCause.size()))};
    }
    log_notice("Namespaces changed: {}", user_data(value));
    cx.reply().ok();
    return {};
}

// NAMESPACE LIST
Status NamespaceCommands::list(Context& cx) {
    const std::vector<NamespaceSettings>& all = server_.settings.namespaces.all;
    cx.reply().array(all.size());
    for (const NamespaceSettings& space : all) cx.reply().bulk(Bytes{namespace_line(space)});
    return {};
}

// NAMESPACE ADD name prefix [option value ...]
Status NamespaceCommands::add(Context& cx) {
    const Result<NamespaceSettings> space = parse_namespace(remaining_words(cx));
    if (!space) return namespace_error(space.error());
    if (configured_namespace(server_.settings.namespaces, space->name))
        return Error{fmt::format("ERR there already is a namespace '{}'. NAMESPACE SET changes it", space->name)};
    return change(cx, namespace_line(*space));
}

// NAMESPACE SET name option value [option value ...]
Status NamespaceCommands::set(Context& cx) {
    KEEL_TRY(NamespaceSettings space, configured_namespace(server_.settings.namespaces, cx.args.next<Bytes>()));
    if (const Status set = set_namespace_options(space, remaining_words(cx)); !set) return namespace_error(set.error());
    return change(cx, namespace_line(space));
}

// NAMESPACE REMOVE name
Status NamespaceCommands::remove(Context& cx) {
    KEEL_TRY(const NamespaceSettings space, configured_namespace(server_.settings.namespaces, cx.args.next<Bytes>()));
    return change(cx, "remove " + space.name);
}

// NAMESPACE FEEDS name group
Status NamespaceCommands::feeds(Context& cx) {
    KEEL_TRY(const NamespaceSettings space, configured_namespace(server_.settings.namespaces, cx.args.next<Bytes>()));
    if (!space.has_feed()) return Error{fmt::format("ERR namespace '{}' has no feed", space.name)};
    if (space.db != cx.db().index())
        return Error{fmt::format("ERR namespace '{}' is in database {}. SELECT it first", space.name, space.db)};
    const KeyAccess access = cx.key_access(space.db);
    const auto is_permitted = [&access](Bytes key) { return access.allows(key, Use::read); };
    const std::vector<std::string> keys = server_.feeds->directory().list(space, cx.args.next<Bytes>(), is_permitted);
    cx.reply().array(keys.size());
    for (const Bytes key : keys) cx.reply().bulk(key);
    return {};
}

std::span<const CommandSpec> NamespaceCommands::rows() {
    static constexpr Flag kFlags = Flag::admin | Flag::noscript | Flag::stale;
    static constexpr Bytes kTips[] = {"request_policy:all_nodes", "response_policy:all_succeeded"};
    static constexpr Bytes kFeedTips[] = {"nondeterministic_output", "request_policy:all_shards"};
    static constexpr Bytes kScanComplexity = "O(N) in the background, where N is the number of keys in the database";
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "list",
         .run = method<&NamespaceCommands::list>,
         .arity = exactly(2),
         .flags = kFlags | Flag::loading,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = "O(N) where N is the number of namespaces",
         .summary = "Returns the namespaces, as lines of the configuration."},
        {.name = "add",
         .run = method<&NamespaceCommands::add>,
         .arity = at_least(4),
         .flags = kFlags | Flag::no_multi,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = kScanComplexity,
         .summary = "Adds a namespace on this node, which includes the existing keys with its prefix.",
         .syntax = "name prefix [option value [option value ...]]",
         .tips = kTips},
        {.name = "set",
         .run = method<&NamespaceCommands::set>,
         .arity = at_least(5),
         .flags = kFlags | Flag::no_multi,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = kScanComplexity,
         .summary = "Changes options of a namespace on this node.",
         .syntax = "name option value [option value ...]",
         .tips = kTips},
        {.name = "remove",
         .run = method<&NamespaceCommands::remove>,
         .arity = exactly(3),
         .flags = kFlags | Flag::no_multi,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = kScanComplexity,
         .summary = "Removes a namespace on this node. Its keys stay, and follow the server's settings.",
         .syntax = "name",
         .tips = kTips},
        {.name = "feeds",
         .run = method<&NamespaceCommands::feeds>,
         .arity = exactly(4),
         .flags = Flag::readonly,
         .categories = Category::stream,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = "O(N) where N is the number of the feed's streams that have entries",
         .summary = "Returns up to 100 streams of a change feed on this node that have entries for a consumer group.",
         .syntax = "name group",
         .tips = kFeedTips},
        help_row(Group::server, "0.2.0"),
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "namespace",
         .arity = at_least(2),
         .group = Group::server,
         .since = "0.2.0",
         .complexity = "Depends on subcommand.",
         .summary = "A container for commands about namespaces, the rules for key prefixes.",
         .subcommands = kSubcommands},
    };
    return kRows;
}

}  // namespace keel
