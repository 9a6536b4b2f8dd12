// SPDX-License-Identifier: BSD-3-Clause
//
// All namespaces of a Keyspace, which has this object only while one is configured or `maxmemory` is set. The keys outside
// them form `default`, which has a part in each database.
//
//     Namespaces ─┬─ Namespace, by name
//                 ├─ DatabaseNamespaces, by database ── its part of `default`
//                 ├─ ScanHandles
//                 └─ OpenCharges
//
// Invariant: a namespace belongs to the number of a database, also after SWAPDB.
//
// Not here: limits and consistency levels (server/namespaces), and which keys are evicted (evict.h).
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "conf/settings_view.h"
#include "datatypes/keyspace/database_namespaces.h"
#include "datatypes/keyspace/scan_handles.h"
#include "protocol/base/result.h"

namespace keel {

class Keyspace;

class Namespaces {
  public:
    Namespaces(Keyspace& keyspace, LazyFree& lazy_free);
    ~Namespaces();
    Namespaces(const Namespaces&) = delete;
    Namespaces& operator=(const Namespaces&) = delete;

    // A namespace keeps its address while it keeps its name.
    void configure(const SettingsView& settings);

    // In the order of the settings, and without `default`.
    [[nodiscard]] std::span<const std::unique_ptr<Namespace>> named() const { return named_; }
    [[nodiscard]] Namespace* find(Bytes name) const;
    [[nodiscard]] DatabaseNamespaces& in(int db) const { return *databases_[static_cast<std::size_t>(db)]; }
    [[nodiscard]] ScanHandles& scan_handles() { return scan_handles_; }

    // The sum of Namespace::bytes(), or while a scan runs, the last such sum plus the changes since. O(1)
    [[nodiscard]] std::uint64_t bytes() const { return is_scanning_ ? bytes_during_scan() : totals_.bytes; }
    // An estimate in place of that last sum, for the first scan.
    void assume_bytes(std::uint64_t bytes) { base_bytes_ = bytes - totals_.net_change; }

    // O(databases)
    struct Totals {
        std::uint64_t keys = 0;
        std::uint64_t bytes = 0;
        NamespaceCounters counters{};
        bool is_pending = false;
    };
    [[nodiscard]] Totals default_totals() const;
    void reset_counters();

    // ---- The background scan

    [[nodiscard]] bool is_scanning() const { return is_scanning_; }
    void scan(const Clock& clock, std::int64_t budget_us);
    // Completes the scan of a small keyspace.
    void scan_few_keys();
    // For tests: completes the scan, and compares all counts and indexes with the keys. O(keys)
    [[nodiscard]] Status check();

    // ---- For Keyspace

    void set_now(UnixMs now_ms);
    // After the two databases have exchanged their numbers.
    void on_swap(int a, int b);

  private:
    [[nodiscard]] std::uint64_t bytes_during_scan() const;
    bool step();
    void start_scan(int db);

    Keyspace& keyspace_;
    LazyFree& lazy_free_;
    ChargeTotals totals_;
    std::uint64_t base_bytes_ = 0;
    OpenCharges charges_;
    ScanHandles scan_handles_;
    std::vector<std::unique_ptr<Namespace>> named_;
    std::vector<std::unique_ptr<DatabaseNamespaces>> databases_;
    bool is_scanning_ = false;
    int scanned_db_ = 0;  // no earlier one has a scan
    std::int64_t now_s_ = 0;
};

}  // namespace keel
