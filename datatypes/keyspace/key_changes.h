// SPDX-License-Identifier: BSD-3-Clause
//
// Records the keys that pass the before-write hook, and reports them to the observers (key_observer.h).
//
// Invariants:
//   1. A key of a database has at most one record.
//   2. Observers are added and removed only while there are no records, or when they are destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/keyspace/key_observer.h"

namespace keel {

class OpenCharges;

class KeyChanges {
  public:
    [[nodiscard]] bool has_observers() const { return !observers_.empty(); }
    [[nodiscard]] bool has_records() const { return needs_report_; }
    // Call it when a command or a slice ends. `cause` applies to the keys that have neither expired nor been evicted.
    void report(ChangeCause cause);
    // The same without observers.
    void settle_charges();
    // KeyFilter::is_costly
    [[nodiscard]] bool has_costly_observer() const { return has_costly_observer_; }
    void report_restore(const Database& db, const Entry& entry);
    // Of the records. It does not count against maxmemory, or evicting a key would cause the eviction of others.
    [[nodiscard]] std::size_t memory_bytes() const;

    // ---- For Keyspace and Database

    void add(KeyObserver& observer, KeyFilter filter);
    void remove(const KeyObserver& observer);
    [[nodiscard]] bool is_observed(const Database& db) const;

    // report() settles them. Null: the keys are not counted.
    void set_charges(OpenCharges* charges) { charges_ = charges; }
    void request_report() { needs_report_ = true; }

    void record_insertion(const Database& db, const Key& key);
    // `cause` is given for expiry and eviction. It is ignored if a command has already changed the key.
    void record_change(const Database& db, const Entry& entry, std::uint64_t hash,
                       std::optional<ChangeCause> cause = {});
    void report_move(const Database& db, const Entry* from, const Entry& to);
    void report_reset(const Database& db);
    void report_renumbering(const Database& db);

  private:
    struct Registration {
        KeyObserver* observer;
        KeyFilter filter;
    };
    struct Record {
        const Database* db;  // null after a reset
        std::uint64_t hash;
        std::size_t name_at;  // in names_
        std::size_t name_bytes;
        std::optional<Type> old_type;  // none: the key did not exist
        std::optional<ChangeCause> cause;
    };

    [[nodiscard]] Bytes name_of(const Record& record) const;
    [[nodiscard]] Record* find(const Database& db, const Key& key);
    // Null if no observer wants the key.
    Record* append(const Database& db, const Key& key);
    void report_record(const Record& record, ChangeCause cause) const;

    bool needs_report_ = false;
    bool has_costly_observer_ = false;
    OpenCharges* charges_ = nullptr;
    std::vector<Registration> observers_;
    std::vector<Record> records_;
    std::string names_;
    std::unordered_multimap<std::uint64_t, std::size_t> index_;  // by hash, of the records after the first few
};

}  // namespace keel
