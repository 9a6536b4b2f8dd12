// SPDX-License-Identifier: BSD-3-Clause
//
// The before-write hook of one database: the readers of an earlier moment (read_views.h), then the record of changed keys
// (key_changes.h), then the namespaces (database_namespaces.h). A database with none of them pays for one test of any().
#pragma once

#include <cstdint>

namespace keel {

class Database;
class DatabaseNamespaces;
class Entry;
class KeyChanges;
class ReadViews;

class WriteHooks {
  public:
    [[nodiscard]] bool any() const { return any_; }
    // Null while there are no readers.
    [[nodiscard]] ReadViews* views() const { return views_; }
    // Null while there are no observers.
    [[nodiscard]] KeyChanges* changes() const { return changes_; }
    void set(ReadViews* views, KeyChanges* changes) {
        views_ = views;
        changes_ = changes;
        any_ = views != nullptr || changes != nullptr || accounts_ != nullptr;
    }
    // Null while the server has no namespaces.
    [[nodiscard]] DatabaseNamespaces* namespaces() const { return namespaces_; }
    // Null while the server has neither namespaces nor `maxmemory`.
    [[nodiscard]] DatabaseNamespaces* accounts() const { return accounts_; }
    void set_accounts(DatabaseNamespaces* accounts, bool has_namespaces) {
        accounts_ = accounts;
        namespaces_ = has_namespaces ? accounts : nullptr;
        set(views_, changes_);
    }

    void before_insert(const Database& db, Entry& entry, std::uint64_t hash) const;
    void before_modify(const Database& db, const Entry& entry, std::uint64_t hash) const;
    void before_remove(const Database& db, const Entry& entry, std::uint64_t hash) const;

  private:
    void tell_of_modification(const Database& db, const Entry& entry, std::uint64_t hash) const;

    bool any_ = false;
    ReadViews* views_ = nullptr;
    KeyChanges* changes_ = nullptr;
    DatabaseNamespaces* namespaces_ = nullptr;
    DatabaseNamespaces* accounts_ = nullptr;
};

}  // namespace keel
