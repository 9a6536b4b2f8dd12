// SPDX-License-Identifier: BSD-3-Clause
//
// A set of slots, as the bus sends it: bit s % 8 of byte s / 8 stands for slot s.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

#include "datatypes/keyspace/slot.h"

namespace keel::cluster {

class SlotSet {
  public:
    static constexpr std::size_t kBytes = kSlotCount / 8;

    [[nodiscard]] bool test(unsigned slot) const { return (words_[slot / 64] >> (slot % 64) & 1) != 0; }
    void set(unsigned slot) { words_[slot / 64] |= std::uint64_t{1} << (slot % 64); }
    void set_range(unsigned first, unsigned last) {
        for (unsigned i = first / 64; i <= last / 64; ++i) {
            const std::uint64_t from_first = i == first / 64 ? ~std::uint64_t{0} << (first % 64) : ~std::uint64_t{0};
            words_[i] |= i == last / 64 ? from_first & ~std::uint64_t{0} >> (63 - last % 64) : from_first;
        }
    }
    void clear(unsigned slot) { words_[slot / 64] &= ~(std::uint64_t{1} << (slot % 64)); }

    [[nodiscard]] unsigned count() const {
        unsigned total = 0;
        for (const std::uint64_t word : words_) total += static_cast<unsigned>(std::popcount(word));
        return total;
    }
    [[nodiscard]] bool empty() const { return *this == SlotSet{}; }
    bool operator==(const SlotSet&) const = default;
    [[nodiscard]] SlotSet without(const SlotSet& others) const {
        SlotSet left;
        for (std::size_t i = 0; i < words_.size(); ++i) left.words_[i] = words_[i] & ~others.words_[i];
        return left;
    }

    [[nodiscard]] SlotSet with(const SlotSet& others) const {
        SlotSet both;
        for (std::size_t i = 0; i < words_.size(); ++i) both.words_[i] = words_[i] | others.words_[i];
        return both;
    }
    [[nodiscard]] SlotSet within(const SlotSet& others) const { return without(without(others)); }
    [[nodiscard]] bool intersects(const SlotSet& others) const {
        std::uint64_t common = 0;
        for (std::size_t i = 0; i < words_.size(); ++i) common |= words_[i] & others.words_[i];
        return common != 0;
    }
    [[nodiscard]] SlotFilter filter() const {
        SlotFilter filter;
        each([&filter](unsigned slot) { filter.set(slot); });
        return filter;
    }

    // kBytes of them.
    void read(const char* from) { std::memcpy(words_.data(), from, kBytes); }
    void write(char* to) const { std::memcpy(to, words_.data(), kBytes); }

    // visit(slot), ascending.
    template <typename F>
    void each(F&& visit) const {
        for (unsigned i = 0; i < words_.size(); ++i) {
            for (std::uint64_t left = words_[i]; left != 0; left &= left - 1)
                visit(i * 64 + static_cast<unsigned>(std::countr_zero(left)));
        }
    }
    // visit(first, last) for each run of neighbours, ascending.
    template <typename F>
    void each_range(F&& visit) const {
        unsigned first = 0;
        std::uint64_t previous = 0;  // the last bit of the word before
        for (unsigned i = 0; i < words_.size(); ++i) {
            const std::uint64_t word = words_[i];
            if (word + previous == 0) continue;  // all of its bits equal the previous one
            for (std::uint64_t edges = word ^ (word << 1 | previous); edges != 0; edges &= edges - 1) {
                const unsigned slot = i * 64 + static_cast<unsigned>(std::countr_zero(edges));
                if (test(slot))
                    first = slot;
                else
                    visit(first, slot - 1);
            }
            previous = word >> 63;
        }
        if (previous != 0) visit(first, kSlotCount - 1);
    }

  private:
    static_assert(std::endian::native == std::endian::little);
    std::array<std::uint64_t, kSlotCount / 64> words_{};
};

}  // namespace keel::cluster
