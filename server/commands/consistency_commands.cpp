// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/consistency_commands.h"

#include <fmt/core.h>

#include <utility>

#include "server/request/consistency_prefix.h"
#include "server/script/scripting.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr ErrorText kLevelInScript{"ERR A script has the consistency level of its call, and cannot choose another one"};
constexpr ErrorText kPrefixNeedsCommand{"ERR AFTER and MAXAGE must be followed by a command"};
constexpr ErrorText kConnectionNeedsLevel{"ERR The TIMEOUT of a connection must follow its level"};

constexpr Bytes kConsistencyHelp[] = {
    "CONSISTENCY [<arg> ...]. The forms are:",
    "(no argument)",
    "    Return the consistency level of this connection.",
    "EVENTUAL|QUORUM|STRONG [TIMEOUT <ms>]",
    "    Set the level of this connection, until RESET.",
    "[EVENTUAL|QUORUM|STRONG] [AFTER <token>] [MAXAGE <ms>] [TIMEOUT <ms>] <command> [<arg> ...]",
    "    Run one command at that level, once this server has reached <token> and its data is at most <ms> old.",
    "TOKEN [<token> ...]",
    "    Return a session token for this server's data, merged with the given tokens.",
    "HELP",
    "    Print this help."};

// The keys are those of the command behind the prefix, which COMMAND GETKEYS looks up itself.
Status no_own_keys(std::span<const Bytes> /*words*/, KeyList& /*keys*/) { return {}; }

}  // namespace

// CONSISTENCY level [TIMEOUT ms]
Status ConsistencyCommands::set_level(Context& cx) {
    Session& session = session_of(cx);
    if (&server_.scripting->runner.client_of(session) != &session) return kLevelInScript;
    KEEL_TRY(const ConsistencyPrefix prefix, parse_prefix(cx.args.words()));
    if (prefix.size != cx.args.words().size()) return errors::kSyntax;
    if (prefix.token || prefix.max_age_ms) return kPrefixNeedsCommand;
    if (!prefix.level) return kConnectionNeedsLevel;
    KEEL_TRY(server_.consistency.check_configuration(*prefix.level));
    session.consistency.level = prefix.level;
    session.consistency.timeout_ms = prefix.timeout_ms;
    session.is_eventual = false;
    cx.reply().ok();
    return {};
}

// CONSISTENCY [level [TIMEOUT ms] | TOKEN [token ...] | HELP]
Status ConsistencyCommands::consistency(Context& cx) {
    if (has_prefix_form(cx.args.words())) return set_level(cx);
    const Session& client = server_.scripting->runner.client_of(session_of(cx));
    if (!cx.args.more()) {
        cx.reply().bulk(level_name(server_.consistency.default_level(client)));
    } else if (cx.args.accept("TOKEN")) {
        Result<std::string> token = server_.consistency.reads().token_for(client, cx.args.rest());
        // The error becomes that of the script, which may have written. NOREPLICAS and the like say that nothing was done.
        if (!token && &client != &session_of(cx) && !token.error().text().starts_with("ERR "))
            return Error{fmt::format("ERR no session token: {}", token.error().text())};
        if (!token) return std::move(token).error();
        cx.reply().bulk(Bytes{*token});
    } else {
        cx.reply().array(std::size(kConsistencyHelp));
        for (const Bytes line : kConsistencyHelp) cx.reply().simple(line);
    }
    return {};
}

std::span<const CommandSpec> ConsistencyCommands::rows() {
    static constexpr CommandSpec kRows[] = {
        {.name = kConsistencyCommand,
         .run = method<&ConsistencyCommands::consistency>,
         .arity = at_least(1),
         .flags = Flag::loading | Flag::stale | Flag::fast | Flag::movablekeys,
         .categories = Category::connection,
         .find_keys = no_own_keys,
         .group = Group::connection,
         .since = "0.1.0",
         .complexity = "O(1), or that of the command behind the prefix",
         .summary = "Sets the consistency level of the connection or of one command, or returns a session token.",
         .syntax = "[EVENTUAL|QUORUM|STRONG|TOKEN] [AFTER token] [MAXAGE age:integer] [TIMEOUT timeout:integer] "
                   "[command [arg [arg ...]]]"},
    };
    return kRows;
}

}  // namespace keel
