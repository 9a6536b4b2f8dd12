// SPDX-License-Identifier: BSD-3-Clause
//
// Prefetches what the look-ups of several keys will read, and remembers the entries for ExpectedEntry. Each step
// needs the memory of the step before, so it is taken for all keys before the next one begins:
//
//     add: the word of the table's directory  ─>  fetch: the line, then the entry
//
// The tables must stay as they are from add() to fetch().
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "datatypes/keyspace/key_table.h"

namespace keel {

template <std::size_t kCapacity>
class KeysAhead {
  public:
    // `index` counts from 0 and is below kCapacity.
    void add(std::size_t index, const KeyTable& keys, std::uint64_t hash) { probes_[index] = keys.probe(hash); }

    // Calls found(index, Entry*) for the first `count` keys. The entry is null if the key is absent. Otherwise it is
    // the key's, or rarely another one of the table.
    template <typename Found>
    [[gnu::always_inline]] void fetch(std::size_t count, Found&& found) {
        for (std::size_t i = 0; i < count; ++i) probes_[i].prefetch_lines();
        for (std::size_t i = 0; i < count; ++i) {
            auto* const entry = static_cast<Entry*>(probes_[i].candidate());
            if (entry != nullptr) EntryTraits::prefetch(entry);
            found(i, entry);
        }
    }

  private:
    std::array<EntryTable::Probe, kCapacity> probes_;
};

}  // namespace keel
