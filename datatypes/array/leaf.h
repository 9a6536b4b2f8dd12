// SPDX-License-Identifier: BSD-3-Clause
//
// Leaf: neighboring elements of an array in one allocation, with the columns of packed.h.
//
//     | header | slots | values | indexes |
//
// Every change but an overwrite of equal size copies the parts that remain into a new allocation.
//
// Invariants:
//   1. The allocation has no spare capacity, and the indexes have the smallest width. An empty leaf has no allocation.
//   2. The leaf owns a reference to each of its blocks, and the header has the sum of their memory.
//
// Not here: when leaves are split and merged (node.h).
#pragma once

#include <initializer_list>

#include "datatypes/array/packed.h"
#include "datatypes/encodings/prefetch.h"

namespace keel::array {

class Leaf {
  public:
    Leaf() = default;
    Leaf(Leaf&& other) noexcept : header_(std::exchange(other.header_, nullptr)) {}
    Leaf& operator=(Leaf&& other) noexcept {
        Leaf taken{std::move(other)};
        std::swap(header_, taken.header_);
        return *this;
    }
    ~Leaf();

    // Valid until the next change.
    [[nodiscard]] PackedView view() const;
    // Including the blocks.
    [[nodiscard]] std::size_t memory() const;
    [[nodiscard]] std::size_t block_memory() const { return header_ == nullptr ? 0 : header_->block_memory; }
    // Overlaps the cache misses of the header, the slot and the value. `memory` is the node's copy of memory().
    void prefetch(std::size_t memory) const {
        constexpr std::size_t kLineBytes = 64;
        for (std::size_t at = 0; at < std::min(memory, kMaxLeafBytes * 5 / 4); at += kLineBytes)
            keel::prefetch(header_, at);
    }

    // Stores one element, or several that follow all others. Takes over their blocks.
    void put(const PackedView& elements);
    // Moves the elements at the positions [from, to) into a new leaf.
    [[nodiscard]] Leaf extract(std::size_t from, std::size_t to);
    // Returns the erased elements if they have blocks, which can take long to free.
    [[nodiscard]] Leaf erase(Range range);
    // The elements of `next` must follow all others.
    void append(Leaf next);
    void defragment();

  private:
    struct Header {
        Index first;
        std::size_t block_memory;
        std::uint32_t size;  // of the allocation
        std::uint16_t count;
        std::uint8_t index_width;
    };
    struct Part;

    // Replaces the allocation by a concatenation of `parts`, which may point into it. Releases no block.
    void assemble(std::initializer_list<Part> parts, std::size_t block_memory);
    [[nodiscard]] Slot* slots() const { return reinterpret_cast<Slot*>(header_ + 1); }
    [[nodiscard]] char* values() const { return reinterpret_cast<char*>(slots() + header_->count); }

    Header* header_ = nullptr;
};

}  // namespace keel::array
