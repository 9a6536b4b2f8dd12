// SPDX-License-Identifier: BSD-3-Clause
//
// The operators and functions of expressions.
//
// Not here: `&&`, `||` and case(), which skip operands and are therefore compiled into jumps (parser.cpp).
#pragma once

#include <span>

#include "datatypes/search/expression/value.h"
#include "protocol/base/result.h"

namespace keel::search::expression {

inline constexpr std::size_t kMaxBuiltBytes = std::size_t{1} << 20;
inline constexpr std::size_t kMaxSplitItems = 8192;
inline constexpr std::size_t kMaxMatchedTerms = 100;

using Operands = std::span<const Value>;

struct Function {
    Bytes name;
    std::size_t min_operands;
    std::size_t max_operands;
    Result<Value> (*call)(Operands);
    // Otherwise an operand that is missing or null becomes the result, without a call.
    bool accepts_null = false;
};

// By its name in any case, or by the symbol of an operator. Null if there is none.
[[nodiscard]] const Function* find_function(Bytes name);

// The parts of the table that have their own files.
[[nodiscard]] std::span<const Function> string_functions();
[[nodiscard]] std::span<const Function> time_functions();

inline constexpr ErrorText kExpectedNumber{"Could not convert a value to a number"};
inline constexpr ErrorText kExpectedString{"Invalid type of argument: expected a string"};

}  // namespace keel::search::expression
