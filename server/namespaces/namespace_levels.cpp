// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/namespace_levels.h"

#include <algorithm>

#include "datatypes/command/flusher.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespaces.h"
#include "datatypes/search/indexed_keys.h"

namespace keel {

namespace {

ConsistencyLevel level_of_named_namespace(const Namespaces& spaces, const Call& call) {
    const Namespace* const space = spaces.find(call.words[1]);
    return space == nullptr ? ConsistencyLevel::eventual : space->settings().level;
}

ConsistencyLevel level_of_index(const Keyspace& keyspace, const Footprint::Step& step) {
    ConsistencyLevel level = ConsistencyLevel::eventual;
    for (const auto& space : keyspace.namespaces()->named()) {
        const NamespaceSettings& settings = space->settings();
        if (settings.db == step.db && settings.level > level &&
            search::may_reach_prefix(keyspace, step.db, *step.call->command, step.call->words, settings.prefix))
            level = settings.level;
    }
    return level;
}

}  // namespace

// A time series may have linked keys.
bool uses_only_first_key(const Call& call) {
    const Command& command = *call.command;
    return command.last_key() == command.first_key() && !command.is(Flag::movablekeys) &&
           command.spec().find_database == nullptr && command.spec().group != Group::timeseries;
}

void NamespaceLevels::update() {
    const auto has_level = [](const auto& space) { return space->settings().level != ConsistencyLevel::eventual; };
    any_ = keyspace_.namespaces() != nullptr && std::ranges::any_of(keyspace_.namespaces()->named(), has_level);
}

ConsistencyLevel NamespaceLevels::of_key(int db, Bytes key) const {
    return keyspace_.namespaces()->in(db).of(key).settings().level;
}

ConsistencyLevel NamespaceLevels::of_flush(const Footprint::Step& step) const {
    ConsistencyLevel level = ConsistencyLevel::eventual;
    for (const auto& space : keyspace_.namespaces()->named()) {
        if (space->settings().survives_flush && !is_forced_flush(step.call->words)) continue;
        if (has(step.flags, Flag::all_dbs) || space->settings().db == step.db)
            level = std::max(level, space->settings().level);
    }
    return level;
}

bool NamespaceLevels::is_eventual(int db, const Call& call) const {
    return uses_only_first_key(call) && of_key(db, call.words[call.first_key_at]) == ConsistencyLevel::eventual;
}

NamespaceLevels::Keys NamespaceLevels::keys_for(const Session& session) {
    const ConsistencyPrefix* const prefix = session.consistency.prefix;
    const bool has_chosen =
        session.consistency.level || (prefix != nullptr && (prefix->level || prefix->token || prefix->max_age_ms));
    return has_chosen ? Keys::written : Keys::all;
}

ConsistencyLevel NamespaceLevels::required(Footprint& footprint, Keys keys) const {
    ConsistencyLevel level = ConsistencyLevel::eventual;
    // A replica can run a script that only may write. If it does write, that call raises the level, and fails.
    if (!keyspace_.is_replica || has(footprint.flags(), Flag::write)) {
        for (const Footprint::WrittenKey& key : footprint.written_keys())
            level = std::max(level, of_key(key.db, key.name));
    }
    for (const Footprint::Step& step : footprint.steps()) {
        if (has(step.flags, Flag::flushes)) level = std::max(level, of_flush(step));
        // The reads of a transaction got their level when they were queued.
        const bool counts_reads = keys == Keys::all && step.call == &footprint.call();
        if (has(step.flags, Flag::uses_index) && (counts_reads || has(step.flags, Flag::write)))
            level = std::max(level, level_of_index(keyspace_, step));
        if (!counts_reads) continue;
        if (has(step.flags, Flag::reads_namespace))
            level = std::max(level, level_of_named_namespace(*keyspace_.namespaces(), *step.call));
        for (const KeyPosition& position : step.keys) {
            if (!has(position.use, Use::not_key))
                level = std::max(level, of_key(step.db, step.call->words[position.index]));
        }
    }
    return level;
}

}  // namespace keel
