// SPDX-License-Identifier: BSD-3-Clause
//
// A secondary index over the keys of one type in one database, such as the labels of time series.
//
// Invariants:
//   1. The database reports every value of that type that enters or leaves it: by a command, a load, expiry or
//      eviction. RENAME and MOVE are a removal and an addition.
//   2. An Entry moves without notice, so the index must not keep a pointer to it.
//   3. A flush reports nothing and drops the whole index, possibly on the lazy-free thread and after the values.
#pragma once

#include <cstddef>

namespace keel {

class Entry;

class KeyIndex {
  public:
    virtual ~KeyIndex() = default;

    virtual void add(Entry& entry) = 0;
    virtual void remove(const Entry& entry) = 0;
    [[nodiscard]] virtual std::size_t memory_bytes() const = 0;

    // Compaction. The index may point to the payload, so it moves that object, and TypeOps::compact moves the rest.
    virtual void relocate_payload(Entry& entry) = 0;
    // Moves the next part of the index itself. Returns false after the last one, and then starts again.
    virtual bool compact() = 0;
};

}  // namespace keel
