// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the instructions of an expression for one row.
#include <fmt/core.h>

#include "datatypes/search/expression/expression.h"
#include "protocol/base/check.h"

namespace keel::search::expression {
namespace {

constexpr std::size_t kInstructionCost = 16;
// An evaluation cannot be interrupted, so it must not process long strings thousands of times.
constexpr std::size_t kMaxEvaluationCost = std::size_t{8} << 20;
constexpr ErrorText kTooCostly{"The expression processes more than 8 MB for one row"};

}  // namespace

Result<Value> Evaluator::evaluate(const Expression& expression, Properties properties) {
    using Code = Instruction::Code;
    stack_.clear();
    cost_ = expression.instructions.size() * kInstructionCost;
    for (std::size_t next = 0; next < expression.instructions.size();) {
        const auto& [code, argument, function] = expression.instructions[next++];
        KEEL_DCHECK(code < Code::and_then || argument >= next);  // invariant 1
        switch (code) {
            case Code::constant: stack_.push_back(expression.constants[argument]); break;
            case Code::property: stack_.push_back(properties(argument)); break;
            case Code::call: KEEL_TRY(call(*function, argument)); break;
            case Code::to_boolean: stack_.back() = Value::boolean(stack_.back().is_true()); break;
            case Code::and_then:
            case Code::or_else:
                if (const bool decisive = code == Code::or_else; pop_condition() == decisive) {
                    stack_.push_back(Value::boolean(decisive));
                    next = argument;
                }
                break;
            case Code::jump_unless:
                if (!pop_condition()) next = argument;
                break;
            case Code::jump: next = argument; break;
        }
    }
    KEEL_CHECK(stack_.size() == 1);  // invariant 2
    return std::move(stack_.back());
}

bool Evaluator::pop_condition() {
    const bool is_true = stack_.back().is_true();
    stack_.pop_back();
    return is_true;
}

Status Evaluator::call(const Function& function, std::size_t operand_count) {
    KEEL_DCHECK(operand_count <= stack_.size());  // invariant 2
    const Operands operands = Operands{stack_}.last(operand_count);
    const Value* null = nullptr;
    std::size_t bytes = 0;
    for (const Value& operand : operands) {
        bytes += operand.bytes();
        if (!operand.exists() && !function.accepts_null) null = &operand;
    }
    if (bytes != 0 && cost_ > kMaxEvaluationCost) return kTooCostly;
    auto result = null != nullptr ? Result<Value>{*null} : function.call(operands);
    if (!result) return Error{fmt::format("{} in `{}`", result.error().text(), function.name)};
    cost_ += bytes + result->bytes();
    stack_.resize(stack_.size() - operand_count + 1);
    stack_.back() = *std::move(result);
    return {};
}

}  // namespace keel::search::expression
