// SPDX-License-Identifier: BSD-3-Clause
//
// Bit streams in 64-bit words, lowest bit first. With a stride of -1 the words run backwards in memory, so that two
// streams can share one buffer. The caller checks the bounds.
#pragma once

#include <cstddef>
#include <cstdint>

namespace keel::timeseries {

inline constexpr unsigned kWordBits = 64;

[[nodiscard]] constexpr std::size_t words_for(std::size_t bits) { return (bits + kWordBits - 1) / kWordBits; }

[[nodiscard]] constexpr std::uint64_t low_bits(std::uint64_t value, unsigned count) {
    return count == kWordBits ? value : value & ((std::uint64_t{1} << count) - 1);
}

// The bits from `position` on must be zero.
struct BitWriter {
    std::uint64_t* words;
    std::ptrdiff_t stride;
    std::uint32_t& position;

    void put(std::uint64_t value, unsigned count) {
        value = low_bits(value, count);
        std::uint64_t* const word = words + stride * (position / kWordBits);
        const unsigned used = position % kWordBits;
        *word |= value << used;
        if (used + count > kWordBits) word[stride] = value >> (kWordBits - used);
        position += count;
    }
};

struct BitReader {
    const std::uint64_t* words;
    std::ptrdiff_t stride;
    std::size_t position = 0;

    // The next 64 bits. The word after the current one must be readable.
    [[nodiscard]] std::uint64_t peek() const {
        const std::uint64_t* const word = words + stride * static_cast<std::ptrdiff_t>(position / kWordBits);
        const auto used = position % kWordBits;
        return (*word >> used) | (word[stride] << 1U << (kWordBits - 1 - used));
    }
    std::uint64_t take(unsigned count) {
        const std::uint64_t value = low_bits(peek(), count);
        position += count;
        return value;
    }
};

}  // namespace keel::timeseries
