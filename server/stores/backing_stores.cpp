// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/backing_stores.h"

#include <algorithm>

#include "conf/settings/process.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"

namespace keel {

namespace {

void report_breaker(stores::Store& store) {
    const bool is_down = store.loads.is_breaker_open();
    if (std::exchange(store.is_reported_down, is_down) == is_down) return;
    if (!is_down) return log_notice("Backing store '{}' answers again", store.settings.name);
    log_warning("Backing store '{}' is down: {}. Misses get STOREDOWN at once. Check keel-store and the database",
                store.settings.name, user_data(store.loads.last_failure()));
}

}  // namespace

BackingStores::BackingStores(stores::Dependencies dependencies) : deps(std::move(dependencies)), gate_(deps, stores_) {
    for (const StoreSettings& store : deps.settings.stores.all) stores_.emplace_back(deps, store, last_job_);
}

Status BackingStores::check_settings(const SettingsView& settings) {
    for (const StoreSettings& store : settings.stores.all) {
        if (settings.cluster_enabled) return Error{"backing-store is not supported in cluster mode"};
        if (store.db >= settings.process.databases) {
            return Error{fmt::format("Backing store '{}' names db {}, but `databases` is {}", store.name, store.db,
                                     settings.process.databases)};
        }
    }
    return {};
}

// After a restart or a promotion, the data may lack invalidations.
void BackingStores::on_role_change() {
    was_serving_ = is_serving();
    for (stores::Store& store : stores_) {
        store.invalidate_all();
        if (was_serving_) continue;
        store.cache.stop_sweep();
        store.loads.fail_all(store.loads.down_error("the server is no longer a primary"));
        store.loads.close_breaker();
        store.is_reported_down = false;
    }
}

void BackingStores::settle() {
    settled_us_ = deps.clock.steady_us();
    bool has_job = false;
    for (stores::Store& store : all()) {
        store.loads.tick(settled_us_, deps.pause.active());
        report_breaker(store);
        has_job = has_job || store.loads.has_job(settled_us_);
    }
    if (has_job) deps.waiters.check(WaitReason::store_job);
    gate_.work();
}

bool BackingStores::work() {
    for (stores::Store& store : all()) {
        store.cache.run_timers(settled_us_);
        if (store.cache.is_sweeping() && may_sweep()) store.cache.sweep();
    }
    if (deps.effects.empty()) return false;
    deps.executor.drain_effects();
    return true;
}

std::int64_t BackingStores::next_work_us(std::int64_t now_us) const {
    std::int64_t next_us = kNeverUs;
    for (const stores::Store& store : stores_) {
        if (store.cache.is_sweeping() && may_sweep()) return now_us;
        next_us = std::min({next_us, store.loads.next_tick_us(), store.cache.next_timer_us()});
        // A job that was due in settle() waits for a connector to ask.
        if (!store.loads.has_job(settled_us_)) next_us = std::min(next_us, store.loads.next_job_us());
    }
    return std::max(next_us, now_us);
}

void BackingStores::on_disconnect(const Session& session) {
    for (stores::Store& store : stores_) {
        if (store.connectors.erase(session.id) == 0) continue;
        store.loads.on_connector_lost(session.id);
        settled_us_ = -1;  // its jobs are due
    }
}

void BackingStores::reset_counters() {
    for (stores::Store& store : stores_) {
        store.counters = {};
        store.loads.counters = {};
    }
}

}  // namespace keel
