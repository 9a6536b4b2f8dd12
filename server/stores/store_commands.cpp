// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store_commands.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/command/help.h"
#include "server/stores/backing_stores.h"
#include "server/stores/connector_jobs.h"

namespace keel {

namespace {

struct NextOptions {
    std::int64_t count = 1;
    std::optional<std::int64_t> block_ms;
    stores::JobFormat format;
    std::optional<std::int64_t> schema;
    std::optional<std::span<const Bytes>> columns;
};

Result<NextOptions> parse_next_options(Args& args) {
    NextOptions options;
    while (args.more()) {
        if (args.accept_with_value("COUNT"))
            options.count = args.next<std::int64_t>();
        else if (args.accept_with_value("BLOCK"))
            options.block_ms = args.next<std::int64_t>();
        else if (args.accept("CHANGES"))
            options.format.has_changes = true;
        else if (args.accept("TRACES"))
            options.format.has_traces = true;
        else if (args.accept_with_value("SCHEMA"))
            options.schema = args.next<std::int64_t>();
        else if (args.accept("COLUMNS"))
            options.columns = args.rest();
        else
            return errors::kSyntax;
        KEEL_TRY(args.checked());
    }
    if (options.count < 1 || options.block_ms.value_or(0) < 0) return errors::kMustBePositive;
    return options;
}

void register_connector(stores::Store& store, std::uint64_t connector, const NextOptions& options) {
    const bool is_new = store.connectors.insert(connector).second;
    store.schema = options.schema.value_or(store.schema);
    if (options.columns)
        store.columns.report(connector, *options.columns);
    else if (options.schema)
        store.columns.withdraw(connector);
    else if (is_new)
        store.columns.report(connector, {});
}

}  // namespace

Result<stores::Store*> StoreCommands::find(Context& cx) const {
    const auto name = cx.args.next<Bytes>();
    if (stores_) {
        for (stores::Store& store : stores_->all()) {
            if (store.settings.name != name) continue;
            KEEL_TRY(cx.key_access(store.settings.db).require_database());
            return &store;
        }
    }
    return Error{"ERR no such backing store"};
}

Result<std::span<const Bytes>> StoreCommands::remaining_keys(Context& cx, const stores::Store& store) {
    const std::span<const Bytes> keys = cx.args.rest();
    if (std::ranges::all_of(keys, [&store](Bytes key) { return key.starts_with(store.settings.prefix); })) return keys;
    return Error{fmt::format("ERR a key does not have the prefix of backing store '{}'", store.settings.name)};
}

// STORE DESCRIBE name
Status StoreCommands::describe(Context& cx) {
    KEEL_TRY(const stores::Store* const store, find(cx));
    const StoreSettings& settings = store->settings;
    Reply& out = cx.reply();
    out.map(8);
    for (const Bytes word : std::initializer_list<Bytes>{"prefix", settings.prefix, "mode", settings.mode_name(),
                                                         "type", settings.type_name()})
        out.bulk(word);
    out.bulk("db");
    out.integer(settings.db);
    out.bulk("timeout");
    out.integer(settings.timeout_ms);
    out.bulk("protocol");
    out.integer(stores::kConnectorProtocol);
    out.bulk("traces");
    out.integer(1);
    out.bulk("schema");
    out.integer(store->schema);
    return {};
}

// STORE NEXT name [COUNT count] [BLOCK milliseconds] [CHANGES] [TRACES] [SCHEMA digest] [COLUMNS [column ...]]
Status StoreCommands::next(Context& cx) {
    KEEL_TRY(stores::Store* const store, find(cx));
    KEEL_TRY(const NextOptions options, parse_next_options(cx.args));

    auto& session = static_cast<Session&>(*cx.caller);
    const stores::Dependencies& deps = stores_->deps;
    if (session.id < store->first_connector) {
        session.close_after_reply = true;
        return stores::kStoreChanged;
    }
    register_connector(*store, session.id, options);
    const auto take = [store, count = options.count, format = options.format, id = session.id](Reply& out) {
        stores::reply_jobs(out, *store, id, static_cast<std::size_t>(count), format);
    };
    if (!options.block_ms || session.deny_blocking || store->has_job(deps.clock.steady_us())) {
        take(cx.reply());
        return {};
    }
    const auto check = [&deps, store, take](Session& connector) {
        if (store->has_job(deps.clock.steady_us())) deps.waiters.reply(connector.id, take);
    };
    deps.waiters.suspend(session, {.reason = WaitReason::store_job,
                                   .timeout_ms = *options.block_ms,
                                   .ends_on_role_change = false,
                                   .timeout_reply = [](Reply& out) { out.array(0); },
                                   .check = check});
    return {};
}

// STORE DONE job [QUIET] [TOOK system microseconds] result [argument ...]
Status StoreCommands::done(Context& cx) {
    const auto job = static_cast<std::uint64_t>(cx.args.next<std::int64_t>());
    KEEL_TRY(cx.args.checked());
    const bool is_quiet = cx.args.accept_with_value("QUIET");
    stores::DatabaseTime database;
    if (cx.args.accept_with_value("TOOK")) {
        database = {cx.args.next<Bytes>().substr(0, RequestTrace::kMaxNameBytes), cx.args.next<std::int64_t>()};
        KEEL_TRY(cx.args.checked());
        if (database.duration_us < 0 || !cx.args.more()) return errors::kSyntax;
    }
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(stores::JobResult result, stores::parse_job_result(name, cx.args.rest()));
    result.database = database;
    bool is_used = false;
    if (stores_) {
        for (stores::Store& store : stores_->all()) {
            KEEL_TRY(is_used, stores::apply_job_result(store, session_of(cx).id, job, result));
            if (is_used) break;
        }
    }
    if (!is_quiet) cx.reply().integer(is_used ? 1 : 0);
    return {};
}

// STORE INVALIDATE name [key ...]
Status StoreCommands::invalidate(Context& cx) {
    KEEL_TRY(stores::Store* const store, find(cx));
    KEEL_TRY(const std::span<const Bytes> keys, remaining_keys(cx, *store));
    std::int64_t dropped = 0;
    if (!stores_->deps.role.is_replica) {
        if (keys.empty()) {
            ++store->counters.invalidations;
            store->invalidate_all();
        }
        for (const Bytes key : keys) {
            store->forget(key);
            dropped += store->cache.drop(key) ? 1 : 0;
        }
    }
    cx.reply().integer(dropped);
    return {};
}

std::span<const CommandSpec> StoreCommands::rows() {
    constexpr Flag kFlags = Flag::admin | Flag::noscript | Flag::no_multi | Flag::stale;
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "describe",
         .run = method<&StoreCommands::describe>,
         .arity = exactly(3),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(1)",
         .summary = "Returns the settings of a backing store that its connector needs.",
         .syntax = "name"},
        {.name = "discard",
         .run = method<&StoreCommands::discard>,
         .arity = at_least(4),
         .flags = kFlags | Flag::may_replicate,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of keys",
         .summary = "Drops writes that the database of a backing store has rejected.",
         .syntax = "name keyname [keyname ...]"},
        {.name = "done",
         .run = method<&StoreCommands::done>,
         .arity = at_least(4),
         .flags = kFlags | Flag::may_replicate,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the size of the value",
         .summary = "Reports the result of a connector's job.",
         .syntax = "job:integer [QUIET] [TOOK system microseconds:integer] result [argument [argument ...]]"},
        {.name = "failed",
         .run = method<&StoreCommands::failed>,
         .arity = at_least(3),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of keys returned",
         .summary = "Lists the keys that a backing store cannot save, with the causes.",
         .syntax = "name [COUNT count:integer]"},
        {.name = "invalidate",
         .run = method<&StoreCommands::invalidate>,
         .arity = at_least(3),
         .flags = kFlags | Flag::may_replicate,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of keys; without keys, a scan of the database in the background",
         .summary = "Drops cached keys of a backing store, or makes all of them stale.",
         .syntax = "name [keyname [keyname ...]]"},
        {.name = "next",
         .run = method<&StoreCommands::next>,
         .arity = at_least(3),
         .flags = kFlags | Flag::blocking,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of jobs",
         .summary = "Gives a connector the next keys to load or save. Can block until there is one.",
         .syntax = "name [COUNT count:integer] [BLOCK milliseconds:integer] [CHANGES] [TRACES] [SCHEMA digest:integer] "
                   "[COLUMNS [column [column ...]]]"},
        {.name = "retry",
         .run = method<&StoreCommands::retry>,
         .arity = at_least(3),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of keys",
         .summary = "Tries again to save some or all rejected keys of a backing store.",
         .syntax = "name [keyname [keyname ...]]"},
        {.name = "sync",
         .run = method<&StoreCommands::sync>,
         .arity = exactly(4),
         .flags = kFlags | Flag::blocking,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of keys that are left",
         .summary = "Blocks until the pending writes of a backing store are saved. Returns how many keys are left.",
         .syntax = "name timeout:integer"},
        {.name = "takeover",
         .run = method<&StoreCommands::takeover>,
         .arity = exactly(4),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(1)",
         .summary = "Takes the fence of a backing store by force, and saves or drops the pending keys.",
         .syntax = "name pending=(KEEP|DROP)"},
        help_row(Group::server, "0.1.0"),
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "store",
         .arity = at_least(2),
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "Depends on subcommand.",
         .summary = "A container for the commands of backing stores.",
         .subcommands = kSubcommands},
    };
    return kRows;
}

}  // namespace keel
