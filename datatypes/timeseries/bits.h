// SPDX-License-Identifier: BSD-3-Clause
//
// Bit streams in 64-bit words, lowest bit first. With a stride of -1 the words run backwards in memory, so that two
// streams can share one buffer. The caller checks the bounds.
#pragma once

#include <bit>
#include <climits>
#include <cstddef>
#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel::timeseries {

inline constexpr unsigned kWordBits = 64;
// So many bits lie within 8 bytes, wherever they start.
inline constexpr unsigned kMaxShortBits = 56;

[[nodiscard]] constexpr std::size_t words_for(std::size_t bits) { return (bits + kWordBits - 1) / kWordBits; }
[[nodiscard]] constexpr std::size_t bytes_for(std::size_t bits) { return (bits + CHAR_BIT - 1) / CHAR_BIT; }

[[nodiscard]] constexpr std::uint64_t low_bits(std::uint64_t value, unsigned count) {
    return count == kWordBits ? value : value & ((std::uint64_t{1} << count) - 1);
}

[[nodiscard]] constexpr unsigned width_of(std::uint64_t value) {
    return kWordBits - static_cast<unsigned>(std::countl_zero(value));
}

// Signed numbers in the order 0, -1, 1, -2, and so on.
[[nodiscard]] constexpr std::uint64_t zigzag_of(std::uint64_t value) {
    return (value << 1U) ^ (0 - (value >> (kWordBits - 1)));
}
[[nodiscard]] constexpr std::uint64_t from_zigzag(std::uint64_t zigzag) { return (zigzag >> 1U) ^ (0 - (zigzag & 1U)); }

// At least kMaxShortBits bits of a forward stream, and 64 at a byte boundary. Reads 8 bytes.
[[nodiscard]] inline std::uint64_t load_bits(const char* stream, std::size_t position) {
    return load_le<std::uint64_t>(stream + position / CHAR_BIT) >> (position % CHAR_BIT);
}

// Writes a forward stream without branches. It overwrites up to 8 bytes beyond the end with zeros.
class BitPacker {
  public:
    explicit BitPacker(char* stream) : at_(stream) {}

    [[nodiscard]] std::size_t bits_since(const char* stream) const {
        return static_cast<std::size_t>(at_ - stream) * CHAR_BIT + used_;
    }
    // `value` has no bits beyond `count`, which is at most kMaxShortBits.
    void put(std::uint64_t value, unsigned count) {
        pending_ |= value << used_;
        store_le(at_, pending_);
        used_ += count;
        at_ += used_ / CHAR_BIT;
        pending_ >>= used_ - used_ % CHAR_BIT;
        used_ %= CHAR_BIT;
    }
    // The same for up to 64 bits.
    void put_long(std::uint64_t value, unsigned count) {
        if (count <= kMaxShortBits) return put(value, count);
        put(low_bits(value, kMaxShortBits), kMaxShortBits);
        put(value >> kMaxShortBits, count - kMaxShortBits);
    }

  private:
    char* at_;
    std::uint64_t pending_ = 0;  // the bits of the byte at at_
    unsigned used_ = 0;
};

// The bits from `position` on must be zero.
struct BitWriter {
    std::uint64_t* words;
    std::ptrdiff_t stride;
    std::uint16_t& position;

    void put(std::uint64_t value, unsigned count) {
        value = low_bits(value, count);
        std::uint64_t* const word = words + stride * (position / kWordBits);
        const unsigned used = position % kWordBits;
        *word |= value << used;
        if (used + count > kWordBits) word[stride] = value >> (kWordBits - used);
        position = static_cast<std::uint16_t>(position + count);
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
