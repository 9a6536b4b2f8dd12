// SPDX-License-Identifier: BSD-3-Clause
//
// Fast paths for printing the doubles that need no exponent. They give the digits of std::to_chars, and are inline for
// callers that print many numbers.
//
// Not here: the notation of replies (number.h), of JSON or of Lua.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <optional>

#include "protocol/base/bytes.h"

namespace keel {

// The number digits / 10^scale, with at most 17 digits and a scale of at most 21.
struct Decimal {
    std::uint64_t digits;
    unsigned scale;
};

inline constexpr double kMinShortestDecimal = 1e-5;
// write_decimal() may overwrite this many bytes.
inline constexpr std::size_t kDecimalBufferBytes = 48;

template <std::uint64_t kBase, std::size_t kCount>
inline constexpr auto kPowersOf = [] {
    std::array<std::uint64_t, kCount> powers{1};
    for (std::size_t i = 1; i < kCount; ++i) powers[i] = powers[i - 1] * kBase;
    return powers;
}();

[[nodiscard]] inline unsigned count_digits(std::uint64_t value) noexcept {
    const unsigned estimate = static_cast<unsigned>(std::bit_width(value | 1)) * 1233 >> 12;  // 1233 / 2^12 is log10(2)
    return estimate + ((value | 1) >= kPowersOf<10, 20>[estimate] ? 1 : 0);
}

// Exactly 8 digits. One word is divided in 2, 4 and 8 lanes; the multipliers are exact for the lanes' ranges.
[[gnu::always_inline]] inline void write_eight(char* out, std::uint64_t value) noexcept {
    const std::uint64_t fours = value / 10'000 | value % 10'000 << 32;
    const std::uint64_t hundreds = (fours * 10'486 >> 20) & 0x0000007f0000007fULL;
    const std::uint64_t pairs = hundreds | (fours - 100 * hundreds) << 16;
    const std::uint64_t tens = (pairs * 103 >> 10) & 0x000f000f000f000fULL;
    store_le<std::uint64_t>(out, (tens | (pairs - 10 * tens) << 8) + 0x3030303030303030ULL);
}

// Of the shortest decimals that read back as `value`, the nearest. It may end in zeros. Empty unless the value is at
// least kMinShortestDecimal and below 2^52, and for a power of two, whose lower neighbor is nearer than its upper one.
//
// The method is Giulietti's Schubfach. The scale is chosen so that the numbers that round to `value` span more than 1
// and less than 10 units: either one multiple of 10 is among them, or the nearest integer is the result. In this range
// the arithmetic is exact in 128 bits, and the ends of the span are never integers.
[[nodiscard]] inline std::optional<Decimal> shortest_decimal(double value) noexcept {
    __extension__ using Wide = unsigned __int128;
    constexpr std::uint64_t kImplicitBit = std::uint64_t{1} << 52;
    const auto bits = std::bit_cast<std::uint64_t>(value);
    if (!(value >= kMinShortestDecimal && value < 0x1p52) || bits % kImplicitBit == 0) return std::nullopt;
    const auto binary_places = static_cast<unsigned>(1075 - bits / kImplicitBit);
    const unsigned scale = (binary_places * 1233 >> 12) + 1;

    // Fixed-point numbers with `shift` bits after the point.
    const unsigned shift = (binary_places - scale + 1) % 64;
    const std::uint64_t half_span = kPowersOf<5, 22>[scale];
    const Wide scaled = Wide{2 * (kImplicitBit + bits % kImplicitBit)} * half_span;
    const auto whole = static_cast<std::uint64_t>(scaled >> shift);
    const std::uint64_t one = std::uint64_t{1} << shift;
    const std::uint64_t fraction = static_cast<std::uint64_t>(scaled) & (one - 1);

    const std::uint64_t highest = whole + ((fraction + half_span) >> shift);
    const std::uint64_t below_lowest = whole - ((half_span + one - 1 - fraction) >> shift);
    const std::uint64_t tens = highest / 10;
    const std::uint64_t nearest = whole + (2 * fraction + whole % 2 > one ? 1 : 0);  // ties to even
    // Without a branch, which would be unpredictable.
    const auto is_shorter = static_cast<unsigned>(10 * tens > below_lowest);
    return Decimal{nearest + (tens - nearest) * is_shorter, scale - is_shorter};
}

// Writes at least one digit on each side of the point, and no other zeros at the ends: 0.025, 3.5, 100.0. Returns the end.
[[nodiscard]] inline char* write_decimal(char* out, Decimal decimal) noexcept {
    constexpr std::uint64_t kEightDigits = 100'000'000;
    constexpr unsigned kWidth = 24;
    const auto [digits, scale] = decimal;
    std::array<char, 2 * kWidth> padded;  // copies of a fixed width are faster than exact ones
    padded.fill('0');
    write_eight(&padded[16], digits % kEightDigits);
    if (const std::uint64_t high = digits / kEightDigits; high != 0) {
        write_eight(&padded[8], high % kEightDigits);
        padded[7] = static_cast<char>('0' + high / kEightDigits);
    }
    const unsigned count = count_digits(digits);
    const unsigned whole = count > scale ? count - scale : 1;
    std::memcpy(out, &padded[kWidth - scale - whole], kWidth);
    out[whole] = '.';
    char* const first_decimal = out + whole + 1;
    std::memcpy(first_decimal, &padded[kWidth - scale], kWidth);
    std::size_t decimals = scale == 0 ? 1 : scale;
    while (decimals > 1 && first_decimal[decimals - 1] == '0') --decimals;
    return first_decimal + decimals;
}

}  // namespace keel
