// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/packed_integers.h"

#include <algorithm>
#include <array>
#include <climits>
#include <utility>

#include "datatypes/timeseries/bits.h"

namespace keel::timeseries {

namespace {

constexpr unsigned kVarintBits = 7;
constexpr unsigned kVarintContinues = 1U << kVarintBits;
constexpr unsigned kHasExceptions = 0x80;

// Wider fields are whole words, so that one load reads any field.
constexpr unsigned field_width(unsigned bits) { return bits > kMaxShortBits ? kWordBits : bits; }

// A difference is an exception unless it lies in [base, base + 2^width).
struct PackingFrame {
    std::uint64_t base;
    unsigned width;
    bool is_uneven = false;
};

std::uint64_t estimate_median(std::span<const std::uint64_t> differences) {
    std::array<std::int64_t, 9> picked{};
    for (std::size_t i = 0; i < picked.size(); ++i)
        picked[i] = static_cast<std::int64_t>(differences[i * differences.size() / picked.size()]);
    std::ranges::sort(picked);
    return static_cast<std::uint64_t>(picked[picked.size() / 2]);
}

PackingFrame frame_of_all(std::span<const std::uint64_t> differences) {
    auto min = static_cast<std::int64_t>(differences.front());
    auto max = min;
    for (const std::uint64_t difference : differences) {
        min = std::min(min, static_cast<std::int64_t>(difference));
        max = std::max(max, static_cast<std::int64_t>(difference));
    }
    const auto base = static_cast<std::uint64_t>(min);
    return {base, field_width(width_of(static_cast<std::uint64_t>(max) - base))};
}

// The frame around `median` that takes the fewest bits, if that beats `best`. Judges by every `stride`-th difference.
PackingFrame narrow_frame(PackingFrame best, std::uint64_t median, std::span<const std::uint64_t> differences,
                          std::size_t stride) {
    std::array<std::uint32_t, kWordBits + 1> count_by_width{};
    std::size_t count = 0;
    for (std::size_t i = 0; i < differences.size(); i += stride, ++count)
        ++count_by_width[width_of(zigzag_of(differences[i] - median))];
    std::size_t best_bits = count * best.width;
    std::size_t exception_bits = 0;
    std::size_t variable_bits = count * 5 / 2;  // an estimate of what the widths themselves take
    // The median lies within the frame, so a zigzag distance from it has at most one more bit.
    for (unsigned width = std::min(best.width + 1, kWordBits); width-- > 0;) {
        const std::size_t wider = count_by_width[width + 1];
        exception_bits += wider * CHAR_BIT * (2 + width / kVarintBits);
        variable_bits += wider * (width + 1);
        const std::size_t bits = count * width + exception_bits;
        if (width > kMaxShortBits || bits >= best_bits) continue;
        best_bits = bits;
        best = {median - (std::uint64_t{1} << width) / 2, width};
    }
    best.is_uneven = variable_bits < best_bits;
    return best;
}

// Most columns have no outliers, which a fifth of the differences suffices to show.
PackingFrame choose_frame(std::span<const std::uint64_t> differences) {
    constexpr std::size_t kSurveyStride = 5;
    const PackingFrame all = frame_of_all(differences);
    const std::uint64_t median = estimate_median(differences);
    const PackingFrame surveyed = narrow_frame(all, median, differences, kSurveyStride);
    return surveyed.width == all.width && !surveyed.is_uneven ? all : narrow_frame(all, median, differences, 1);
}

// Keeps only the low bits of each field.
void pack_fields(char*& out, unsigned width, std::span<const std::uint64_t> fields) {
    const std::uint64_t mask = low_bits(~std::uint64_t{0}, width);
    BitPacker packer{out};
    std::size_t i = 0;
    if (4 * width <= kMaxShortBits) {
        const auto pair_at = [&](std::size_t at) { return (fields[at] & mask) | (fields[at + 1] & mask) << width; };
        for (; i + 4 <= fields.size(); i += 4) packer.put(pair_at(i) | pair_at(i + 2) << 2 * width, 4 * width);
    }
    for (; i < fields.size(); ++i) packer.put_long(fields[i] & mask, width);
    out += bytes_for(fields.size() * width);
}

// Eight fields end at a byte boundary, so within such a group all shifts are constants.
template <unsigned kWidth>
void unpack_groups(const char* in, std::size_t groups, std::uint64_t* out) {
    for (; groups > 0; --groups, in += kWidth, out += CHAR_BIT)
        for (std::size_t i = 0; i < CHAR_BIT; ++i) out[i] = low_bits(load_bits(in, i * kWidth), kWidth);
}

constexpr auto kGroupUnpackers = []<unsigned... kWidths>(std::integer_sequence<unsigned, kWidths...>) {
    return std::array{&unpack_groups<field_width(kWidths)>...};
}
(std::make_integer_sequence<unsigned, kWordBits + 1>{});

void unpack_fields(const char*& in, unsigned width, std::span<std::uint64_t> fields) {
    const std::size_t groups = fields.size() / CHAR_BIT;
    kGroupUnpackers[width](in, groups, fields.data());
    for (std::size_t i = groups * CHAR_BIT; i < fields.size(); ++i)
        fields[i] = low_bits(load_bits(in, i * width), width);
    in += bytes_for(fields.size() * width);
}

}  // namespace

void put_varint(char*& out, std::uint64_t value) {
    for (value = zigzag_of(value); value >= kVarintContinues; value >>= kVarintBits)
        *out++ = static_cast<char>(value | kVarintContinues);
    *out++ = static_cast<char>(value);
}

std::uint64_t take_varint(const char*& in) {
    std::uint64_t zigzag = 0;
    for (unsigned shift = 0;; shift += kVarintBits) {
        const auto byte = static_cast<std::uint8_t>(*in++);
        zigzag |= low_bits(byte, kVarintBits) << shift;
        if (byte < kVarintContinues) return from_zigzag(zigzag);
    }
}

bool pack_integers(char*& out, std::span<const std::uint64_t> integers) {
    const std::size_t count = integers.size() - 1;
    if (count == 0) return false;
    std::array<std::uint64_t, kMaxPackedCount> differences;
    const std::uint64_t first = integers[1] - integers[0];
    std::uint64_t varying_bits = 0;
    for (std::size_t i = 0; i < count; ++i) {
        differences[i] = integers[i + 1] - integers[i];
        varying_bits |= differences[i] ^ first;
    }
    if (varying_bits == 0) {
        put_varint(out, first);
        *out++ = 0;
        return false;
    }
    const auto [base, width, is_uneven] = choose_frame({differences.data(), count});
    const std::uint64_t mask = low_bits(~std::uint64_t{0}, width);
    std::uint64_t all_bits = 0;
    for (std::size_t i = 0; i < count; ++i) all_bits |= differences[i] -= base;
    const bool has_exceptions = all_bits > mask;
    put_varint(out, base);
    *out++ = static_cast<char>(has_exceptions ? width | kHasExceptions : width);
    pack_fields(out, width, {differences.data(), count});
    if (!has_exceptions) return is_uneven;
    char& exceptions = *out++ = 0;
    for (std::size_t i = 0; i < count; ++i) {
        if (differences[i] <= mask) continue;
        *out++ = static_cast<char>(i);
        put_varint(out, differences[i]);
        exceptions = static_cast<char>(exceptions + 1);
    }
    return is_uneven;
}

void unpack_integers(const char*& in, std::uint64_t first, std::span<std::uint64_t> integers) {
    integers[0] = first;
    const auto rest = integers.subspan(1);
    if (rest.empty()) return;
    const std::uint64_t base = take_varint(in);
    const unsigned head = static_cast<std::uint8_t>(*in++);
    std::uint64_t previous = first;
    if (head == 0) {
        for (std::uint64_t& integer : rest) integer = previous += base;
        return;
    }
    unpack_fields(in, head & ~kHasExceptions, rest);
    for (unsigned left = (head & kHasExceptions) == 0 ? 0U : static_cast<std::uint8_t>(*in++); left > 0; --left) {
        const auto index = static_cast<std::uint8_t>(*in++);
        rest[index] = take_varint(in);
    }
#pragma GCC unroll 4
    for (std::uint64_t& integer : rest) integer = previous += base + integer;
}

}  // namespace keel::timeseries
