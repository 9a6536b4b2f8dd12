// SPDX-License-Identifier: BSD-3-Clause
//
// The B-trees of groups and producers, which keep their memory in a counter of their owner.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <functional>
#include <utility>

#include "datatypes/encodings/counting_allocator.h"

namespace keel::stream {

// Converts to the allocator of any counted container.
using MemoryCounter = CountingAllocator<char>;

template <typename Key>
using CountedSet = absl::btree_set<Key, std::less<Key>, CountingAllocator<Key>>;
template <typename Key, typename Value, typename Less = std::less<Key>>
using CountedMap = absl::btree_map<Key, Value, Less, CountingAllocator<std::pair<const Key, Value>>>;

}  // namespace keel::stream
