// SPDX-License-Identifier: BSD-3-Clause
//
// The floating-point formats of JSON.SET's FPHA option and of CBOR. A double represents all their values exactly.
#pragma once

#include "datatypes/json/value.h"
#include "protocol/base/result.h"

namespace keel::json {

struct FloatFormat {
    Bytes name;
    int exponent_bits;
    int fraction_bits;

    // Empty for infinities and NaN, which JSON lacks.
    [[nodiscard]] std::optional<double> decode(std::uint64_t bits) const;
    // The nearest value of this format, with ties to even. Empty on overflow.
    [[nodiscard]] std::optional<double> round(double value) const;
    // For a value of FP32, the double with its shortest decimal digits, which Redis prints. Other formats keep the value.
    [[nodiscard]] double shortest(double value) const;
};

inline constexpr FloatFormat kFp16{"FP16", 5, 10};
inline constexpr FloatFormat kBf16{"BF16", 8, 7};
inline constexpr FloatFormat kFp32{"FP32", 8, 23};
inline constexpr FloatFormat kFp64{"FP64", 11, 52};

// Whether 0.1 in FP32 becomes 0.10000000149011612 or 0.1.
enum class Widening : bool { exact, shortest };

// Returns a copy in which the arrays that hold only numbers, at least one of them a double, are rounded to `format`.
Result<Value> round_float_arrays(Node node, const FloatFormat& format, Widening widening);

}  // namespace keel::json
