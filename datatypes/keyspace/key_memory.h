// SPDX-License-Identifier: BSD-3-Clause
//
// The memory of one key, as MEMORY USAGE reports it.
#pragma once

#include <algorithm>
#include <cstddef>

#include "datatypes/keyspace/keyspace.h"

namespace keel {

// The default of MEMORY USAGE's SAMPLES option.
inline constexpr std::size_t kDefaultMemorySamples = 5;

// The entry, its share of the hash table and of the expiry index, and its value. `samples`: see TypeOps::memory.
[[nodiscard]] inline std::size_t key_memory_bytes(const Database& db, const Entry& entry,
                                                  std::size_t samples = kDefaultMemorySamples) {
    const ValueRef value = entry.value();
    std::size_t bytes = entry.allocated_bytes();
    bytes += db.table().memory_bytes() / std::max<std::size_t>(db.size(), 1);
    if (entry.has_deadline()) bytes += db.deadline_bytes_each();
    return bytes + type_ops(value.type).memory(value, samples);
}

}  // namespace keel
