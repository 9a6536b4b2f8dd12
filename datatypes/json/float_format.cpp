// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/float_format.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace keel::json {

namespace {

// Also the largest exponent.
int exponent_bias(const FloatFormat& format) { return (1 << (format.exponent_bits - 1)) - 1; }

bool is_float_array(Node node) {
    if (node.kind() != Kind::array) return false;
    bool has_double = false;
    for (const Child& element : node) {
        if (!element.value.is_numeric()) return false;
        has_double |= element.value.kind() == Kind::number && !element.value.large_unsigned();
    }
    return has_double;
}

Status add_rounded(Builder& builder, Node node, const FloatFormat& format, Widening widening) {
    if (!node.is_container()) {
        builder.add(node);
        return {};
    }
    const bool rounds = is_float_array(node);
    builder.open(node.kind());
    for (const Child& child : node) {
        if (node.kind() == Kind::object) builder.string(child.name);
        if (!rounds) {
            KEEL_TRY(add_rounded(builder, child.value, format, widening));
        } else if (const auto rounded = format.round(child.value.number())) {
            builder.number(widening == Widening::shortest ? format.shortest(*rounded) : *rounded);
        } else {
            return Error{std::string{"value out of range for "}.append(format.name)};
        }
    }
    builder.close();
    return {};
}

}  // namespace

std::optional<double> FloatFormat::decode(std::uint64_t bits) const {
    const std::uint64_t implicit_bit = std::uint64_t{1} << fraction_bits;
    const int all_ones = (1 << exponent_bits) - 1;
    const int exponent = static_cast<int>(bits >> fraction_bits) & all_ones;
    if (exponent == all_ones) return std::nullopt;
    const std::uint64_t significand = bits % implicit_bit + (exponent == 0 ? 0 : implicit_bit);
    const double magnitude =
        std::ldexp(static_cast<double>(significand), std::max(exponent, 1) - exponent_bias(*this) - fraction_bits);
    return bits >> (exponent_bits + fraction_bits) == 0 ? magnitude : -magnitude;
}

std::optional<double> FloatFormat::round(double value) const {
    const int last_place = std::max(std::ilogb(value), 1 - exponent_bias(*this)) - fraction_bits;
    const double rounded = std::ldexp(std::rint(std::ldexp(value, -last_place)), last_place);
    if (std::ilogb(rounded) > exponent_bias(*this)) return std::nullopt;
    return rounded;
}

double FloatFormat::shortest(double value) const {
    if (fraction_bits != kFp32.fraction_bits) return value;
    std::array<char, sizeof "-1.23456789e-38"> digits{};
    const char* const end =
        std::to_chars(digits.begin(), digits.end(), static_cast<float>(value), std::chars_format::scientific).ptr;
    std::from_chars(digits.begin(), end, value);
    return value;
}

Result<Value> round_float_arrays(Node node, const FloatFormat& format, Widening widening) {
    Builder builder;
    KEEL_TRY(add_rounded(builder, node, format, widening));
    return builder.finish();
}

}  // namespace keel::json
