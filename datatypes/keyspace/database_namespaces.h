// SPDX-License-Identifier: BSD-3-Clause
//
// The namespaces of one database: finds the one of a key, and keeps their counts and indexes current.
//
//     routes, sorted   | "cache:" | "changes" (exact) | "changes{" | "order:" |     any other key: default
//
// After a change of the settings, a PointInTimeScan fills the pending parts (namespace.h). It visits each key once, and
// before that key changes, so the calls below treat pending parts like complete ones.
//
// Invariants:
//   1. No prefix among the routes begins another route.
//   2. There is a scan while a namespace has a pending part.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "datatypes/keyspace/namespace.h"
#include "datatypes/keyspace/open_charges.h"
#include "datatypes/keyspace/point_in_time_scan.h"

namespace keel {

// A string inside its entry changes its size only in Database::put(), so the before-write hook need not open() it.
[[nodiscard]] inline bool keeps_its_charge(const Entry& entry) { return entry.has_inline_text() || entry.is_integer(); }

class DatabaseNamespaces final : private PointInTimeScan::Visitor {
  public:
    DatabaseNamespaces(OpenCharges& charges, LazyFree& lazy_free, ChargeTotals& totals, Ages& server_ages)
        : charges_(charges), default_(lazy_free, totals, &server_ages) {}

    [[nodiscard]] Namespace& of(Bytes key);
    // Without `default`.
    [[nodiscard]] std::span<Namespace* const> named() const { return named_; }
    [[nodiscard]] Namespace& default_part() { return default_; }
    // The namespace whose prefix begins `text`; null if there is none.
    [[nodiscard]] Namespace* containing(Bytes text);

    // ---- For Namespaces, and not in the middle of a write

    // Resets the namespaces that gain or lose keys. start_scan() must follow.
    void set_named(std::vector<Namespace*> named);
    void reset_all();
    void start_scan(Database& db);
    [[nodiscard]] bool is_scanning() const { return scan_ != nullptr; }
    // Visits about 100 keys.
    void step();

    // ---- For Database

    void insert(Entry& entry, std::uint64_t hash);
    // The entry's size or address is about to change.
    void open(const Entry& entry, std::uint64_t hash);
    // After open().
    void replace(const Entry& old, Entry& fresh, std::uint64_t hash);
    void remove(const Entry& entry, std::uint64_t hash);
    // Before all keys are removed.
    void clear();
    void pause_resize(bool on);

  private:
    struct Route {
        std::string text;
        bool is_exact;
        Namespace* space;
    };

    void visit(std::span<const Entry* const> entries) override;
    void visit_early(std::uint64_t hash);
    void finish_scan();
    template <typename F>
    void each(F&& visit);

    OpenCharges& charges_;
    Namespace default_;
    std::vector<Namespace*> named_;
    std::vector<Route> routes_;
    std::unique_ptr<PointInTimeScan> scan_;
};

}  // namespace keel
