// SPDX-License-Identifier: BSD-3-Clause
//
// A set of slots, in 64 blocks of 256. Most sets are a few ranges, and each bus message copies and compares some. So only
// blocks that are partly in the set have a bitmap:
//
//     slots 0-599     full_ 0b011     partial_ 0b100     bitmaps_ | slots 512-767 |
//
// Invariants:
//   1. `bitmaps_` has one entry for each bit of `partial_`, in the same order. No block is in both masks.
//   2. No bitmap is empty or full, so equal sets have equal members.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

#include "datatypes/keyspace/slot.h"

namespace keel::cluster {

class SlotSet {
  public:
    static constexpr std::size_t kBytes = kSlotCount / 8;

    SlotSet() = default;
    SlotSet(const SlotSet&) = default;
    SlotSet& operator=(const SlotSet&) = default;
    // These leave `other` empty.
    SlotSet(SlotSet&& other) noexcept { *this = std::move(other); }
    SlotSet& operator=(SlotSet&& other) noexcept {
        full_ = std::exchange(other.full_, 0);
        partial_ = std::exchange(other.partial_, 0);
        bitmaps_ = std::exchange(other.bitmaps_, {});
        return *this;
    }

    [[nodiscard]] bool test(unsigned slot) const {
        const unsigned block = slot / kBlockSlots;
        if (has_bit(full_, block)) return true;
        return has_bit(partial_, block) && has_bit(bitmaps_[index_of(block)][slot / 64 % kBlockWords], slot % 64);
    }
    void set(unsigned slot) {
        if (!test(slot)) flip(slot);
    }
    void clear(unsigned slot) {
        if (test(slot)) flip(slot);
    }
    void set_range(unsigned first, unsigned last);

    [[nodiscard]] unsigned count() const;
    [[nodiscard]] bool empty() const { return used() == 0; }
    bool operator==(const SlotSet&) const = default;
    [[nodiscard]] SlotSet without(const SlotSet& others) const;
    [[nodiscard]] SlotSet with(const SlotSet& others) const;
    [[nodiscard]] SlotSet within(const SlotSet& others) const;
    [[nodiscard]] bool intersects(const SlotSet& others) const { return !within(others).empty(); }
    [[nodiscard]] SlotFilter filter() const {
        SlotFilter filter;
        each([&filter](unsigned slot) { filter.set(slot); });
        return filter;
    }

    // kBytes, as on the bus: bit s % 8 of byte s / 8 stands for slot s.
    void read(const char* from);
    void write(char* to) const;

    // visit(slot), ascending. It may remove that slot.
    template <typename F>
    void each(F&& visit) const {
        each_range([&visit](unsigned first, unsigned last) {
            for (unsigned slot = first; slot <= last; ++slot) visit(slot);
        });
    }
    // visit(first, last) for each run of neighbours, ascending.
    template <typename F>
    void each_range(F&& visit) const {
        for (unsigned first = find_next(0, true); first < kSlotCount;) {
            const unsigned end = find_next(first, false);
            visit(first, end - 1);
            first = find_next(end, true);
        }
    }

  private:
    static constexpr unsigned kBlocks = 64;
    static constexpr unsigned kBlockSlots = kSlotCount / kBlocks;
    static constexpr unsigned kBlockWords = kBlockSlots / 64;
    using Bitmap = std::array<std::uint64_t, kBlockWords>;

    [[nodiscard]] static bool has_bit(std::uint64_t word, unsigned bit) { return (word >> bit & 1) != 0; }
    [[nodiscard]] std::uint64_t used() const { return full_ | partial_; }
    [[nodiscard]] unsigned index_of(unsigned block) const {
        return static_cast<unsigned>(std::popcount(partial_ & ((std::uint64_t{1} << block) - 1)));
    }
    [[nodiscard]] Bitmap load(unsigned block) const;
    void store(unsigned block, Bitmap bitmap);
    void flip(unsigned slot);
    // The first slot at or after `slot` for which test() is `value`; kSlotCount if there is none.
    [[nodiscard]] unsigned find_next(unsigned slot, bool value) const;
    // Applies a bitwise operation. The result is known to have the blocks of `full`, and nothing outside of `possible`.
    template <typename F>
    [[nodiscard]] SlotSet combine(const SlotSet& others, std::uint64_t full, std::uint64_t possible, F operation) const;

    std::uint64_t full_ = 0;
    std::uint64_t partial_ = 0;
    std::vector<Bitmap> bitmaps_;
};

}  // namespace keel::cluster
