// SPDX-License-Identifier: BSD-3-Clause
//
// The table of the server's own writes: which states stop each kind. server/core/own_writes.h applies it.
//
// Invariants:
//   1. Loading and a pause stop every kind that no client has caused, because a failover or a shutdown waits for the replicas
//      to reach a fixed offset.
//   2. A state that stops expiry stops every kind of expiry.
#pragma once

#include <cstdint>

namespace keel {

enum class OwnWrite : std::uint8_t {
    expiry,
    replica_expiry,  // of keys that clients wrote on a writable replica
    shared_expiry,   // of keys that are shared with other sites
    index_drop,      // of an idle TEMPORARY index, with its documents
    eviction,
    loaded_row,    // from a backing store
    store_upkeep,  // shortens the TTLs of invalidated rows, and removes the markers of saved ones
    merge,         // the records of other sites, this site's heartbeat, and the copy of SITE JOIN
    site_group,    // SITE CREATE, JOIN, FORGET and LEAVE
    feed_event,
    control_record,  // in the replication stream: settings, VERIFY, slot migration
    slot_deletion,   // of the keys of a migrated slot
    ordinary,        // any other change of data, such as an index definition from another shard
};

// A set of states. If several hold, a refusal names the first.
enum class StopState : std::uint16_t {
    none = 0,
    loading = 1 << 0,
    replica = 1 << 1,
    replica_without_limit = 1 << 2,  // a replica with replica-ignore-maxmemory yes
    pause = 1 << 3,                  // CLIENT PAUSE, a failover or a shutdown
    import_mode = 1 << 4,
    expiry_off = 1 << 5,       // DEBUG SET-ACTIVE-EXPIRE 0
    snapshot_buffer = 1 << 6,  // it is full, so removed keys would only move into it
    no_majority = 1 << 7,
    too_few_replicas = 1 << 8,  // or Sentinels
    failed_aof = 1 << 9,
    older_voter = 1 << 10,    // of a release that may not know the command
    migrate_locks = 1 << 11,  // MIGRATE is sending keys
};

constexpr StopState operator|(StopState a, StopState b) {
    return static_cast<StopState>(static_cast<std::uint16_t>(a) | static_cast<std::uint16_t>(b));
}
constexpr StopState without(StopState set, StopState removed) {
    return static_cast<StopState>(static_cast<std::uint16_t>(set) & ~static_cast<unsigned>(removed));
}
constexpr bool has_any(StopState set, StopState wanted) { return without(set, wanted) != set; }

[[nodiscard]] constexpr StopState stop_states_of(OwnWrite kind) {
    using S = StopState;
    constexpr S kStill = S::loading | S::pause;
    constexpr S kNotPrimary = kStill | S::replica;
    constexpr S kNoExpiry = kStill | S::import_mode | S::expiry_off | S::snapshot_buffer;
    // The buffer of a failing AOF would grow without limit, and a voter without a majority must not extend its history.
    constexpr S kNotDurable = S::failed_aof | S::no_majority;
    constexpr S kNoWrites = kNotPrimary | kNotDurable | S::too_few_replicas;
    switch (kind) {
        // As in Redis, keys expire and are evicted while clients' writes are refused: that frees memory.
        case OwnWrite::expiry: return kNoExpiry | S::replica;
        // The primary does not have these keys.
        case OwnWrite::replica_expiry: return kNoExpiry;
        // It adds a record to the journal, as a merge does.
        case OwnWrite::shared_expiry: return kNoExpiry | S::replica | kNotDurable;
        // It is an expiry that replicas run as a command, and it deletes keys that it does not name.
        case OwnWrite::index_drop: return kNoExpiry | kNoWrites | S::older_voter | S::migrate_locks;
        // Under import-mode the limit still holds, so the Evictor acts as under noeviction instead.
        case OwnWrite::eviction: return kStill | S::replica_without_limit | S::snapshot_buffer;
        // The database or the other site has the data, so it needs no replica. Each waits for a snapshot key by key.
        case OwnWrite::loaded_row:
        case OwnWrite::merge: return kNotPrimary | kNotDurable;
        // Stale rows must go even while writes are refused.
        case OwnWrite::store_upkeep: return kNotPrimary | S::snapshot_buffer;
        // Admission has checked the releases of the voters.
        case OwnWrite::site_group: return kNoWrites;
        // It belongs to a change that has happened. A replica, the AOF and an import bring their events with them.
        case OwnWrite::feed_event: return S::loading | S::replica | S::import_mode;
        // These change no key, or must finish a handover that has been decided.
        case OwnWrite::control_record: return kNotPrimary;
        case OwnWrite::slot_deletion: return kNotPrimary | S::snapshot_buffer;
        case OwnWrite::ordinary: break;
    }
    return kNoWrites | S::older_voter;
}

// Whether replicas and the AOF get the writes of one scope as a transaction. Otherwise each key stands alone, as the keys
// may be in different slots.
[[nodiscard]] constexpr bool is_transaction(OwnWrite kind) { return kind == OwnWrite::merge; }

}  // namespace keel
