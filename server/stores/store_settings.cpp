// SPDX-License-Identifier: BSD-3-Clause
//
// How the stores follow the setting `backing-store`, at startup and after CONFIG SET.
//
//     CONFIG SET ─> check_settings() ─> check_removals() and the other hooks ─> apply_settings()
//
// Invariant: a store is removed only when it has no pending key, and no request waits for it.
#include <fmt/core.h>

#include <algorithm>

#include "conf/settings/aof.h"
#include "conf/settings/cluster.h"
#include "conf/settings/process.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/replication/replicator.h"
#include "server/stores/backing_stores.h"
#include "server/stores/delete_marker.h"

namespace keel {

namespace {

bool profile_has_store(Bytes text, const std::string& name) {
    const profile::Profile settings = profile::parse(text).value_or(profile::Profile{});
    const auto stores = settings.find("backing-store");
    return stores != settings.end() && stores->second.members.contains(name);
}

}  // namespace

Status BackingStores::check_settings(const SettingsView& settings) {
    for (const StoreSettings& store : settings.stores.all) {
        if (store.mode == StoreMode::write_behind && !settings.aof.enabled)
            return Error{fmt::format("Backing store '{}' is write-behind, which needs `appendonly yes`", store.name)};
        const int databases = settings.cluster_enabled ? settings.cluster.databases : settings.process.databases;
        if (store.db >= databases) {
            return Error{fmt::format("Backing store '{}' names db {}, but `{}` is {}", store.name, store.db,
                                     settings.cluster_enabled ? "cluster-databases" : "databases", databases)};
        }
    }
    return {};
}

const StoreSettings* BackingStores::settings_of(const stores::Store& store) const {
    const std::vector<StoreSettings>& configured = deps.settings.stores.all;
    const auto found = std::ranges::find(configured, store.settings.name, &StoreSettings::name);
    return found == configured.end() ? nullptr : &*found;
}

Status BackingStores::check_removals() {
    for (const stores::Store& store : all()) {
        if (settings_of(store) == nullptr) {
            KEEL_TRY(check_removal(store));
        }
    }
    return {};
}

Status BackingStores::check_removal(const stores::Store& store) const {
    const std::string& name = store.settings.name;
    if (deps.role.is_replica) {
        if (!profile_has_store(deps.primary_profile, name)) return {};
        return Error{fmt::format("the primary still has backing store '{}'. Remove it there first", name)};
    }
    if (store.writes && (store.writes->writer.pending().key_count() != 0 || store.writes->lifecycle.is_scanning())) {
        return Error{fmt::format(
            "backing store '{0}' has unsaved writes. Stop its writers, and wait for STORE SYNC {0} 0", name)};
    }
    // An open breaker has only probes. The other waits do not record their store.
    const bool has_loads = store.loads.size() != 0 && !store.loads.is_breaker_open();
    const bool awaits_fence = store.lacks_fence() && deps.waiters.any(WaitReason::store_load);
    if (has_loads || awaits_fence || (store.writes && (deps.waiters.any(WaitReason::store_sync) || drains_.any())))
        return Error{fmt::format("requests are waiting for backing store '{}'. Stop its clients, and try again", name)};
    return {};
}

// It starts as after a promotion: the keys under its prefix become stale, and its writer scans for pending ones.
void BackingStores::add_store(const StoreSettings& settings) {
    stores::Store& store = stores_.emplace_back(deps, slots_, settings, last_job_);
    if (was_serving_) store.invalidate_all();
    // The fence row of an earlier store of this name would vouch for existing keys. At startup, no key is loaded yet.
    if (store.writes && !deps.role.is_replica && deps.keyspace.db(settings.db).size() != 0)
        store.writes->writer.set_doubts_pending(true);
    // Without the store, this replica may have evicted or changed rows that its primary will write to.
    if (store.writes && !deps.replicator.node().divergence_text().empty()) deps.replicator.break_history();
}

void BackingStores::apply_settings() {
    for (auto store = stores_.begin(); store != stores_.end();) {
        if (const StoreSettings* const settings = settings_of(*store)) {
            store++->change_settings(*settings);
            continue;
        }
        log_notice("Backing store '{}' is removed. Its cached keys stay until they expire", store->settings.name);
        store->close_connectors(true);
        store = stores_.erase(store);
        seen_progress_ = UINT64_MAX;
        gate_.on_store_removed();
    }
    for (const StoreSettings& settings : deps.settings.stores.all) {
        const auto has_name = [&settings](const stores::Store& store) { return store.settings.name == settings.name; };
        if (std::ranges::none_of(stores_, has_name)) add_store(settings);
    }
    pin_pending_keys();
    follow_primary_lifetimes();
}

void BackingStores::pin_pending_keys() {
    deps.keyspace.pinned = {};
    for (const stores::Store& store : stores_) {
        if (!store.writes) continue;
        deps.keyspace.pinned.add(store.settings.db, store.settings.prefix);
        deps.keyspace.pinned.add(store.settings.db, stores::kMarkerPrefix);
        if (store.settings.holds_hashes) deps.keyspace.pinned.add(store.settings.db, stores::kChangeMarkerPrefix);
    }
}

// Shorter lifetimes are published once the sweep has cut the older TTLs.
std::optional<profile::Setting> BackingStores::published_lifetimes() const {
    if (stores_.empty()) return std::nullopt;
    profile::Members members;
    for (const stores::Store& store : stores_) members[store.settings.name].text = store.longest.text();
    return profile::with_members(profile::Kind::allowed, std::move(members));
}

// An earlier release publishes nothing. It is assumed to have the longest lifetimes that this replica has had.
void BackingStores::follow_primary_lifetimes() {
    seen_primary_profile_ = deps.primary_profile;
    const profile::Profile primary = profile::parse(deps.primary_profile).value_or(profile::Profile{});
    for (stores::Store& store : stores_) {
        const auto own = stores::Lifetimes::of(store.settings);
        const auto loaded_with = stores::Lifetimes::find(primary, store.settings.name).value_or(store.longest);
        store.cache.set_extra_stale(deps.role.is_replica ? loaded_with.stale_ttl_s(own) - own.stale_s : 0);
    }
}

}  // namespace keel
