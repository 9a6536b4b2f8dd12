// SPDX-License-Identifier: BSD-3-Clause
//
// The memory of one key. Both functions are O(1).
#pragma once

#include <algorithm>
#include <cstddef>

#include "datatypes/keyspace/keyspace.h"

namespace keel {

// The allocations of the entry and its value. No read changes the result. Compaction can, by rebuilding a B-tree.
[[nodiscard]] inline std::size_t memory_of(const Entry& entry) {
    const ValueRef value = entry.value();
    return entry.allocated_bytes() + (value.payload == nullptr ? 0 : type_ops(value.type).memory(value));
}

// For MEMORY USAGE: adds the key's share of the hash table and of the expiry index, which depends on other keys.
[[nodiscard]] inline std::size_t key_memory_bytes(const Database& db, const Entry& entry) {
    const std::size_t table_bytes = db.table().memory_bytes() / std::max<std::size_t>(db.size(), 1);
    return memory_of(entry) + table_bytes + (entry.has_deadline() ? db.deadline_bytes_each() : 0);
}

}  // namespace keel
