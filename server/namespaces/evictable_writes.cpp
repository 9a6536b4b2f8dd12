// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/evictable_writes.h"

#include <algorithm>

#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

// Unlike a session's `min_level`, this includes the reads that a transaction has queued.
bool uses_namespace_with(const Keyspace& keyspace, Footprint& footprint, ConsistencyLevel level) {
    return std::ranges::any_of(footprint.steps(), [&](const Footprint::Step& step) {
        return std::ranges::any_of(step.keys, [&](const KeyPosition& key) {
            const Namespace* const space = keyspace.named_namespace(step.db, step.call->words[key.index]);
            return space != nullptr && space->settings().level >= level;
        });
    });
}

}  // namespace

EvictableKeys EvictableWrites::evictable_among(int db, Bytes key) const {
    const Namespaces* const namespaces = keyspace_.namespaces();
    const Namespace* const space = namespaces != nullptr ? &namespaces->in(db).of(key) : nullptr;
    if (settings_.max_bytes == 0 && (space == nullptr || space->settings().max_bytes == 0)) return EvictableKeys::none;
    return evictable_keys(space != nullptr ? space->policy() : settings_.policy);
}

void EvictableWrites::note(const Session& session, Footprint& footprint) {
    constexpr std::size_t kMaxKeys = 8;
    keys_.clear();
    if (settings_.max_bytes == 0 && keyspace_.namespaces() == nullptr) return;
    session_id_ = session.id;
    // A request that updates a cache along with an order has the order's level, but its cache key may be evicted.
    const ConsistencyLevel level = session.consistency.request_level;
    const bool has_namespace_level =
        session.consistency.min_level >= level || uses_namespace_with(keyspace_, footprint, level);
    const auto add = [&](int db, Bytes key) {
        if (keys_.size() == kMaxKeys || evictable_among(db, key) == EvictableKeys::none) return;
        if (!has_namespace_level || keyspace_.named_namespace(db, key) == nullptr) keys_.emplace_back(db, key);
    };
    for (const Footprint::Step& step : footprint.steps()) {
        if (!step.has_valid_keys || !has(step.flags, Flag::write | Flag::may_replicate)) continue;
        for (const KeyPosition& key : step.keys) {
            if (!has(key.use, Use::ro | Use::not_key)) add(step.written_db(key), step.call->words[key.index]);
        }
    }
}

bool EvictableWrites::check(const Session& session) {
    constexpr std::int64_t kLogIntervalUs = 3'600'000'000;
    if (keys_.empty() || session.id != session_id_) return false;
    const auto is_evictable = [this](const std::pair<int, std::string>& key) {
        const Database& db = keyspace_.db(key.first);
        const Entry* const entry = db.peek(Key{key.second});
        return entry != nullptr && keyspace_.may_evict(db, *entry) &&
               (entry->has_deadline() || evictable_among(key.first, key.second) == EvictableKeys::all);
    };
    const auto found = std::ranges::find_if(keys_, is_evictable);
    const bool is_found = found != keys_.end();
    if (is_found && (!logged_us_ || clock_.steady_us() - *logged_us_ >= kLogIntervalUs)) {
        constexpr std::size_t kMaxLoggedBytes = 128;
        logged_us_ = clock_.steady_us();
        log_warning(
            "A write to the key {} in db {} has consistency {}, but the eviction policy can delete that key. Put such "
            "keys in a namespace with `policy noeviction`. This is logged once an hour",
            user_data(quoted(Bytes{found->second}.substr(0, kMaxLoggedBytes))), found->first,
            level_name(session.consistency.request_level));
    }
    keys_.clear();
    return is_found;
}

}  // namespace keel
