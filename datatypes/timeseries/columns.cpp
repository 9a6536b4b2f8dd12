// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/columns.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "datatypes/timeseries/decimals.h"

namespace keel::timeseries {

namespace {

constexpr unsigned kEscapeZeros = 16;
constexpr unsigned kMaxOrder = 48;
constexpr unsigned kWidthUnit = 16;
constexpr unsigned kXorFieldBits = 6;
// In binary mode, the encoder looks for a decimal scale once in this many values.
constexpr unsigned kDecimalRetry = 32;

}  // namespace

unsigned DifferenceCode::order() const { return std::min(mean_width_ / kWidthUnit, kMaxOrder); }

void DifferenceCode::adapt(std::uint64_t zigzag) {
    mean_width_ = static_cast<std::uint16_t>((3U * mean_width_ + width_of(zigzag) * kWidthUnit) / 4);
}

void DifferenceCode::escaped(std::uint64_t difference) { adapt(zigzag_of(difference)); }

bool DifferenceCode::put(BitWriter& out, std::uint64_t difference) {
    const std::uint64_t zigzag = zigzag_of(difference);
    // Regular timestamps and constant values.
    if ((zigzag | mean_width_) == 0) {
        out.put(1, 1);
        return true;
    }
    const unsigned zeros = width_of(zigzag >> order());
    if (zeros >= kEscapeZeros) return false;
    // The zeros imply the highest bit.
    const unsigned width = order() + zeros - unsigned{zeros != 0};
    if (zeros + width < kWordBits) {
        out.put((zigzag << 1U | 1U) << zeros, zeros + 1 + width);
    } else {
        out.put(std::uint64_t{1} << zeros, zeros + 1);
        out.put(zigzag, width);
    }
    adapt(zigzag);
    return true;
}

std::optional<std::uint64_t> DifferenceCode::take(BitReader& in) {
    const std::uint64_t code = in.peek();
    if (mean_width_ == 0 && (code & 1U) != 0) {
        ++in.position;
        return 0;
    }
    if (low_bits(code, kEscapeZeros) == 0) {
        in.position += kEscapeZeros;
        return std::nullopt;
    }
    const auto zeros = static_cast<unsigned>(std::countr_zero(code));
    const unsigned width = order() + zeros - unsigned{zeros != 0};
    in.position += zeros + 1;
    const std::uint64_t rest = zeros + width < kWordBits ? code >> (zeros + 1) : in.peek();
    // NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): `width` is below kMaxOrder + kEscapeZeros
    const std::uint64_t zigzag = low_bits(rest, width) | (std::uint64_t{zeros != 0} << width);
    in.position += width;
    adapt(zigzag);
    return from_zigzag(zigzag);
}

void TimeColumn::put(BitWriter out, std::int64_t time) {
    const std::uint64_t difference = static_cast<std::uint64_t>(time) - previous_ - interval_;
    if (!code_.put(out, difference)) {
        out.put(0, kEscapeZeros);
        out.put(difference, kWordBits);
        code_.escaped(difference);
    }
    interval_ += difference;
    previous_ += interval_;
}

std::int64_t TimeColumn::take(BitReader& in) {
    const auto coded = code_.take(in);
    const std::uint64_t difference = coded ? *coded : in.take(kWordBits);
    if (!coded) code_.escaped(difference);
    interval_ += difference;
    previous_ += interval_;
    return static_cast<std::int64_t>(previous_);
}

void ValueColumn::restart_from(double literal) {
    const unsigned scale = shortest_scale(literal);
    const bool is_decimal = scale != kNoScale;
    const std::uint64_t next = is_decimal ? scaled(literal, scale).integer : std::bit_cast<std::uint64_t>(literal);
    if (!is_binary_ && scale == scale_) code_.escaped(next - previous_);
    is_binary_ = !is_decimal;
    scale_ = static_cast<std::uint8_t>(is_decimal ? scale : 0);
    previous_ = next;
}

void ValueColumn::put(BitWriter out, double value) {
    if (is_binary_) return put_binary(out, value);
    if (const auto [integer, error] = scaled(value, scale_); error == 0 && code_.put(out, integer - previous_)) {
        previous_ = integer;
        return;
    }
    out.put(0, kEscapeZeros);
    out.put(std::bit_cast<std::uint64_t>(value), kWordBits);
    restart_from(value);
}

void ValueColumn::put_binary(BitWriter& out, double value) {
    const auto bits = std::bit_cast<std::uint64_t>(value);
    const std::uint64_t changed = bits ^ previous_;
    if (changed == 0) return out.put(0, 1);
    const bool retries = ++binary_run_ % kDecimalRetry == 0 || std::isnan(std::bit_cast<double>(previous_));
    if (retries && shortest_scale(value) != kNoScale) {
        out.put(0b11, 2);
        out.put(bits, kWordBits);
        return restart_from(value);
    }
    const auto shift = static_cast<unsigned>(std::countr_zero(changed));
    const unsigned length = width_of(changed >> shift) - 1;  // the highest bit is implied
    out.put(0b01, 2);
    out.put(shift, kXorFieldBits);
    out.put(length, kXorFieldBits);
    out.put(changed >> shift, length);
    previous_ = bits;
}

double ValueColumn::take(BitReader& in) {
    if (!is_binary_) {
        if (const auto difference = code_.take(in)) return unscaled(previous_ += *difference, scale_);
    } else if (in.take(1) == 0) {
        return std::bit_cast<double>(previous_);
    } else if (in.take(1) == 0) {
        const std::uint64_t shift = in.take(kXorFieldBits);
        const auto length = static_cast<unsigned>(in.take(kXorFieldBits));
        previous_ ^= (in.take(length) | (std::uint64_t{1} << length)) << shift;
        return std::bit_cast<double>(previous_);
    }
    const auto literal = std::bit_cast<double>(in.take(kWordBits));
    restart_from(literal);
    return literal;
}

}  // namespace keel::timeseries
