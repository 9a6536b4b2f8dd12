// SPDX-License-Identifier: BSD-3-Clause
//
// Iterates over a Table one item at a time, in the order of Table::each. The table must not change meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "datatypes/encodings/table.h"

namespace keel {

template <class Traits>
class TableCursor {
  public:
    using Item = typename Traits::Item;

    explicit TableCursor(const Table<Traits>& table) : table_(table) {}

    // Null after the last item.
    [[nodiscard]] const Item* next() {
        while (at_ == items_.size()) {
            if (segment_ == table_.segments()) return nullptr;
            items_.clear();
            at_ = 0;
            table_.each_of(segment_++, [this](const Item* item) { items_.push_back(item); });
        }
        return items_[at_++];
    }

  private:
    const Table<Traits>& table_;
    std::uint64_t segment_ = 0;
    std::vector<const Item*> items_;  // of the previous segment
    std::size_t at_ = 0;
};

}  // namespace keel
