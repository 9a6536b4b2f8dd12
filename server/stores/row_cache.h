// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of one backing store. They are ordinary data, so RDB files, the AOF and replicas need no new format:
//
//     loaded ├──────── fresh ────────┼──── stale ────┤ expires
//
// To make all keys stale, a sweep cuts their TTLs, which also tells replicas and client-side caches. Until it ends, only
// the keys that were loaded since it began are fresh. This compares no clocks, so it also holds after a failover.
//
// A row that is not cached, but still has a copy in LoadedRows, is lent to the keyspace while a request runs.
//
// Invariants:
//   1. A key without a TTL is pending (pending_rows.h) or older than the store, and is never replaced or dropped here.
//      Nor is a key that a slot migration is importing.
//   2. The AOF and replicas get a lent row only if a write command uses it, and then before that command.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>

#include "conf/settings/stores.h"
#include "server/stores/absent_keys.h"
#include "server/stores/access_rule.h"
#include "server/stores/dependencies.h"
#include "server/stores/freshness_timers.h"
#include "server/stores/loaded_rows.h"

namespace keel::stores {

class RowCache {
  public:
    RowCache(const Dependencies& deps, const StoreSettings& settings) : deps_(deps), settings_(settings) {}

    [[nodiscard]] KeyState state_of(const Key& key) const;
    [[nodiscard]] bool is_in_memory(const Key& key) const { return db().peek(key) != nullptr; }
    // On a replica, whose keys have the TTLs of its primary: they turn stale so much earlier.
    void set_extra_stale(std::int64_t seconds) { extra_stale_ms_ = seconds * 1000; }
    // A client with a cache of its own reads the key. If that is pending, it turns stale no later than the given time.
    void note_tracked_read(const Key& key, UnixMs pending_stale_at);

    // The changes below leave effects for the caller to drain. `key` must live until then.

    // `row`: the string, or the fields and values of the hash.
    Status put(Bytes key, std::span<const Bytes> row);
    void put_absent(Bytes key);
    // Returns true if a value was dropped.
    bool drop(Bytes key);
    // Both forget what is known of keys that are not in memory.
    void forget(Bytes key);
    void forget_all() {
        absent_.expire_all();
        loaded_.forget_all();
    }
    void note_pending(Bytes key) {
        absent_.remove(key);
        loaded_.forget(key);
    }
    // A pending key has been saved. It turns stale at this time, or after `fresh`. Returns false if it has no value.
    bool make_clean(Bytes key, UnixMs stale_at);
    void make_all_stale();
    void stop_sweep();

    // Copies a loaded row for the requests that wait for it. Null if there are too many such rows.
    [[nodiscard]] LoadedRows::RowPtr hold(Bytes key, std::span<const Bytes> row);
    // Fails where put() would.
    [[nodiscard]] Status check_row(std::span<const Bytes> row) const;
    [[nodiscard]] bool can_lend(const Key& key) const;
    // Does nothing if the key is in memory.
    void lend(Bytes key);
    // Before a write: a lent row stays, as if it had been cached.
    void keep_lent(Bytes key);
    void take_back_lent();

    // A short step of each.
    void run_timers(std::int64_t now_us);
    void sweep();
    [[nodiscard]] bool is_sweeping() const { return is_sweeping_; }
    [[nodiscard]] std::int64_t next_timer_us() const {
        return timers_.has_due(deps_.keyspace.now(), max_list_bytes()) ? 0 : absent_.next_expiry_us(max_list_bytes());
    }
    [[nodiscard]] std::size_t absent_count() const { return absent_.size(); }

  private:
    [[nodiscard]] Database& db() const { return deps_.keyspace.db(settings_.db); }
    [[nodiscard]] UnixMs stale_from_now() const { return deps_.keyspace.now() + UnixMs{settings_.stale_s} * 1000; }
    [[nodiscard]] std::size_t max_list_bytes() const;
    [[nodiscard]] Entry* find_to_change(const Key& key) const;
    [[nodiscard]] UnixMs deadline_of_load() const { return stale_from_now() + UnixMs{settings_.fresh_s} * 1000; }
    [[nodiscard]] Result<ValueRef> value_of_row(std::span<const Bytes> row) const;
    using Commands = std::vector<std::vector<std::string>>;
    [[nodiscard]] Commands commands_to_put(Bytes key, std::span<const Bytes> row, UnixMs deadline) const;
    void make_stale(Bytes key);
    void forget_loaded_in_sweep();
    void warn_if_marker(Bytes name);

    const Dependencies& deps_;
    const StoreSettings& settings_;
    AbsentKeys absent_;
    FreshnessTimers timers_;
    LoadedRows loaded_;
    std::map<Bytes, LoadedRows::RowPtr> lent_;  // a key points into its row
    UnixMs extra_stale_ms_ = 0;
    bool is_sweeping_ = false;
    bool sweeps_again_ = false;  // it was restarted in the middle of a pass
    std::uint64_t swept_keys_ = 0;
    std::uint64_t cursor_ = 0;
    std::set<std::string, std::less<>> loaded_in_sweep_;
    bool has_warned_ = false;
    bool has_warned_of_marker_ = false;
};

}  // namespace keel::stores
