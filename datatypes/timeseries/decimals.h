// SPDX-License-Identifier: BSD-3-Clause
//
// Doubles that are decimal fractions, as the integers value * 10^scale. The conversions have no branches, and no casts
// between integers and doubles, which x86-64-v2 lacks for vectors. So the compiler vectorizes loops over them.
#pragma once

#include <array>
#include <bit>
#include <cstdint>

namespace keel::timeseries {

inline constexpr std::array kScales{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9};
inline constexpr unsigned kNoScale = kScales.size();
// Adding it rounds a double to an integer, which is then in the low bits of the sum.
inline constexpr double kRoundingBias = 0x1.8p52;

[[nodiscard]] inline double unscaled(std::uint64_t integer, unsigned scale) {
    const auto biased = std::bit_cast<double>(integer + std::bit_cast<std::uint64_t>(kRoundingBias));
    return (biased - kRoundingBias) / kScales[scale];
}

struct ScaledValue {
    std::uint64_t integer;
    std::uint64_t error;  // 0 if unscaled() gives the same bits back
};

[[nodiscard]] inline ScaledValue scaled(double value, unsigned scale) {
    // Beyond this, most doubles pass for decimals by accident.
    constexpr unsigned kMaxBits = 50;
    const double biased = value * kScales[scale] + kRoundingBias;
    const std::uint64_t integer = std::bit_cast<std::uint64_t>(biased) - std::bit_cast<std::uint64_t>(kRoundingBias);
    const std::uint64_t excess = (integer + (std::uint64_t{1} << kMaxBits)) >> (kMaxBits + 1);
    const auto restored = std::bit_cast<std::uint64_t>(unscaled(integer, scale));
    return {integer, excess | (restored ^ std::bit_cast<std::uint64_t>(value))};
}

// The smallest scale without an error, or kNoScale.
[[nodiscard]] inline unsigned shortest_scale(double value) {
    unsigned scale = 0;
    while (scale < kNoScale && scaled(value, scale).error != 0) ++scale;
    return scale;
}

}  // namespace keel::timeseries
