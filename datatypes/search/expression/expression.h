// SPDX-License-Identifier: BSD-3-Clause
//
// The expressions of APPLY and FILTER, compiled for a stack machine.
//
//     @a > 1 && @b        0 property a    1 constant 1    2 call >    3 and_then 6    4 property b    5 to_boolean
//
// Invariants:
//   1. Jumps go forward, so an evaluation runs each instruction at most once.
//   2. Every path through the instructions leaves exactly one value on the stack.
#pragma once

#include <absl/functional/function_ref.h>

#include <map>
#include <string>
#include <vector>

#include "datatypes/search/expression/functions.h"

namespace keel::search::expression {

inline constexpr std::size_t kMaxExpressionBytes = std::size_t{64} * 1024;  // with the values of its parameters
inline constexpr std::size_t kMaxExpressionDepth = 128;
inline constexpr std::size_t kMaxInstructions = 4096;

// The property that matched_terms() reads. `@` cannot spell it.
inline constexpr Bytes kMatchedTermsProperty = "matched_terms()";

struct Instruction {
    enum class Code : std::uint8_t {
        constant,     // pushes constants[argument]
        property,     // pushes the value of property_names[argument]
        call,         // replaces `argument` operands with the result of `function`
        to_boolean,   // replaces the top with 0 or 1
        and_then,     // if the top is false, replaces it with 0 and jumps to `argument`; otherwise pops it
        or_else,      // if the top is true, replaces it with 1 and jumps; otherwise pops it
        jump_unless,  // pops the top, and jumps if it is false
        jump,
    };

    Code code;
    std::size_t argument = 0;
    const Function* function = nullptr;
};

struct Expression {
    std::vector<Instruction> instructions;
    std::vector<Value> constants;
    std::vector<std::string> property_names;  // distinct, and without the `@`
};

using Parameters = std::map<std::string, std::string, std::less<>>;

// `$name` becomes a string constant.
Result<Expression> parse_expression(Bytes text, const Parameters& parameters = {});

class Evaluator {
  public:
    // Takes an index into Expression::property_names.
    using Properties = absl::FunctionRef<Value(std::size_t)>;

    Result<Value> evaluate(const Expression& expression, Properties properties);
    // Of the last evaluation, in the unit of StepMeter.
    [[nodiscard]] std::size_t cost() const { return cost_; }

  private:
    Status call(const Function& function, std::size_t operand_count);
    [[nodiscard]] bool pop_condition();

    std::vector<Value> stack_;
    std::size_t cost_ = 0;
};

}  // namespace keel::search::expression
