// SPDX-License-Identifier: BSD-3-Clause
//
// The k items with the highest counts: a binary min-heap, and a hash table that finds an item in it.
//
// Invariants:
//   1. A slot has an item exactly if its count is positive.
//   2. The table holds exactly the items of the slots, and each item knows the position of its slot.
//   3. The order of slots decides ties, so it is saved and loaded unchanged. A loaded heap that is out of order costs
//      accuracy only.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/encodings/hash.h"

namespace keel::top_k {

class Heap {
  public:
    struct Item {
        std::string text;
        std::uint32_t fingerprint;
        std::uint32_t position;
    };
    struct Slot {
        std::unique_ptr<Item> item;
        std::uint32_t count = 0;
    };

    explicit Heap(std::size_t k) : slots_(k) {}
    Heap(const Heap& other);
    Heap(Heap&&) noexcept = default;

    // Raises the count of an item, or inserts the item if its count is at least the lowest. Returns the expelled item.
    std::unique_ptr<Item> offer(Bytes text, std::uint32_t fingerprint, std::uint32_t count);
    // Puts a new item into an empty slot, without reordering.
    void fill(std::uint32_t position, Bytes text, std::uint32_t fingerprint, std::uint32_t count);

    [[nodiscard]] bool contains(Bytes text) const { return index_.contains(text); }
    [[nodiscard]] std::span<const Slot> slots() const { return slots_; }
    // The occupied slots, highest count first.
    [[nodiscard]] std::vector<const Slot*> ranking() const;
    [[nodiscard]] std::size_t item_count() const { return index_.size(); }
    [[nodiscard]] std::size_t memory() const;
    // See TypeOps::compact. The cursor is a slot.
    std::uint64_t compact(std::uint64_t cursor);

  private:
    using Index = std::unordered_map<Bytes, const Item*, BytesHash>;

    void sift_down(std::uint32_t start);

    std::vector<Slot> slots_;
    Index index_;
    std::size_t text_bytes_ = 0;
};

}  // namespace keel::top_k
