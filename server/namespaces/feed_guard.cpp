// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/feed_guard.h"

#include <fmt/core.h>

#include <algorithm>

#include "conf/settings/process.h"
#include "datatypes/command/flusher.h"
#include "datatypes/keyspace/feed_keys.h"
#include "datatypes/search/indexed_keys.h"
#include "datatypes/stream/lookup.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "server/namespaces/namespace_levels.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {

bool is_consumer_command(const Command& command) {
    static constexpr Bytes kNames[] = {"xreadgroup", "xack",   "xackdel", "xnack",  "xclaim", "xautoclaim",
                                       "xdel",       "xdelex", "xtrim",   "xgroup", "persist"};
    const Bytes name = (command.parent() != nullptr ? *command.parent() : command).spec().name;
    return command.is(Flag::only_deletes) || std::ranges::count(kNames, name) != 0;
}

Error refuse_key_migration(const NamespaceSettings& space) {
    return Error{fmt::format(
        "ERR namespace '{}' has a feed, so its keys cannot move one by one. Use CLUSTER MIGRATESLOTS", space.name)};
}

Error refuse_local_write(const NamespaceSettings& space) {
    return Error{
        fmt::format("ERR namespace '{}' has a feed, so a script may change it only with redis.REPL_ALL", space.name)};
}

}  // namespace

bool FeedGuard::admits_at_once(int db, const Call& call) {
    if (!call.command->is(Flag::write)) return true;
    if (!uses_only_first_key(call)) return false;
    const Bytes key = call.words[call.first_key_at];
    const NamespaceSettings* const space = namespace_with_feed(deps_.keyspace.db(db), key);
    return space == nullptr || (!is_feed_key(*space, key) && static_cast<bool>(check_stream(*space, key)));
}

Status FeedGuard::check(Footprint& footprint) {
    const Flag flags = footprint.flags();
    if (!has(flags, Flag::write | Flag::may_replicate) || deps_.settings.process.import_mode) return {};
    for (const Footprint::Step& step : footprint.steps()) {
        if (has(step.flags, Flag::runs_script)) continue;  // its commands are checked one by one
        KEEL_TRY(step.keys.empty() ? check_administration(step) : check_keys(step));
        if (has(step.flags, Flag::uses_index) && has(step.flags, Flag::write)) {
            KEEL_TRY(check_index(step));
        }
    }
    if (!has(flags, Flag::write)) return {};
    for (const Footprint::WrittenKey& key : footprint.written_keys()) {
        const NamespaceSettings* const space = namespace_with_feed(deps_.keyspace.db(key.db), key.name);
        if (space == nullptr) continue;
        if (deps_.stream.propagation() != Propagation::all) return refuse_local_write(*space);
        if (!is_feed_key(*space, key.name)) {
            KEEL_TRY(check_stream(*space, key.name));
        }
    }
    return {};
}

Status FeedGuard::check_administration(const Footprint::Step& step) const {
    const Command& command = *step.call->command;
    const std::span<const Bytes> words = step.call->words;
    bool flushes = command.is(Flag::flushes) && !is_forced_flush(words);
    bool migrates = false;
    if (deps_.settings.cluster_enabled && command.name() == "cluster|flushslot") {
        const std::int64_t slot = parse_integer(words[2]).value_or(-1);
        flushes = slot >= 0 && slot < std::int64_t{kSlotCount} && deps_.owns_slot(static_cast<unsigned>(slot));
    } else if (deps_.settings.cluster_enabled && command.name() == "cluster|setslot") {
        migrates = equal_nocase(words[3], "migrating") || equal_nocase(words[3], "importing");
    }
    if (!flushes && !migrates) return {};
    for (const NamespaceSettings& space : deps_.settings.namespaces.all) {
        if (!space.has_feed()) continue;
        if (migrates) return refuse_key_migration(space);
        if (space.db != step.db && !command.is(Flag::all_dbs)) continue;
        if (command.is(Flag::flushes) && space.survives_flush) continue;
        return Error{
            fmt::format("ERR namespace '{}' has a feed, which a flush would delete without events. Delete the keys, or "
                        "set import-mode",
                        space.name)};
    }
    return {};
}

// Dropping an index can delete its documents.
Status FeedGuard::check_index(const Footprint::Step& step) {
    for (const NamespaceSettings& space : deps_.settings.namespaces.all) {
        if (!space.has_feed() || space.db != step.db) continue;
        if (!search::may_reach_prefix(deps_.keyspace, step.db, *step.call->command, step.call->words, space.prefix))
            continue;
        if (deps_.stream.propagation() != Propagation::all) return refuse_local_write(space);
        KEEL_TRY(check_stream(space, space.prefix));
    }
    return {};
}

Status FeedGuard::check_keys(const Footprint::Step& step) const {
    if (!has(step.flags, Flag::write) || !step.has_valid_keys) return {};
    const Call& call = *step.call;
    for (const KeyPosition& key : step.keys) {
        if (has(key.use, Use::ro | Use::not_key)) continue;
        KEEL_TRY(check_key(*call.command, step.written_db(key), call.words[key.index]));
        // MOVE has one name for both of its keys.
        if (step.target_db != step.db && step.keys.size() == 1) {
            KEEL_TRY(check_key(*call.command, step.db, call.words[key.index]));
        }
    }
    return {};
}

Status FeedGuard::check_key(const Command& command, int db, Bytes key) const {
    const NamespaceSettings* const space = namespace_with_feed(deps_.keyspace.db(db), key);
    if (space == nullptr) return {};
    if (deps_.settings.cluster_enabled && command.name() == "migrate") return refuse_key_migration(*space);
    if (!is_feed_key(*space, key) || is_consumer_command(command)) return {};
    return Error{fmt::format(
        "ERR the key is the feed of namespace '{}'. Without import-mode it can only be consumed, trimmed or deleted",
        space->name)};
}

Status FeedGuard::check_stream(const NamespaceSettings& space, Bytes key) {
    const Key feed = feed_of_key(space, key, feed_name_);
    const Entry* const entry = deps_.keyspace.db(space.db).table().find(feed.text, feed.hash);
    if (entry == nullptr) return {};
    const bool is_stream = entry->type() == Type::stream;
    // The last millisecond remains for the requests that were admitted before it, and for expirations.
    if (is_stream && stream::stream_of(entry)->last_id.ms != stream::kMaxPart) return {};
    return Error{fmt::format("ERR namespace '{}' cannot be changed, because its feed {} {}. Delete that key",
                             space.name, quoted(feed.text), is_stream ? "has no IDs left" : "is not a stream")};
}

}  // namespace keel
