// SPDX-License-Identifier: BSD-3-Clause
//
// One Bloom filter of a fixed size. Bit n is in byte n / 8, lowest bit first.
//
// Invariant: shape.is_valid(), and `data` has shape.bytes.
#pragma once

#include <algorithm>
#include <cstdint>

#include "datatypes/extension/zeroed_buffer.h"

namespace keel::bloom {

[[nodiscard]] constexpr bool is_probability(double value) { return value > 0 && value < 1; }

struct Shape {
    std::uint64_t bits = 0;
    std::uint64_t hashes = 0;
    std::uint64_t capacity = 0;
    std::uint64_t bytes = 0;
    double error_rate = 0;
    // Only for Redis' formats.
    double bits_per_item = 0;
    std::uint64_t log2_bits = 0;  // not 0 in filters of old releases, which rounded `bits` to a power of two

    // The sizes that each server chooses. `error_rate` is a probability. The result may be too large to allocate.
    static Shape as_redis(std::uint64_t capacity, double error_rate);
    static Shape as_valkey(std::uint64_t capacity, double error_rate);

    [[nodiscard]] bool is_valid() const;
};

class SubFilter {
  public:
    SubFilter(const Shape& dimensions, ZeroedBuffer bitmap, std::uint64_t added)
        : data(std::move(bitmap)), items(added), shape(dimensions), reciprocal_(UINT64_MAX / shape.bits) {}

    // Half of the bits are set, so a branch on each one would often be mispredicted. They are tested in groups.
    template <typename Probes>
    [[nodiscard]] bool contains(const Probes& probes) const {
        std::uint64_t i = 0;
        for (; i + 4 <= shape.hashes; i += 4) {
            if ((bit(probes[i]) & bit(probes[i + 1]) & bit(probes[i + 2]) & bit(probes[i + 3])) == 0) return false;
        }
        for (; i < shape.hashes; ++i) {
            if (bit(probes[i]) == 0) return false;
        }
        return true;
    }

    // Returns false if all of the item's bits were already set.
    template <typename Probes>
    bool add(const Probes& probes) {
        unsigned changed = 0;
        for (std::uint64_t i = 0; i < shape.hashes; ++i) {
            const std::uint64_t at = position(probes[i]);
            const unsigned mask = 1U << (at % 8);
            const unsigned before = byte_with(at);
            changed |= mask & ~before;
            data.data()[at / 8] = static_cast<char>(before | mask);
        }
        items += changed != 0 ? 1 : 0;
        return changed != 0;
    }

    [[nodiscard]] bool is_full() const { return items >= shape.capacity; }

    ZeroedBuffer data;
    std::uint64_t items;
    const Shape shape;

  private:
    // probe % bits by Barrett reduction: the estimated quotient is at most 1 too small.
    [[nodiscard]] std::uint64_t position(std::uint64_t probe) const {
        const std::uint64_t rest =
            probe - static_cast<std::uint64_t>(__uint128_t{probe} * reciprocal_ >> 64) * shape.bits;
        return std::min(rest, rest - shape.bits);
    }
    [[nodiscard]] unsigned byte_with(std::uint64_t at) const { return static_cast<unsigned char>(data.data()[at / 8]); }
    [[nodiscard]] unsigned bit(std::uint64_t probe) const {
        const std::uint64_t at = position(probe);
        return byte_with(at) >> (at % 8) & 1;
    }

    std::uint64_t reciprocal_;
};

}  // namespace keel::bloom
