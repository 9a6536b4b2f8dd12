// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/site_commands.h"

#include "datatypes/command/help.h"
#include "server/sites/handlers.h"

namespace keel {

namespace {

template <auto kHandler>
constexpr Handler site_handler = method<&SiteCommands::run<kHandler>>;

constexpr Flag kRunsAlone = Flag::noscript | Flag::no_multi;
constexpr Flag kChangesGroup = kRunsAlone | Flag::write | Flag::admin | Flag::all_dbs;
constexpr Flag kFromOtherSite = kRunsAlone | Flag::admin | Flag::all_dbs | Flag::loading | Flag::stale;

constexpr CommandSpec kSiteSubcommands[] = {
    {.name = "create",
     .run = site_handler<sites::site_create>,
     .arity = at_least(3),
     .flags = kChangesGroup,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(N) where N is the number of keys in database 0",
     .summary = "Starts a group of sites that share the keys with these prefixes.",
     .syntax = "prefix [prefix ...]"},
    {.name = "forget",
     .run = site_handler<sites::site_forget>,
     .arity = exactly(3),
     .flags = kChangesGroup,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Removes another site from the group permanently.",
     .syntax = "name"},
    {.name = "leave",
     .run = site_handler<sites::site_leave>,
     .arity = exactly(2),
     .flags = kChangesGroup,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(N) where N is the number of expired shared keys",
     .summary = "Discards the journal, and keeps the shared keys as local ones."},
    {.name = "wait",
     .run = site_handler<sites::site_wait>,
     .arity = exactly(4),
     .flags = kRunsAlone,
     .categories = Category::connection,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Waits until other sites have the client's writes on disk, and returns their number.",
     .syntax = "count:integer timeout:integer"},
    {.name = "conflicts",
     .run = site_handler<sites::site_conflicts>,
     .arity = at_least(2),
     .flags = Flag::admin | Flag::noscript | Flag::stale,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(N) where N is the number of entries",
     .summary = "Returns recent writes that lost to a concurrent write of another site.",
     .syntax = "[count:integer]",
     .tips = kVarying},
    {.name = "apply",
     .run = site_handler<sites::site_apply>,
     .arity = at_least(3),
     .flags = kRunsAlone | Flag::may_replicate | Flag::admin | Flag::skip_slowlog,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(N) where N is the size of the arguments",
     .summary = "Carries the journal of a site to its AOF and its replicas.",
     .syntax = "piece [piece ...]",
     .internal = true},
    help_row(Group::server, "0.1.0"),
};

constexpr CommandSpec kSiteLinkSubcommands[] = {
    {.name = "follow",
     .run = site_handler<sites::sitelink_follow>,
     .arity = exactly(3),
     .flags = kFromOtherSite,
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Streams the records that another site lacks.",
     .syntax = "greeting",
     .internal = true},
    help_row(Group::server, "0.1.0"),
};

constexpr CommandSpec kSiteRows[] = {
    {.name = "site",
     .arity = at_least(2),
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "Depends on the subcommand.",
     .summary = "Manages active-active replication between sites. Experimental.",
     .subcommands = kSiteSubcommands},
    {.name = "sitelink",
     .arity = at_least(2),
     .group = Group::server,
     .since = "0.1.0",
     .complexity = "Depends on the subcommand.",
     .summary = "Carries requests between sites.",
     .subcommands = kSiteLinkSubcommands,
     .internal = true},
};

}  // namespace

std::span<const CommandSpec> SiteCommands::rows() { return kSiteRows; }

}  // namespace keel
