// SPDX-License-Identifier: BSD-3-Clause
//
// BulkInsert: inserts many items into a new Table, for COPY, the STORE commands and loading. Items wait with their
// hashes until flush(), which sizes the table once and prefetches each item's line several inserts ahead.
//
// Invariants:
//   1. add() flushes at kMaxWaiting items, which bounds the temporary memory. The table grows as usual from there.
//   2. The caller calls flush() before it reads or destroys the table.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "datatypes/encodings/table.h"

namespace keel {

template <class Traits>
class BulkInsert {
  public:
    using Item = typename Traits::Item;

    using Discard = std::function<void(Item*)>;

    // Without `discard`, all keys must be distinct. With it, an item whose key is present is passed to it.
    explicit BulkInsert(Table<Traits>& table, Discard discard = {}) : table_(table), discard_(std::move(discard)) {}

    // At least this many items will be added.
    void reserve(std::size_t items) {
        items_.reserve(std::min(items, kMaxWaiting));
        hashes_.reserve(std::min(items, kMaxWaiting));
    }

    void add(Item* item, std::uint64_t hash) {
        items_.push_back(item);
        hashes_.push_back(hash);
        if (items_.size() == kMaxWaiting) flush();
    }

    void flush() {
        constexpr std::size_t kAhead = 24;
        if (items_.size() > 2 * table_.size()) resize_table();
        for (std::size_t i = 0; i < items_.size(); ++i) {
            if (i + kAhead < items_.size()) table_.prefetch_line(hashes_[i + kAhead]);
            if (discard_ && contains(items_[i], hashes_[i]))
                discard_(items_[i]);
            else
                table_.insert(items_[i], hashes_[i]);
        }
        items_.clear();
        hashes_.clear();
    }

  private:
    static constexpr std::size_t kMaxWaiting = std::size_t{1} << 20;

    // Only an empty table can be sized, so its items wait again.
    void resize_table() {
        table_.drain([this](Item* item) {
            items_.push_back(item);
            hashes_.push_back(Table<Traits>::hash_of(item));
        });
        table_.expect(hashes_);
    }
    // Reads `item` only if another has the same mark and tag.
    [[nodiscard]] bool contains(const Item* item, std::uint64_t hash) const {
        const auto same_key = [item](const Item* other) { return Traits::key(other) == Traits::key(item); };
        return table_.find_if(hash, same_key) != nullptr;
    }

    Table<Traits>& table_;
    Discard discard_;
    std::vector<Item*> items_;
    std::vector<std::uint64_t> hashes_;
};

}  // namespace keel
