// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/backing_stores.h"

#include <algorithm>

#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "server/audit/audit_log.h"

namespace keel {

namespace {

void report_breaker(stores::Store& store) {
    const bool is_down = store.is_down();
    if (std::exchange(store.is_reported_down, is_down) == is_down) return;
    if (!is_down) return log_notice("Backing store '{}' answers again", store.settings.name);
    if (!store.loads.is_breaker_open()) {
        return log_warning("Backing store '{}' cannot save: {}. Check keel-store and the database", store.settings.name,
                           user_data(store.writes->writer.last_failure()));
    }
    log_warning("Backing store '{}' is down: {}. Misses get STOREDOWN at once. Check keel-store and the database",
                store.settings.name, user_data(store.loads.last_failure()));
}

bool has_keys_in_slots(const Database& db, const SlotFilter& slots) {
    for (std::uint16_t slot = 0; slot < kSlotCount; ++slot) {
        if (slots[slot] && db.slot_size(slot) != 0) return true;
    }
    return false;
}

}  // namespace

BackingStores::BackingStores(stores::Dependencies dependencies)
    : Service(dependencies.services, Order::stores),
      deps(std::move(dependencies)),
      slots_(deps),
      gate_(deps, stores_),
      guard_(deps, stores_, gate_),
      drains_(stores_, slots_),
      have_slots_changed_(deps.cluster != nullptr) {}

CachedRows::Rule BackingStores::eviction_rule() const {
    if (!deps.role.is_replica) return stores_.empty() ? Rule::by_policy : Rule::droppable;
    return deps.keyspace.pinned.empty() ? Rule::by_policy : Rule::needed;
}

// Under read-through, the replication stream has only whole rows.
bool BackingStores::is_row(int db, Bytes key) const {
    return std::ranges::any_of(stores_, [&](const stores::Store& store) {
        return store.settings.db == db && key.starts_with(store.settings.prefix) &&
               (store.writes || !deps.role.is_replica);
    });
}

// After a restart or a promotion, the data may lack invalidations.
void BackingStores::on_role_change() {
    was_serving_ = is_serving();
    follow_primary_lifetimes();
    for (stores::Store& store : stores_) {
        store.invalidate_all();
        if (was_serving_) continue;
        store.cache.stop_sweep();
        if (store.writes && deps.role.is_replica) store.writes->lifecycle.stop();
        store.loads.fail_all(store.loads.down_error("the server is no longer a primary"));
        store.loads.close_breaker();
        store.is_reported_down = false;
    }
}

// Another shard may have changed the rows of a slot, and an invalidation does not reach keys that are being imported.
void BackingStores::follow_slots() {
    have_slots_changed_ = false;
    const stores::SlotStates::Changes changes = slots_.take_changes();
    if (!changes.has_regained || !is_serving()) return;
    for (stores::Store& store : stores_) {
        store.loads.invalidate_all();
        store.cache.forget_all();
        if (!has_keys_in_slots(deps.keyspace.db(store.settings.db), changes.acquired)) continue;
        store.invalidate_all();
        if (store.writes) store.writes->lifecycle.scan_again();
    }
}

// Without the fence, the request waits for it here, because a deposed primary of this shard can still write the row.
bool BackingStores::counts_as_present(int db, Bytes key) {
    const stores::Store* const store = stores::BackedKeys{all()}.store_of(db, key);
    return store != nullptr && (store->lacks_fence() || store->cache.state_of(key) == stores::KeyState::pending);
}

Result<bool> BackingStores::drain(std::uint64_t migration, const SlotFilter& slots) {
    follow_role();
    return drains_.poll(migration, slots, deps.clock.steady_us());
}

void BackingStores::end_drain(std::uint64_t migration) {
    drains_.end(migration);
    gate_.note_progress();
}

void BackingStores::settle() {
    settled_us_ = deps.clock.steady_us();
    if (stores_.size() > 1) share_commits();
    if (seen_primary_profile_ != deps.primary_profile) follow_primary_lifetimes();
    for (stores::Store& store : all()) {
        store.loads.tick(settled_us_, deps.pause.active());
        if (store.writes && is_serving()) store.writes->writer.tick(settled_us_, deps.pause.active());
        if (!store.traces.empty()) store.traces.sweep(settled_us_);
        report_breaker(store);
    }
    resume_clients();
    if (std::ranges::any_of(stores_, [this](const stores::Store& store) { return store.has_job(settled_us_); }))
        deps.waiters.check(WaitReason::store_job);
    for (stores::Store& store : stores_) store.has_untaken_write = store.has_write_job(settled_us_);
}

// A rejected row may have lacked a parent row of another store.
void BackingStores::share_commits() {
    std::uint64_t sum = 0;
    for (const stores::Store& store : stores_) sum += store.writes ? store.writes->writer.counters.batches : 0;
    if (std::exchange(seen_batches_, sum) == sum) return;
    for (stores::Store& store : stores_) {
        if (store.writes) store.writes->writer.retries().on_commit();
    }
}

std::uint64_t BackingStores::progress() const {
    std::uint64_t sum = 0;
    for (const stores::Store& store : stores_) sum += store.writes ? store.writes->writer.progress() : 0;
    return sum;
}

void BackingStores::resume_clients() {
    if (const std::uint64_t now = progress(); std::exchange(seen_progress_, now) != now) {
        deps.audit.record_commits();
        deps.held_replies.release_saved();
        deps.waiters.check(WaitReason::store_sync);
        gate_.note_progress();
    }
    for (stores::Store& store : stores_) {
        if (store.writes && !deps.waiters.any(WaitReason::store_sync)) store.writes->writer.end_syncs();
    }
    gate_.work(settled_us_);
}

bool BackingStores::work() {
    for (stores::Store& store : all()) {
        store.cache.run_timers(settled_us_);
        if (store.cache.is_sweeping() && may_write()) store.cache.sweep();
        if (is_serving() && !store.cache.is_sweeping()) store.longest = stores::Lifetimes::of(store.settings);
        if (store.writes && may_write()) store.writes->lifecycle.work(settled_us_);
    }
    if (deps.effects.empty()) return false;
    deps.executor.drain_effects();  // without a scope, because the timers notify tracking clients in any state
    return true;
}

std::int64_t BackingStores::next_work_us(std::int64_t now_us) const {
    std::int64_t next_us = progress() != seen_progress_ ? now_us : gate_.next_work_us();
    for (const stores::Store& store : stores_) {
        if (store.cache.is_sweeping() && may_write()) return now_us;
        next_us = std::min({next_us, store.loads.next_tick_us(), store.cache.next_timer_us()});
        // A job that was due in settle() waits for a connector to ask.
        if (!store.loads.has_job(settled_us_)) next_us = std::min(next_us, store.loads.next_job_us());
        if (!store.writes || !is_serving()) continue;
        const stores::StoreWriter& writer = store.writes->writer;
        next_us = std::min({next_us, writer.next_tick_us(), store.has_untaken_write ? kNeverUs : writer.next_job_us(),
                            may_write() ? store.writes->lifecycle.next_work_us(now_us) : kNeverUs});
    }
    return std::max(next_us, now_us);
}

void BackingStores::on_disconnect(Session& session) {
    for (stores::Store& store : stores_) {
        if (store.connectors.erase(session.id) == 0) continue;
        store.columns.withdraw(session.id);
        store.loads.on_connector_lost(session.id);
        if (store.writes) store.writes->writer.on_connector_lost(session.id, deps.clock.steady_us());
        store.traces.sweep(settled_us_);
        settled_us_ = -1;  // its jobs are due
    }
}

void BackingStores::log_unsaved_keys() const {
    for (const stores::Store& store : stores_) {
        const std::size_t count = store.writes ? store.writes->writer.pending().key_count() : 0;
        if (count == 0 || store.settings.mode != StoreMode::write_behind) continue;
        log_warning(
            "Backing store '{}' has {} unsaved keys. Keep the AOF and the backing-store line until a restart or a "
            "failover has saved them",
            store.settings.name, count);
    }
}

void BackingStores::reset_counters() {
    for (stores::Store& store : stores_) {
        store.counters = {};
        store.loads.counters = {};
        if (store.writes) store.writes->writer.counters = {};
    }
}

}  // namespace keel
