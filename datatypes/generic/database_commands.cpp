// SPDX-License-Identifier: BSD-3-Clause
//
// Databases as a whole: counting their keys, emptying and exchanging them.
#include "conf/settings/memory.h"
#include "datatypes/command/context.h"
#include "datatypes/command/database_index.h"
#include "datatypes/command/fanout.h"
#include "datatypes/generic/families.h"
#include "datatypes/keyspace/database_namespaces.h"

namespace keel::generic {

namespace {

// DBSIZE
Status dbsize(Context& cx) {
    KEEL_TRY(const SelectedKeys selected, select_keys(cx));
    cx.reply().integer(static_cast<std::int64_t>(selected ? selected->count(cx.db()) : cx.keyspace.visible_size(cx.db())));
    return {};
}

Steps add_shard_sizes(Coordinator& coordinator) {
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({}, replies));
    if (const Status added = add_integers(replies, coordinator.reply()); !added) coordinator.fail(added.error());
}

// [ASYNC | SYNC]: whether to free in the background.
Result<bool> read_flush_mode(Context& cx) {
    if (!cx.args.more()) return cx.settings.memory.lazy_user_flush;
    const bool lazily = cx.args.accept("ASYNC");
    if ((lazily || cx.args.accept("SYNC")) && !cx.args.more()) return lazily;
    return errors::kSyntax;
}

// Every key counts as a change, and an empty database as one: log and replicas get the command in any case.
void note_flush(Context& cx, int db, std::size_t keys) {
    cx.effects.flushed(db);
    if (keys > 1) cx.effects.count(keys - 1);
}

void clear_keys(Context& cx, int db, const std::function<void()>& clear) {
    if (cx.shards == nullptr || cx.args.logged()) return clear();
    cx.shards->run_flush(cx, db, clear);
}

// FLUSHDB [ASYNC | SYNC]
Status flushdb(Context& cx) {
    KEEL_TRY(const bool lazily, read_flush_mode(cx));
    note_flush(cx, cx.db().index(), cx.db().size());
    clear_keys(cx, cx.db().index(), [&] { cx.db().clear(lazily); });
    cx.reply().ok();
    return {};
}

// FLUSHALL [ASYNC | SYNC]
Status flushall(Context& cx) {
    KEEL_TRY(const bool lazily, read_flush_mode(cx));
    note_flush(cx, -1, cx.keyspace.keys());
    clear_keys(cx, -1, [&] { cx.keyspace.clear(lazily); });
    cx.reply().ok();
    return {};
}

constexpr ErrorText kSwapdbWithNamespaces{"ERR SWAPDB is not allowed for a database with namespaces"};

bool has_namespaces(const Database& db) { return db.namespaces() != nullptr && !db.namespaces()->named().empty(); }

// SWAPDB index1 index2
Status swapdb(Context& cx) {
    if (cx.settings.cluster_enabled) return errors::kSwapdbInCluster;
    const auto first = parse_database_index(cx.args.next<Bytes>());
    if (!first) return errors::kInvalidFirstDbIndex;
    const auto second = parse_database_index(cx.args.next<Bytes>());
    if (!second) return errors::kInvalidSecondDbIndex;
    if (!has_database(cx.keyspace, *first) || !has_database(cx.keyspace, *second)) return errors::kDbIndexOutOfRange;
    // The primary and the AOF may have had other namespaces.
    if (!cx.caller->is_obeyed && (has_namespaces(cx.keyspace.db(*first)) || has_namespaces(cx.keyspace.db(*second))))
        return kSwapdbWithNamespaces;

    cx.keyspace.swap(*first, *second);
    cx.effects.swapped(*first, *second);
    cx.reply().ok();
    return {};
}

constexpr Bytes kSizeTips[] = {"request_policy:all_shards", "response_policy:agg_sum"};
constexpr Bytes kFlushTips[] = {"request_policy:all_shards", "response_policy:all_succeeded"};

constexpr CommandSpec kDatabaseRows[] = {
    {.name = "dbsize",
     .run = dbsize,
     .arity = exactly(1),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::keyspace,
     .fan_out = coordinated<add_shard_sizes>,
     .group = Group::server,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of keys in the selected database.",
     .tips = kSizeTips},
    {.name = "flushdb",
     .run = flushdb,
     .arity = at_least(1),
     .flags = Flag::write | Flag::flushes,
     .categories = Category::keyspace | Category::dangerous,
     .group = Group::server,
     .since = "1.0.0",
     .complexity = "O(1) when freed in the background, else O(N) where N is the number of keys in the database",
     .summary = "Removes all keys from the selected database.",
     .syntax = "[ASYNC|SYNC]",
     .tips = kFlushTips},
    {.name = "flushall",
     .run = flushall,
     .arity = at_least(1),
     .flags = Flag::write | Flag::flushes | Flag::all_dbs,
     .categories = Category::keyspace | Category::dangerous,
     .group = Group::server,
     .since = "1.0.0",
     .complexity = "O(1) for each database when freed in the background, else O(N) where N is the number of all keys",
     .summary = "Removes all keys from all databases.",
     .syntax = "[ASYNC|SYNC]",
     .tips = kFlushTips},
    {.name = "swapdb",
     .run = swapdb,
     .arity = exactly(3),
     .flags = Flag::write | Flag::fast,
     .categories = Category::keyspace | Category::dangerous,
     .group = Group::server,
     .since = "4.0.0",
     .complexity = "O(N) where N is the number of clients that watch or wait for keys of either database",
     .summary = "Swaps the contents of two databases.",
     .syntax = "index1:integer index2:integer"},
};

}  // namespace

const std::span<const CommandSpec> kDatabaseCommands{kDatabaseRows};

}  // namespace keel::generic
