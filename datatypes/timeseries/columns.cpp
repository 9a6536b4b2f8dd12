// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/columns.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>

namespace keel::timeseries {

namespace {

constexpr unsigned kEscapeZeros = 16;
constexpr unsigned kMaxOrder = 48;
constexpr unsigned kWidthUnit = 16;
constexpr unsigned kXorFieldBits = 6;
// In binary mode, the encoder looks for a decimal scale once in this many values.
constexpr unsigned kDecimalRetry = 32;
constexpr std::array kScales{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9};
// Beyond this, most doubles pass for decimals by accident.
constexpr double kMaxScaled = 1e15;

unsigned width_of(std::uint64_t value) { return kWordBits - static_cast<unsigned>(std::countl_zero(value)); }
std::uint64_t zigzag_of(std::uint64_t value) { return (value << 1U) ^ (0 - (value >> (kWordBits - 1))); }

double unscaled(std::uint64_t integer, unsigned scale) {
    return static_cast<double>(static_cast<std::int64_t>(integer)) / kScales[scale];
}

// Null unless unscaled() gives the same bits back.
std::optional<std::uint64_t> scaled(double value, unsigned scale) {
    const double product = value * kScales[scale];
    if (!(std::abs(product) < kMaxScaled)) return std::nullopt;
    const auto integer = static_cast<std::uint64_t>(static_cast<std::int64_t>(std::nearbyint(product)));
    if (std::bit_cast<std::uint64_t>(unscaled(integer, scale)) != std::bit_cast<std::uint64_t>(value))
        return std::nullopt;
    return integer;
}

struct ScaledValue {
    std::uint64_t integer;
    std::uint8_t scale;
};

std::optional<ScaledValue> shortest_decimal(double value) {
    for (unsigned scale = 0; scale < kScales.size(); ++scale)
        if (const auto integer = scaled(value, scale)) return ScaledValue{*integer, static_cast<std::uint8_t>(scale)};
    return std::nullopt;
}

}  // namespace

unsigned DifferenceCode::order() const { return std::min(mean_width_ / kWidthUnit, kMaxOrder); }

void DifferenceCode::adapt(std::uint64_t zigzag) {
    mean_width_ = static_cast<std::uint16_t>((3U * mean_width_ + width_of(zigzag) * kWidthUnit) / 4);
}

void DifferenceCode::escaped(std::uint64_t difference) { adapt(zigzag_of(difference)); }

bool DifferenceCode::put(BitWriter& out, std::uint64_t difference) {
    const std::uint64_t zigzag = zigzag_of(difference);
    const unsigned zeros = width_of(zigzag >> order());
    if (zeros >= kEscapeZeros) return false;
    out.put(std::uint64_t{1} << zeros, zeros + 1);
    // The zeros imply the highest bit.
    out.put(zigzag, order() + std::max(zeros, 1U) - 1);
    adapt(zigzag);
    return true;
}

std::optional<std::uint64_t> DifferenceCode::take(BitReader& in) {
    const auto zeros = static_cast<unsigned>(std::countr_zero(in.peek()));
    if (zeros >= kEscapeZeros) {
        in.position += kEscapeZeros;
        return std::nullopt;
    }
    in.position += zeros + 1;
    const unsigned width = order() + std::max(zeros, 1U) - 1;
    const std::uint64_t zigzag = in.take(width) | (std::uint64_t{zeros != 0} << width);
    adapt(zigzag);
    return (zigzag >> 1U) ^ (0 - (zigzag & 1U));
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
    const auto decimal = shortest_decimal(literal);
    if (decimal && !is_binary_ && decimal->scale == scale_) code_.escaped(decimal->integer - previous_);
    is_binary_ = !decimal;
    scale_ = decimal ? decimal->scale : std::uint8_t{0};
    previous_ = decimal ? decimal->integer : std::bit_cast<std::uint64_t>(literal);
}

void ValueColumn::put(BitWriter out, double value) {
    if (is_binary_) return put_binary(out, value);
    if (const auto integer = scaled(value, scale_); integer && code_.put(out, *integer - previous_)) {
        previous_ = *integer;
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
    if (retries && shortest_decimal(value)) {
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
