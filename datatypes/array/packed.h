// SPDX-License-Identifier: BSD-3-Clause
//
// The packed form of a sequence of elements, in three columns:
//
//     indexes   the low `index_width` bytes of each index; width 0 means that the indexes are consecutive
//     slots     a u16 per element: the end of its value, times 4, plus its Kind
//     values    a short string; an integer, zigzag-coded without its high zero bytes; or a pointer to a Block
//
// Invariants:
//   1. The indexes ascend, and the distance from the first to the last fits `index_width` unless that is 0.
//   2. The low bytes of an index do not depend on the first index, so a part of a column can be copied as it is.
//   3. The seven bytes before the values are readable.
//
// Not here: the allocation that holds the columns (leaf.h).
#pragma once

#include <cstddef>

#include "datatypes/array/element.h"

namespace keel::array {

using Slot = std::uint16_t;
enum class Kind : std::uint8_t { text, integer, block };
inline constexpr unsigned kKindBits = 2;

// Longer strings get a Block.
inline constexpr std::size_t kMaxPackedText = 200;
// Of slots and values. With its header, a full dense leaf fills an allocation of 1 KiB.
inline constexpr std::size_t kMaxLeafBytes = 1000;

struct PackedView {
    Index first = 0;
    std::size_t count = 0;
    std::size_t index_width = 0;
    const char* indexes = nullptr;
    const Slot* slots = nullptr;
    const char* values = nullptr;

    [[nodiscard]] Index index_at(std::size_t position) const {
        switch (index_width) {
            case 0: return first + position;
            case 1: return widened_index<std::uint8_t>(position);
            case 2: return widened_index<std::uint16_t>(position);
            case 4: return widened_index<std::uint32_t>(position);
            default: return widened_index<Index>(position);
        }
    }
    // The number of elements below `index`.
    [[nodiscard]] std::size_t lower_bound(Index index) const;
    [[nodiscard]] bool has_at(std::size_t position, Index index) const {
        return position < count && index_at(position) == index;
    }

    [[nodiscard]] Kind kind_at(std::size_t position) const {
        return static_cast<Kind>(slots[position] % (1U << kKindBits));
    }
    // `position` may be `count`.
    [[nodiscard]] std::size_t value_offset(std::size_t position) const {
        return position == 0 ? 0 : std::size_t{slots[position - 1]} >> kKindBits;
    }
    [[nodiscard]] Bytes value_at(std::size_t position) const {
        return {values + value_offset(position), values + value_offset(position + 1)};
    }
    [[nodiscard]] Element element_at(std::size_t position) const;

    // Of the slots and values.
    [[nodiscard]] std::size_t bytes_before(std::size_t position) const {
        return position * sizeof(Slot) + value_offset(position);
    }
    [[nodiscard]] std::size_t bytes() const { return bytes_before(count); }
    // The memory of the blocks of the elements in [from, to).
    [[nodiscard]] std::size_t block_memory(std::size_t from, std::size_t to) const;

  private:
    template <typename Low>
    [[nodiscard]] Index widened_index(std::size_t position) const {
        return first + static_cast<Low>(load_le<Low>(indexes + position * sizeof(Low)) - first);
    }
};

// Loads the eight bytes that end with the value: invariant 3.
inline std::int64_t unpack_integer(Bytes value) {
    if (value.empty()) return 0;
    const auto word = load_le<std::uint64_t>(value.data() + value.size() - sizeof(std::uint64_t));
    const std::uint64_t zigzag = word >> (64 - 8 * value.size());
    return static_cast<std::int64_t>(zigzag >> 1 ^ (0 - (zigzag & 1)));
}

[[gnu::always_inline]] inline Element PackedView::element_at(std::size_t position) const {
    const Bytes value = value_at(position);
    if (kind_at(position) == Kind::text) return {.text = value};
    if (kind_at(position) == Kind::integer) return {.integer = unpack_integer(value)};
    auto* const block = static_cast<Block*>(load<void*>(value.data()));
    return {.text = block->bytes(), .block = block};
}

// Packs up to a leaf of new elements, in ascending order. It owns their blocks until release().
class Packer {
  public:
    Packer() = default;  // NOLINT(cppcoreguidelines-pro-type-member-init): add() writes what is read
    Packer(const Packer&) = delete;
    Packer& operator=(const Packer&) = delete;
    ~Packer();

    [[nodiscard]] bool empty() const { return count_ == 0; }
    [[nodiscard]] bool is_full() const {
        return (count_ + 1) * sizeof(Slot) + value_bytes_ + kMaxPackedText > kMaxLeafBytes;
    }
    void add(Index index, const Element& element);
    // Empties the packer. The view is valid until the next add(), and must be stored in a leaf.
    [[nodiscard]] PackedView release();

  private:
    static constexpr std::size_t kCapacity = kMaxLeafBytes / sizeof(Slot);

    Kind add_value(const Element& element);

    std::size_t count_ = 0;
    std::size_t value_bytes_ = 0;
    std::array<char, kCapacity * sizeof(Index)> indexes_;
    std::array<Slot, kCapacity> slots_;
    std::array<char, kMaxLeafBytes> values_;
};

// Releases the blocks of the elements in [from, to).
void release_blocks(const PackedView& elements, std::size_t from, std::size_t to);

// The last position in [0, count) for which `holds` is true, or 0. It is true for a prefix of the positions.
// Unlike std::partition_point, this compiles to conditional moves, which random indexes cannot mispredict.
template <typename Predicate>
[[nodiscard]] std::size_t last_position_where(std::size_t count, Predicate holds) {
    std::size_t found = 0;
    for (; count > 1; count -= count / 2) found += holds(found + count / 2) ? count / 2 : 0;
    return found;
}

}  // namespace keel::array
