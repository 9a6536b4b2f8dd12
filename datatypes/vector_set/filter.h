// SPDX-License-Identifier: BSD-3-Clause
//
// A FILTER expression of VSIM, compiled to postfix order: `.year >= 1980 and .genre in ["drama", "action"]`.
//
// Invariants:
//   1. The instructions never pop an empty stack, and leave one value on it.
//   2. Attributes match only if they have every field of the expression, whichever operators join them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/vector_set/filter_value.h"
#include "protocol/base/result.h"

namespace keel::vector_set {

class Filter {
  public:
    static constexpr std::size_t kMaxDepth = 128;
    static constexpr std::size_t kMaxOperands = 65536;
    static constexpr std::size_t kMaxFields = 1024;

    enum class Operation : std::uint8_t {
        constant,
        field,
        logical_not,
        negate,
        logical_or,
        logical_and,
        equal,
        not_equal,
        less,
        less_or_equal,
        greater,
        greater_or_equal,
        in,
        add,
        subtract,
        multiply,
        divide,
        remainder,
        power,
    };
    struct Instruction {
        Operation operation;
        std::uint32_t index = 0;  // of a constant or field
    };
    struct Program {
        std::vector<Instruction> instructions;
        std::vector<FilterValue> constants;
        std::vector<std::string> fields;
        ValueStore store;
    };

    // In filter_parser.cpp. The result does not refer to `text`.
    [[nodiscard]] static Result<std::unique_ptr<Filter>> parse(Bytes text);

    [[nodiscard]] const std::vector<std::string>& fields() const { return program_.fields; }
    [[nodiscard]] bool matches(Bytes attributes);
    [[nodiscard]] std::size_t estimate_ns(Bytes attributes) const;

  private:
    [[nodiscard]] bool read_fields(Bytes attributes);

    Program program_;
    // Scratch space of matches().
    ValueStore store_;
    std::vector<std::optional<FilterValue>> field_values_;
    std::vector<FilterValue> stack_;
};

}  // namespace keel::vector_set
