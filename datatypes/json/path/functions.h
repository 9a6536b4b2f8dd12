// SPDX-License-Identifier: BSD-3-Clause
//
// The operators and functions of expressions. relations.cpp has those that are true or false, and functions.cpp those
// that compute values. Each charges the budget for work that grows with its arguments.
#pragma once

#include <forward_list>
#include <span>

#include "datatypes/json/path/budget.h"
#include "datatypes/json/value.h"

namespace keel::json::jsonpath {

using Nodes = absl::InlinedVector<Node, 2>;

// The result of an expression.
struct Operand {
    enum class Form : std::uint8_t {
        nothing,   // a computation failed; there are no nodes
        literal,   // one node
        single,    // a computed value, or the at most one match of a singular query
        nodelist,  // the matches of another query
        sequence,  // the result of keys() or append(), which functions treat as an array
    };

    Form form = Form::nothing;
    Nodes nodes{};

    static Operand of(Node node) { return {Form::single, {node}}; }
    // Its only node, or else JSON null, which no function accepts as an argument.
    [[nodiscard]] Node value() const { return nodes.size() == 1 && form != Form::sequence ? nodes[0] : Node{}; }
    // Whether array functions take its nodes as the elements. A nodelist of one array stands for that array.
    [[nodiscard]] bool is_list() const { return form >= Form::nodelist && value().kind() != Kind::array; }
};

using Operands = std::span<const Operand>;

// The state of one evaluation.
struct Runtime {
    Budget& budget;
    std::forward_list<Value> temporaries{};  // computed values, the newest first

    Node keep(Value value) { return temporaries.emplace_front(std::move(value)).node(); }
};

// Exactly one of `test` and `compute` is set.
struct Function {
    Bytes name;
    std::size_t arity;
    bool (*test)(Runtime&, Operands) = nullptr;
    Operand (*compute)(Runtime&, Operands) = nullptr;
    bool is_variadic = false;  // `arity` is the minimum

    [[nodiscard]] bool accepts(std::size_t count) const { return count == arity || (is_variadic && count > arity); }
};

enum class Precedence : std::uint8_t { relation, additive, multiplicative, sign };

// The operators of one precedence. A name precedes the names that are its prefix.
[[nodiscard]] std::span<const Function> operators(Precedence precedence);
// Null if there is no such function.
[[nodiscard]] const Function* find_function(Bytes name);

[[nodiscard]] std::span<const Function> relation_operators();
// They replace the relation operators of the same names in commands from Redis or Valkey.
[[nodiscard]] std::span<const Function> peer_operators(Limits limits);
[[nodiscard]] std::span<const Function> relation_functions();

// A temporary array with copies of the elements.
[[nodiscard]] Node make_array(Runtime& runtime, const Nodes& elements);
// The nodes of a list, or the elements of an array.
[[nodiscard]] std::optional<Nodes> elements_of(Budget& budget, const Operand& operand);
// The number of characters, elements or members.
[[nodiscard]] std::optional<std::int64_t> length_of(Budget& budget, Node node);
// A number rounded toward zero, if that fits.
[[nodiscard]] std::optional<std::int64_t> truncated(Node node);
// A number without rounding: long double holds every 64-bit integer.
[[nodiscard]] long double exact_number(Node number);

// A negative index counts from the end.
[[nodiscard]] inline std::optional<std::uint32_t> resolve_index(std::int64_t index, std::size_t size) {
    if (index < 0) index += static_cast<std::int64_t>(size);
    if (static_cast<std::size_t>(index) >= size) return std::nullopt;
    return static_cast<std::uint32_t>(index);
}

[[nodiscard]] inline std::optional<Child> find_element(Node node, std::int64_t index) {
    const std::optional<std::uint32_t> position = resolve_index(index, node.kind() == Kind::array ? node.size() : 0);
    if (!position) return std::nullopt;
    return Child{*position, {}, node.at(*position)};
}

// For an index selector. Redis reads a negative index before the start as 0.
[[nodiscard]] inline std::optional<Child> select_element(Node node, std::int64_t index, Limits limits) {
    return find_element(node, limits == Limits::redis && index < -std::int64_t{node.size()} ? 0 : index);
}

}  // namespace keel::json::jsonpath
