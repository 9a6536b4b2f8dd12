// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/local_expiry.h"

#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/core/own_writes.h"

namespace keel {

void LocalExpiry::track(const Effects& effects) {
    for (const Change& change : effects.changes()) {
        const Key key{change.key};
        const Entry* const entry = deps_.keyspace.db(change.db).table().find(key.text, key.hash);
        if (entry == nullptr || !entry->has_deadline()) continue;
        keys_.emplace(entry->deadline(), KeptKeySpot{change.db, std::string{change.key}});
    }
}

void LocalExpiry::remove_expired() {
    const UnixMs now = deps_.clock.wall_ms();
    while (!keys_.empty() && keys_.begin()->first <= now && deps_.own_writes.allows(OwnWrite::replica_expiry)) {
        const KeptKeySpot spot = std::move(keys_.extract(keys_.begin()).mapped());
        Database& db = deps_.keyspace.db(spot.db);
        const Key key{spot.key};
        Entry* const entry = db.table().find(key.text, key.hash);
        if (entry == nullptr || !entry->due(now) || deps_.keyspace.shared.contains(spot.db, key.text)) continue;
        const OwnWriteScope scope{deps_.own_writes, OwnWrite::replica_expiry};
        ++deps_.keyspace.counters.expired;
        ++deps_.keyspace.counters.expired_actively;
        deps_.keyspace.expiry_lag.add(now - entry->deadline());
        deps_.keyspace.remove(db, key, entry, ChangeCause::expiry, true);
        deps_.effects.changed(spot.db, key.text, events::kExpired);
        deps_.effects.before(spot.db, {"DEL", key.text});
    }
}

}  // namespace keel
