// SPDX-License-Identifier: BSD-3-Clause
//
// One `backing-store` line at run time.
#pragma once

#include <list>
#include <set>

#include "server/stores/job_traces.h"
#include "server/stores/known_columns.h"
#include "server/stores/lifetimes.h"
#include "server/stores/load_queue.h"
#include "server/stores/row_cache.h"
#include "server/stores/writer_lifecycle.h"

namespace keel::stores {

struct Store;

// The parts that only write-through and write-behind have.
struct Writes {
    Writes(const Dependencies& deps, Store& store, std::uint64_t& last_job);

    PendingRows rows;
    StoreWriter writer;
    WriterLifecycle lifecycle;
};

struct Store {
    Store(const Dependencies& dependencies, const SlotStates& slot_states, StoreSettings configured,
          std::uint64_t& last_job);

    // All that an invalidation does, except dropping the value.
    void forget(Bytes key);
    void invalidate_all();
    // Only the timing may differ.
    void change_settings(const StoreSettings& changed);
    // They connect again, and read the settings. Unless `at_once`, each first finishes its jobs.
    void close_connectors(bool at_once);
    void warn_of_uncached_row(Bytes cause);

    // Unlike RowCache::state_of(), nothing is current on a primary that lacks the fence.
    [[nodiscard]] KeyState state_for(Bytes key, Access access) const;
    // For a request that the gate admits: a row that can be lent to it is fresh.
    [[nodiscard]] KeyState state_for_request(Bytes key, Access access) const;
    [[nodiscard]] Step step_for(Bytes key, KeyState state, Access access) const {
        return next_step(settings.mode, writes && writes->writer.has_fence(), slots.of(key), state, access,
                         state == KeyState::pending && needs_refresh(key));
    }
    [[nodiscard]] bool needs_refresh(Bytes key) const {
        return settings.holds_hashes && writes && writes->writer.needs_refresh(key) && !connectors.empty() &&
               !loads.is_breaker_open();
    }
    // A client with a cache of its own reads the key.
    void note_tracked_read(Bytes key);
    Status check_on_replica(KeyState state, Access access);
    [[nodiscard]] Error miss_error(bool is_replica) const;
    // For a step other than `run` and `load`.
    [[nodiscard]] Error wait_error(Step step) const;

    [[nodiscard]] bool lacks_fence() const { return writes && !writes->writer.has_fence() && !deps.role.is_replica; }
    [[nodiscard]] bool is_fenced() const { return writes && writes->writer.fence().phase() == Fence::Phase::refused; }
    [[nodiscard]] bool is_down() const {
        return loads.is_breaker_open() || (writes && writes->writer.is_breaker_open());
    }
    [[nodiscard]] bool has_write_job(std::int64_t now_us) const {
        return writes && !deps.loading.active() && writes->writer.has_job(now_us);
    }
    [[nodiscard]] bool has_job(std::int64_t now_us) const { return loads.has_job(now_us) || has_write_job(now_us); }

    const Dependencies& deps;
    const SlotStates& slots;
    StoreSettings settings;                       // a copy, because CONFIG SET replaces all settings
    Lifetimes longest = Lifetimes::of(settings);  // with which a cached key may have been loaded
    RowCache cache;
    LoadQueue loads;
    JobTraces traces{*this};
    KnownColumns columns{*this};
    const std::unique_ptr<Writes> writes;  // null under read-through
    std::set<std::uint64_t> connectors;    // the sessions that have asked for jobs
    std::uint64_t first_connector = 0;     // earlier sessions may have read another `timeout`
    std::int64_t schema = 0;               // the last one that a connector reported, kept for its successor
    std::int64_t next_uncached_warning_us = 0;
    bool is_reported_down = false;
    bool has_warned_of_whole_rows = false;
    bool has_untaken_write = false;  // a job of the writer is due, and no connector waits
    bool serves_stale = false;       // to the running request, for which a load has failed
    bool admits_writes = false;      // of the running request, which has passed the limit on pending keys
    struct Counters {
        std::uint64_t hits = 0;
        std::uint64_t absent_hits = 0;
        std::uint64_t misses = 0;
        std::uint64_t stale_reads = 0;
        std::uint64_t invalidations = 0;
    } counters;
};

inline constexpr ErrorText kStoreChanged{"ERR the settings of the backing store have changed. Connect again"};

using StoreList = std::list<Store>;

}  // namespace keel::stores
