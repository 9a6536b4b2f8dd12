// SPDX-License-Identifier: BSD-3-Clause
//
// The syntax tree of a path that is not simple. compiler.cpp builds it, and evaluator.cpp runs it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "datatypes/json/path/path.h"
#include "datatypes/json/value.h"

namespace keel::json::jsonpath {

struct Function;

// An index into Program::expressions.
using ExpressionId = std::size_t;

struct Selector {
    enum class Type : std::uint8_t { name, index, wildcard, slice, filter };

    Type type;
    std::string name{};
    std::int64_t index = 0;
    std::optional<std::int64_t> start{}, end{};
    std::int64_t step = 1;
    ExpressionId filter = 0;
};

struct Segment {
    bool is_descendant = false;
    std::vector<Selector> selectors;

    // Whether it selects at most one node.
    [[nodiscard]] bool is_singular() const {
        if (is_descendant || selectors.size() != 1) return false;
        return selectors[0].type == Selector::Type::name || selectors[0].type == Selector::Type::index;
    }
};

struct Expression {
    enum class Type : std::uint8_t { literal, root_query, current_query, call, logical_or, logical_and, logical_not };

    Type type;
    std::vector<ExpressionId> operands{};
    const Function* function = nullptr;  // of a call, which may be written as an operator
    std::vector<Segment> segments{};     // of a query
    bool is_singular = false;            // a query whose segments are all singular
    std::optional<Value> literal{};
    std::size_t height = 1;  // of the tree below it, filters included

    [[nodiscard]] bool is_query() const { return type == Type::root_query || type == Type::current_query; }
};

struct Program {
    Limits limits;
    // Each expression follows its operands and filters, so the last one is the whole path.
    std::vector<Expression> expressions{};
    bool is_legacy = false;
    bool has_filter = false;

    [[nodiscard]] const Expression& top() const { return expressions.back(); }
};

Result<Program> compile(Bytes text, Limits limits);

// Whether the expression is true or false, rather than a value or a list of nodes.
[[nodiscard]] bool is_logical(const Expression& expression);

// For a program that is a query.
Status select(const Program& program, std::size_t omitted_segments, Node root, Matches& matches, Budget& budget);
// For any other program.
Result<std::string> project(const Program& program, Node root, Budget& budget);

}  // namespace keel::json::jsonpath
