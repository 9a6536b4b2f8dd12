// SPDX-License-Identifier: BSD-3-Clause
//
// NameTable: gives strings dense 32-bit ids. It uses linear hashing, so it grows by one bucket at a time.
//
// Invariant: ids follow the order of insertion until many are free. They are then reused, the oldest first.
#pragma once

#include <deque>
#include <optional>

#include "datatypes/search/index/column.h"
#include "datatypes/search/index/small_bytes.h"

namespace keel::search {

class NameTable {
  public:
    using Id = std::uint32_t;

    [[nodiscard]] std::size_t size() const { return end_ - free_.size(); }
    // All ids are below it.
    [[nodiscard]] Id end() const { return end_; }
    [[nodiscard]] std::size_t memory() const { return items_.memory() + buckets_.memory() + text_bytes_; }
    // The part of the table, and of columns with so many bytes, that belongs to free ids.
    [[nodiscard]] std::size_t unused_bytes(std::size_t column_bytes) const {
        return free_.empty()
                   ? 0
                   : (items_.memory() + buckets_.memory() + column_bytes + sizeof(Id) * end_) / end_ * free_.size();
    }
    // Valid until the next change.
    [[nodiscard]] Bytes name(Id id) const { return items_[id].name.view(); }
    [[nodiscard]] std::optional<Id> find(Bytes name) const;

    void prefetch(Id id) const { items_.prefetch(id); }

    Id find_or_add(Bytes name);
    void remove(Id id);

  private:
    using Link = std::uint32_t;  // an id plus 1, or 0
    struct Item {
        SmallBytes name;
        std::uint32_t hash = 0;
        Link next = 0;
    };

    [[nodiscard]] std::uint32_t bucket_of(std::uint32_t hash) const;
    [[nodiscard]] Link find(Bytes name, std::uint32_t hash) const;
    void link(Id id);
    void add_bucket();

    PagedColumn<Item> items_;
    PagedColumn<Link> buckets_;
    std::deque<Id> free_;
    Id end_ = 0;
    std::uint32_t last_bucket_ = 1;
    std::size_t text_bytes_ = 0;
};

}  // namespace keel::search
