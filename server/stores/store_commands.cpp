// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store_commands.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/command/help.h"
#include "server/stores/backing_stores.h"

namespace keel {

namespace {

using stores::Store;

struct JobResult {
    enum class Kind : std::uint8_t { value, fields, absent, failed, rejected } kind;
    std::span<const Bytes> words;
};

Result<JobResult> parse_job_result(Args& args) {
    using Kind = JobResult::Kind;
    const auto name = args.next<Bytes>();
    const std::span<const Bytes> words = args.rest();
    if (words.empty() && (equal_nocase(name, "absent") || equal_nocase(name, "fields")))
        return JobResult{Kind::absent, words};
    if (words.size() % 2 == 0 && equal_nocase(name, "fields")) return JobResult{Kind::fields, words};
    if (words.size() != 1) return errors::kSyntax;
    if (equal_nocase(name, "value")) return JobResult{Kind::value, words};
    if (equal_nocase(name, "failed")) return JobResult{Kind::failed, words};
    if (equal_nocase(name, "rejected")) return JobResult{Kind::rejected, words};
    return errors::kSyntax;
}

// For a reply or a log line.
std::string printable_message(Bytes message) {
    std::string text{message.substr(0, 256)};
    std::ranges::replace_if(
        text, [](unsigned char c) { return c < ' ' || c == 127; }, ' ');
    return text;
}

// Returns whether the result was used. An error is the connector's mistake.
Result<bool> apply_job_result(const stores::Dependencies& deps, Store& store, std::uint64_t job,
                              const JobResult& result) {
    using Kind = JobResult::Kind;
    if (result.kind == Kind::failed) {
        store.loads.on_failure(job, printable_message(result.words[0]), deps.clock.steady_us());
        return true;
    }
    const std::optional<std::string> key = result.kind == Kind::rejected
                                               ? store.loads.on_rejection(job)
                                               : store.loads.on_answer(job, deps.clock.steady_us());
    if (!key) return false;
    // The database has answered, so a stale copy must not be served any more.
    const auto fail = [&](const Error& error) {
        store.cache.drop(deps.effects.keep(*key));
        store.loads.finish(job, error);
    };
    Status status;
    if (result.kind == Kind::rejected) {
        fail(Error{"STOREREJECTED " + printable_message(result.words[0])});
        return true;
    }
    if (result.kind == Kind::absent) {
        store.cache.put_absent(deps.effects.keep(*key));
    } else if ((result.kind == Kind::fields) != store.settings.holds_hashes) {
        status = Error{fmt::format("STOREREJECTED the connector's result is not a {}", store.settings.type_name())};
    } else if (const Status admitted = deps.admit_write(); !admitted) {
        fail(admitted.error());
        return false;
    } else {
        status = store.cache.put(deps.effects.keep(*key), result.words);
    }
    if (!status) {
        fail(status.error());
        return std::move(status).error();
    }
    store.loads.finish(job, {});
    return true;
}

void reply_jobs(Reply& out, const Store& store, std::span<const stores::LoadQueue::Job> jobs) {
    out.array(jobs.size());
    for (const auto& [id, key] : jobs) {
        out.array(3);
        out.integer(static_cast<std::int64_t>(id));
        out.bulk("load");
        out.bulk(key.substr(store.settings.prefix.size()));
    }
}

}  // namespace

Result<Store*> StoreCommands::find(Bytes name) const {
    if (stores_) {
        for (Store& store : stores_->all()) {
            if (store.settings.name == name) return &store;
        }
    }
    return Error{"ERR no such backing store"};
}

// STORE DESCRIBE name
Status StoreCommands::describe(Context& cx) {
    KEEL_TRY(const Store* const store, find(cx.args.next<Bytes>()));
    const StoreSettings& settings = store->settings;
    Reply& out = cx.reply();
    out.map(5);
    for (const Bytes word :
         std::initializer_list<Bytes>{"prefix", settings.prefix, "mode", "read-through", "type", settings.type_name()})
        out.bulk(word);
    out.bulk("db");
    out.integer(settings.db);
    out.bulk("timeout");
    out.integer(settings.timeout_ms);
    return {};
}

// STORE NEXT name [COUNT count] [BLOCK milliseconds]
Status StoreCommands::next(Context& cx) {
    KEEL_TRY(Store* const store, find(cx.args.next<Bytes>()));
    std::int64_t count = 1;
    std::optional<std::int64_t> block_ms;
    while (cx.args.more()) {
        if (cx.args.accept_with_value("COUNT"))
            count = cx.args.next<std::int64_t>();
        else if (cx.args.accept_with_value("BLOCK"))
            block_ms = cx.args.next<std::int64_t>();
        else
            return errors::kSyntax;
        KEEL_TRY(cx.args.checked());
    }
    if (count < 1 || block_ms.value_or(0) < 0) return errors::kMustBePositive;

    auto& session = static_cast<Session&>(*cx.caller);
    const stores::Dependencies& deps = stores_->deps;
    store->connectors.insert(session.id);
    const auto take = [&deps, store, count, id = session.id](Reply& out) {
        reply_jobs(out, *store, store->loads.take(id, static_cast<std::size_t>(count), deps.clock.steady_us()));
    };
    if (!block_ms || session.deny_blocking || store->loads.has_job(deps.clock.steady_us())) {
        take(cx.reply());
        return {};
    }
    const auto check = [&deps, store, take](Session& connector) {
        if (store->loads.has_job(deps.clock.steady_us())) deps.waiters.reply(connector.id, take);
    };
    deps.waiters.suspend(session, {.reason = WaitReason::store_job,
                                   .timeout_ms = *block_ms,
                                   .ends_on_role_change = false,
                                   .timeout_reply = [](Reply& out) { out.array(0); },
                                   .check = check});
    return {};
}

// STORE DONE job <VALUE value | FIELDS field value ... | ABSENT | FAILED message | REJECTED message>
Status StoreCommands::done(Context& cx) {
    const auto job = static_cast<std::uint64_t>(cx.args.next<std::int64_t>());
    KEEL_TRY(cx.args.checked());
    KEEL_TRY(const JobResult result, parse_job_result(cx.args));
    bool is_used = false;
    if (stores_) {
        for (Store& store : stores_->all()) {
            if (!store.loads.is_running(job, static_cast<Session&>(*cx.caller).id)) continue;
            KEEL_TRY(is_used, apply_job_result(stores_->deps, store, job, result));
        }
    }
    cx.reply().integer(is_used ? 1 : 0);
    return {};
}

// STORE INVALIDATE name [key ...]
Status StoreCommands::invalidate(Context& cx) {
    KEEL_TRY(Store* const store, find(cx.args.next<Bytes>()));
    const std::span<const Bytes> keys = cx.args.rest();
    if (!std::ranges::all_of(keys, [store](Bytes key) { return key.starts_with(store->settings.prefix); }))
        return Error{fmt::format("ERR a key does not have the prefix of backing store '{}'", store->settings.name)};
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
        {.name = "done",
         .run = method<&StoreCommands::done>,
         .arity = at_least(4),
         .flags = kFlags | Flag::may_replicate,
         .group = Group::server,
         .since = "0.1.0",
         .complexity = "O(N) where N is the size of the value",
         .summary = "Reports the result of a connector's job: VALUE, FIELDS, ABSENT, FAILED or REJECTED.",
         .syntax = "job:integer result [argument [argument ...]]"},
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
         .summary = "Gives a connector the next keys to load. Can block until there is one.",
         .syntax = "name [COUNT count:integer] [BLOCK milliseconds:integer]"},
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
