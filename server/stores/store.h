// SPDX-License-Identifier: BSD-3-Clause
//
// One `backing-store` line at run time.
#pragma once

#include <deque>
#include <set>

#include "server/stores/load_queue.h"
#include "server/stores/row_cache.h"

namespace keel::stores {

struct Store {
    Store(const Dependencies& deps, StoreSettings configured, std::uint64_t& last_job)
        : settings(std::move(configured)),
          cache(deps, settings),
          loads(settings.name, std::int64_t{settings.timeout_ms} * 1000, deps.random, last_job) {}

    // All that an invalidation does, except dropping the value.
    void forget(Bytes key) {
        ++counters.invalidations;
        loads.invalidate(key);
        cache.forget_absent(key);
    }
    void invalidate_all() {
        loads.invalidate_all();
        cache.make_all_stale();
    }

    const StoreSettings settings;  // a copy, because CONFIG SET replaces all settings
    RowCache cache;
    LoadQueue loads;
    std::set<std::uint64_t> connectors;  // the sessions that have asked for jobs
    bool is_reported_down = false;
    bool serves_stale = false;  // to the running request, for which a load has failed
    struct Counters {
        std::uint64_t hits = 0;
        std::uint64_t absent_hits = 0;
        std::uint64_t misses = 0;
        std::uint64_t stale_reads = 0;
        std::uint64_t invalidations = 0;
    } counters;
};

using StoreList = std::deque<Store>;

}  // namespace keel::stores
