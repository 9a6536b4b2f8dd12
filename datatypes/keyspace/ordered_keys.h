// SPDX-License-Identifier: BSD-3-Clause
//
// The entries of a namespace, in the byte order of their keys.
//
// Invariant: every entry in the index is readable, since comparisons read the keys.
#pragma once

#include <absl/container/btree_set.h>

#include <cstddef>

#include "datatypes/keyspace/entry.h"

namespace keel {

class OrderedKeys {
  public:
    struct Slot {
        mutable const Entry* entry;
    };
    struct ByKey {
        using is_transparent = void;
        static Bytes key_of(Bytes key) { return key; }
        static Bytes key_of(const Slot& slot) { return slot.entry->key(); }
        bool operator()(const auto& a, const auto& b) const { return key_of(a) < key_of(b); }
    };

    // Any change of the index invalidates it.
    using Iterator = absl::btree_set<Slot, ByKey>::const_iterator;

    [[nodiscard]] std::size_t size() const { return entries_.size(); }
    [[nodiscard]] bool contains(const Entry& entry) const;
    [[nodiscard]] Iterator lower_bound(Bytes key) const { return entries_.lower_bound(key); }
    [[nodiscard]] Iterator end() const { return entries_.end(); }

    void insert(const Entry& entry);
    void erase(const Entry& entry);
    // Both have the same key.
    void replace(const Entry& old, const Entry& fresh);
    // Moves the part that begins at `from` into fuller memory, and advances `from`. Returns false at the end.
    bool compact(std::string& from);

  private:
    absl::btree_set<Slot, ByKey> entries_;
};

}  // namespace keel
