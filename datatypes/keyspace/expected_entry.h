// SPDX-License-Identifier: BSD-3-Clause
//
// Lets a lookup in a database reuse the entry that a prefetch has found (keys_ahead.h).
//
// Invariant: `entry_` is null or in the database. The database calls invalidate() whenever an entry leaves it or moves.
#pragma once

#include <cstdint>

#include "datatypes/keyspace/key_table.h"

namespace keel {

class ExpectedEntry {
  public:
    // `last_version` is shared by all databases of a keyspace, and outlives them.
    explicit ExpectedEntry(std::uint64_t& last_version) : last_version_(last_version), version_(++last_version) {}

    // Unique among those databases, and never 0.
    [[nodiscard]] std::uint64_t version() const { return version_; }
    // `entry` is null or any entry that was in a database at `version`. It is ignored unless that is the current one.
    void set(Entry* entry, std::uint64_t version) { entry_ = version == version_ ? entry : nullptr; }
    void invalidate() {
        entry_ = nullptr;
        version_ = ++last_version_;
    }

    // The same result as table.find(key, hash), where `table` is the database's.
    [[nodiscard, gnu::always_inline]] Entry* find(const KeyTable& table, Bytes key, std::uint64_t hash) const {
        if (entry_ != nullptr && equal_short(entry_->key(), key)) return entry_;
        return search(table, key, hash);
    }

  private:
    // Not inlined, so that the handlers need fewer registers.
    [[gnu::noinline]] static Entry* search(const KeyTable& table, Bytes key, std::uint64_t hash) {
        return table.find(key, hash);
    }

    std::uint64_t& last_version_;
    std::uint64_t version_;
    Entry* entry_ = nullptr;
};

}  // namespace keel
