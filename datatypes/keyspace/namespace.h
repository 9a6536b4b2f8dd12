// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of one namespace in one database: their number and bytes, their ages, and the indexes that its settings need.
// The keys stay in the database's table, and the indexes point to their entries.
//
//     counts       every key is charged its entry, its value and its share of the database's tables
//     candidates   the keys that its policy may evict, if a limit applies
//     order        its keys in byte order, with `ordered yes`
//
// Invariant: a part that is not pending covers exactly the namespace's keys. A pending part covers those that the
// background scan has visited, and a key is visited before it changes (database_namespaces.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "conf/settings/namespaces.h"
#include "datatypes/keyspace/age.h"
#include "datatypes/keyspace/key_table.h"
#include "datatypes/keyspace/ordered_keys.h"

namespace keel {

class Database;
class LazyFree;

struct NamespaceCounters {
    std::uint64_t hits = 0;
    std::uint64_t misses = 0;
    std::uint64_t expired = 0;
    std::uint64_t evicted = 0;
    std::uint64_t refused = 0;  // requests, at its own limit
};

// Of all namespaces.
struct ChargeTotals {
    std::uint64_t bytes = 0;
    std::uint64_t net_change = 0;  // by writes and removals but not by scans, modulo 2^64
};

// The bytes that a key counts against its namespace's limit, without the namespace's indexes. O(1)
[[nodiscard]] std::uint64_t charge_of(const Entry& entry);
// The part of all those charges that stands for the tables of the database.
[[nodiscard]] std::uint64_t charged_table_bytes(const Database& db);

class Namespace {
  public:
    enum Part : std::uint8_t { kCounts = 1, kCandidates = 2, kOrder = 4, kAllParts = 7 };

    // `server_ages` is given for `default`, which all databases share.
    Namespace(LazyFree& lazy_free, ChargeTotals& totals, Ages* server_ages = nullptr)
        : lazy_free_(lazy_free), totals_(totals), ages_(server_ages != nullptr ? *server_ages : own_ages_) {}
    ~Namespace() { totals_.bytes -= bytes_in_total_; }
    Namespace(const Namespace&) = delete;
    Namespace& operator=(const Namespace&) = delete;

    // Resets the parts that the new settings outdate. `candidates`: the keys that an Evictor needs to find.
    void configure(const NamespaceSettings& settings, const Memory& server, EvictableKeys candidates);

    [[nodiscard]] const NamespaceSettings& settings() const { return settings_; }
    [[nodiscard]] bool is_default() const { return &ages_ != &own_ages_; }
    [[nodiscard]] const EvictionPolicy& policy() const { return policy_; }
    [[nodiscard]] Ages& ages() const { return ages_; }

    [[nodiscard]] std::uint64_t keys() const { return keys_; }
    // With the indexes. The running command's changes are added when it ends.
    [[nodiscard]] std::uint64_t bytes() const;
    [[nodiscard]] bool is_over_limit() const { return settings_.max_bytes != 0 && bytes() > settings_.max_bytes; }
    [[nodiscard]] const KeyTable& candidates() const { return candidates_; }
    [[nodiscard]] bool has_candidate_index() const { return candidate_rule_ != EvictableKeys::none; }
    // Null unless it is ordered. It is incomplete while kOrder is pending.
    [[nodiscard]] const OrderedKeys* order() const { return order_.get(); }
    [[nodiscard]] bool is_pending(Part parts = kAllParts) const { return (pending_ & parts) != 0; }
    // The keys that the reuse policies count as the size of the cache.
    [[nodiscard]] std::size_t evictable_keys() const { return has_candidate_index() ? candidates_.size() : keys_; }

    NamespaceCounters counters;

    // ---- For DatabaseNamespaces and OpenCharges

    // Empties the parts, and makes them pending.
    void reset(unsigned parts);
    // Whether a part was reset since the scan began.
    [[nodiscard]] bool needs_new_scan() const { return needs_new_scan_; }
    void begin_scan();
    void finish_scan() { pending_ = 0; }
    // Adds a key that the scan has visited to the pending parts.
    void catch_up(Entry& entry);
    // The caller charges the key.
    void insert(Entry& entry, std::uint64_t hash);
    void remove(const Entry& entry, std::uint64_t hash, std::uint64_t charge);
    // Both entries have the same key, and are readable.
    void replace(const Entry& old, Entry& fresh, std::uint64_t hash);
    void recharge(std::uint64_t before, std::uint64_t after);
    void pause_resize(bool on) { candidates_.pause_resize(on); }

    // ---- For the Compactor. Each moves one part of an index and advances its argument. False at the end.

    bool compact_candidates(std::uint64_t& segment);
    bool compact_order(std::string& from) { return order_ != nullptr && order_->compact(from); }

    // For tests: compares the parts with the keys that they should cover. O(keys)
    [[nodiscard]] bool matches(std::span<const Entry* const> entries) const;

  private:
    [[nodiscard]] bool is_candidate(const Entry& entry) const {
        return candidate_rule_ == EvictableKeys::all ||
               (candidate_rule_ == EvictableKeys::with_ttl && entry.has_deadline());
    }
    // A feed may have another prefix.
    [[nodiscard]] bool is_in_order(const Entry& entry) const {
        return order_ != nullptr && entry.key().starts_with(settings_.prefix);
    }

    void update_total();

    LazyFree& lazy_free_;
    ChargeTotals& totals_;
    std::uint64_t bytes_in_total_ = 0;
    NamespaceSettings settings_;
    EvictionPolicy policy_ = EvictionPolicy::noeviction;
    EvictableKeys candidate_rule_ = EvictableKeys::none;
    unsigned pending_ = kCounts;
    bool needs_new_scan_ = true;
    std::uint64_t keys_ = 0;
    std::uint64_t charges_ = 0;
    KeyTable candidates_;
    std::unique_ptr<OrderedKeys> order_;
    Ages own_ages_;
    Ages& ages_;
};

}  // namespace keel
