// SPDX-License-Identifier: BSD-3-Clause
//
// Receives every change of a key, whatever caused it: a command, expiry, eviction, a load, replication or a slot import.
// Register it with Keyspace::add_observer().
//
//     before_change(old entry) ─ the key changes, any number of times ─ the command or slice ends ─ after_change(entry)
//
// Invariants:
//   1. A key is reported once per command or slice. A reported key may be unchanged.
//   2. Each before_change() is followed by after_change() for that key, or by on_reset() for its database.
//   3. An observer neither refuses nor writes. It must not depend on the old value, which may be on disk.
//
// Not here: the events that clients see, and what is propagated (datatypes/command/effects.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "datatypes/core/type.h"

namespace keel {

class Database;
class Entry;
struct Key;

enum class ChangeCause : std::uint8_t { command, expiry, eviction, load, replication, slot_import };

// The keys that an observer receives. A key whose value gets another type is reported as removed.
struct KeyFilter {
    const Database* db = nullptr;  // null: all. It keeps its identity through SWAPDB
    std::string prefix{};
    std::optional<Type> type{};
    bool is_costly = false;  // the observer can take far longer than the write, so a batch of writes may have to yield
};

class KeyObserver {
  public:
    // Not called for a new key. The entry's address is invalid until after_change().
    virtual void before_change(const Database& /*db*/, const Entry& /*entry*/) {}
    // `now` is null if the key was removed.
    virtual void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) = 0;
    // The same value has another address or form: compaction, or the tier. `from` may already be freed.
    virtual void on_move(const Database& /*db*/, const Entry* /*from*/, const Entry& /*to*/) {}
    // RESTORE has stored the key, perhaps for MIGRATE. after_change() follows.
    virtual void on_restore(const Database& /*db*/, const Entry& /*entry*/) {}
    // All keys of the database are about to be removed: a flush, or a full resync.
    virtual void on_reset(const Database& db) = 0;
    // SWAPDB has given the database another index.
    virtual void on_renumber(const Database& /*db*/) {}

  protected:
    ~KeyObserver() = default;
};

}  // namespace keel
