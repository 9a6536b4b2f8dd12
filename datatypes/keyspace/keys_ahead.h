// SPDX-License-Identifier: BSD-3-Clause
//
// Prefetches what the look-ups of several keys will read. Each step needs the memory of the step before, so it is taken
// for all keys before the next one begins:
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

class KeysAhead {
  public:
    void add(const KeyTable& keys, std::uint64_t hash) {
        if (count_ > 0 && wanted_[count_ - 1].hash == hash) return;  // requests for one key often come together
        if (count_ == wanted_.size()) fetch();
        const EntryTable& table = keys.table_of(hash);
        table.prefetch_directory(hash);
        wanted_[count_++] = {&table, hash};
    }

    void fetch() {
        const std::size_t count = count_;
        count_ = 0;
        for (std::size_t i = 0; i < count; ++i) wanted_[i].table->prefetch_line(wanted_[i].hash);
        for (std::size_t i = 0; i < count; ++i) wanted_[i].table->prefetch_item(wanted_[i].hash);
    }

  private:
    struct Wanted {
        const EntryTable* table;
        std::uint64_t hash;
    };
    std::array<Wanted, 64> wanted_;
    std::size_t count_ = 0;
};

}  // namespace keel
