// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store.h"

#include <fmt/core.h>

#include "protocol/base/log.h"
#include "protocol/resp/errors.h"
#include "server/replication/replicator.h"

namespace keel::stores {

Writes::Writes(const Dependencies& deps, Store& store, std::uint64_t& last_job)
    : rows(deps, store.settings, store.slots, store.cache),
      writer(store.settings, rows, store.loads, deps.random, last_job),
      lifecycle(deps, store.settings, store.slots, rows, writer) {}

Store::Store(const Dependencies& dependencies, const SlotStates& slot_states, StoreSettings configured,
             std::uint64_t& last_job)
    : deps(dependencies),
      slots(slot_states),
      settings(std::move(configured)),
      cache(deps, settings),
      loads(settings.name, std::int64_t{settings.timeout_ms} * 1000, deps.random, last_job),
      writes(settings.is_writable() ? std::make_unique<Writes>(deps, *this, last_job) : nullptr) {}

void Store::forget(Bytes key) {
    ++counters.invalidations;
    loads.invalidate(key);
    cache.forget(key);
    if (writes) writes->writer.invalidate(key);
}

void Store::invalidate_all() {
    loads.invalidate_all();
    cache.make_all_stale();
    if (writes) writes->writer.invalidate_all();
}

// The TTL of a key does not say with which lifetimes it was loaded. Under longer ones, it only seems older than it is.
void Store::change_settings(const StoreSettings& changed) {
    const StoreSettings old = std::exchange(settings, changed);
    longest = {std::max<std::int64_t>(longest.fresh_s, settings.fresh_s),
               std::max<std::int64_t>(longest.stale_s, settings.stale_s)};
    if (!deps.role.is_replica && (settings.fresh_s < old.fresh_s || settings.stale_s < old.stale_s)) invalidate_all();
    if (settings.absent_s < old.absent_s) cache.forget_all();
    if (settings.delay_ms < old.delay_ms) writes->writer.end_delays();
    if (settings.timeout_ms == old.timeout_ms) return;
    loads.set_timeout(std::int64_t{settings.timeout_ms} * 1000);
    close_connectors(false);
}

void Store::close_connectors(bool at_once) {
    first_connector = deps.clients.reserve_id();
    for (const std::uint64_t id : std::vector(connectors.begin(), connectors.end())) {
        Session* const session = deps.clients.find(id);
        if (session == nullptr || (!at_once && session->parked != Parked::blocked)) continue;
        deps.waiters.cancel(id, kStoreChanged);
        deps.clients.close(*session, true);
    }
}

void Store::warn_of_uncached_row(Bytes cause) {
    constexpr std::int64_t kRepeatUs = 60'000'000;
    const std::int64_t now_us = deps.clock.steady_us();
    if (now_us < next_uncached_warning_us) return;
    next_uncached_warning_us = now_us + kRepeatUs;
    log_warning("Backing store '{}' cannot cache the rows that it loads, so each read queries the database: {}",
                settings.name, cause);
}

KeyState Store::state_for_request(Bytes key, Access access) const {
    const KeyState state = state_for(key, access);
    if (state != KeyState::missing || access == Access::overwrite || access == Access::migrate) return state;
    return cache.can_lend(key) && !lacks_fence() && may_cache(slots.of(key), state, false) ? KeyState::fresh : state;
}

KeyState Store::state_for(Bytes key, Access access) const {
    if (access == Access::overwrite)  // only this difference matters, and the index is faster
        return writes->writer.pending().find(key) ? KeyState::pending : KeyState::missing;
    // DEBUG RELOAD can remove a value that is being saved.
    if (is_write(access) && settings.mode == StoreMode::write_through && writes->writer.pending().find(key))
        return KeyState::pending;
    const KeyState state = cache.state_of(key);
    if (!lacks_fence() || (state != KeyState::fresh && state != KeyState::absent)) return state;
    return state == KeyState::fresh && settings.stale_s != 0 ? KeyState::stale : KeyState::missing;
}

void Store::note_tracked_read(Bytes key) {
    const PendingWrites::Key* const pending = writes ? writes->writer.pending().find_key(key) : nullptr;
    const bool is_hash = pending != nullptr && pending->hash;
    cache.note_tracked_read(key, is_hash ? writes->writer.hashes().stale_at(*pending->hash) : INT64_MAX);
}

Status Store::check_on_replica(KeyState state, Access access) {
    // A restarted primary may have missed invalidations, or hold write-through values that were never committed.
    if (deps.replicator.asks_again()) return errors::kLoading;
    if (is_write(access) || access == Access::migrate)
        return Error{fmt::format("READONLY the keys of backing store '{}' are written on the primary", settings.name)};
    if (state != KeyState::stale && state != KeyState::missing) return {};
    ++counters.misses;
    return miss_error(true);
}

Error Store::miss_error(bool is_replica) const {
    return Error{fmt::format("STOREMISS the key is not loaded from backing store '{}'. {}{}", settings.name,
                             is_replica ? "Read it from the primary" : "Declare it as a key of the script",
                             is_replica || writes ? "" : ", and do not delete it before reading it")};
}

Error Store::wait_error(Step step) const {
    if (step == Step::await_handover) return Error{"TRYAGAIN The slot is being handed over to another node"};
    if (step == Step::await_save) return writes->writer.wait_error("has not saved an earlier write of the key");
    return writes->writer.wait_error(connectors.empty() ? "has no connector, and so has not taken the fence"
                                                        : "has not taken the fence");
}

}  // namespace keel::stores
