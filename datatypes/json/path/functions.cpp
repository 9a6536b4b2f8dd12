// SPDX-License-Identifier: BSD-3-Clause
//
// Arithmetic, and the functions that compute values. An argument of the wrong type, or a result that is not finite,
// gives Nothing: an empty Operand.
#include "datatypes/json/path/functions.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "protocol/base/number.h"

namespace keel::json::jsonpath {
namespace {

// Copies cost more than reads, so that the budget also bounds memory.
constexpr std::size_t kStepsPerCopiedWeight = 8;
// A computed value is built, printed, parsed and printed again, in buffers that grow.
constexpr std::size_t kCopiesOfComputedValue = 6;

Operand integer_result(Runtime& runtime, std::optional<std::int64_t> value) {
    return value ? Operand::of(runtime.keep(Value::integer(*value))) : Operand{};
}

Operand number_result(Runtime& runtime, double value) {
    return std::isfinite(value) ? Operand::of(runtime.keep(Value::number(value))) : Operand{};
}

bool spend_on_copy(Budget& budget, Bytes text) {
    return budget.spend(kStepsPerCopiedWeight * (1 + text.size() / kBytesPerStep)) &&
           budget.allow_memory(kCopiesOfComputedValue * text.size());
}

// ---- Numbers

std::optional<std::int64_t> never_integer(std::int64_t, std::int64_t) { return std::nullopt; }

std::optional<std::int64_t> integer_remainder(std::int64_t a, std::int64_t b) {
    if (b == 0) return std::nullopt;
    return b == -1 ? 0 : a % b;  // INT64_MIN % -1 traps
}

struct FloatRemainder {
    double operator()(double a, double b) const { return std::fmod(a, b); }
};

// Two integers give an integer if the result fits.
template <auto on_integers, typename OnDoubles>
Operand arithmetic(Runtime& runtime, Operands sides) {
    const Node a = sides[0].value();
    const Node b = sides[1].value();
    if (!a.is_numeric() || !b.is_numeric()) return {};
    if (a.kind() == Kind::integer && b.kind() == Kind::integer) {
        if (const auto result = on_integers(a.integer(), b.integer())) return integer_result(runtime, result);
    }
    return number_result(runtime, OnDoubles{}(a.number(), b.number()));
}

Operand unary_plus(Runtime&, Operands arguments) {
    return arguments[0].value().is_numeric() ? Operand::of(arguments[0].value()) : Operand{};
}

Operand unary_minus(Runtime& runtime, Operands arguments) {
    const Node node = arguments[0].value();
    if (node.kind() == Kind::integer) return integer_result(runtime, sub_checked(0, node.integer()));
    return node.is_numeric() ? number_result(runtime, -node.number()) : Operand{};
}

Operand absolute(Runtime& runtime, Operands arguments) {
    const Node node = arguments[0].value();
    const bool is_negative = node.is_numeric() && std::signbit(node.number());
    return is_negative ? unary_minus(runtime, arguments) : unary_plus(runtime, arguments);
}

template <bool is_upward>
Operand rounded(Runtime& runtime, Operands arguments) {
    const Node node = arguments[0].value();
    if (!truncated(node)) return {};
    if (node.kind() == Kind::integer) return Operand::of(node);
    // A double that has a fraction is far below the limits of an integer.
    return integer_result(runtime,
                          static_cast<std::int64_t>(is_upward ? std::ceil(node.number()) : std::floor(node.number())));
}

// ---- Aggregates

template <auto reduce>
Operand aggregate(Runtime& runtime, Operands arguments) {
    const std::optional<Nodes> numbers = elements_of(runtime.budget, arguments[0]);
    if (!numbers || numbers->empty() || !std::ranges::all_of(*numbers, &Node::is_numeric)) return {};
    return reduce(runtime, *numbers);
}

double total_of(const Nodes& numbers) {
    double total = 0;
    for (const Node node : numbers) total += node.number();
    return total;
}

double mean_of(const Nodes& numbers) { return total_of(numbers) / static_cast<double>(numbers.size()); }

Operand minimum(Runtime& runtime, const Nodes& numbers) {
    return number_result(runtime, std::ranges::min(numbers, {}, exact_number).number());
}

Operand maximum(Runtime& runtime, const Nodes& numbers) {
    return number_result(runtime, std::ranges::max(numbers, {}, exact_number).number());
}

Operand average(Runtime& runtime, const Nodes& numbers) { return number_result(runtime, mean_of(numbers)); }
Operand sum(Runtime& runtime, const Nodes& numbers) { return number_result(runtime, total_of(numbers)); }

Operand standard_deviation(Runtime& runtime, const Nodes& numbers) {
    const double mean = mean_of(numbers);
    double squares = 0;
    // An explicit fma rounds alike on all processors. A compiler fuses a * b + c only on some.
    for (const Node node : numbers) squares = std::fma(node.number() - mean, node.number() - mean, squares);
    return number_result(runtime, std::sqrt(squares / static_cast<double>(numbers.size())));
}

// ---- Strings, containers and lists

Operand count(Runtime& runtime, Operands arguments) { return integer_result(runtime, std::ssize(arguments[0].nodes)); }

Operand length(Runtime& runtime, Operands arguments) {
    if (arguments[0].form == Operand::Form::sequence) return count(runtime, arguments);
    return integer_result(runtime, length_of(runtime.budget, arguments[0].value()));
}

Operand only_value(Runtime&, Operands arguments) {
    return arguments[0].nodes.size() == 1 ? Operand::of(arguments[0].nodes[0]) : Operand{};
}

Operand keys(Runtime& runtime, Operands arguments) {
    Operand names;
    for (const Node node : arguments[0].nodes) {
        if (node.kind() != Kind::object) continue;
        names.form = Operand::Form::sequence;
        for (const Child& child : node) {
            if (!spend_on_copy(runtime.budget, child.name)) return {};
            names.nodes.push_back(runtime.keep(Value::string(child.name)));
        }
    }
    return names;
}

Operand concat(Runtime& runtime, Operands arguments) {
    std::string text;
    for (const Operand& argument : arguments) {
        const Node part = argument.value();
        if (part.kind() != Kind::string || !spend_on_copy(runtime.budget, part.string())) return {};
        text += part.string();
    }
    return Operand::of(runtime.keep(Value::string(text)));
}

Operand element_at(Runtime& runtime, const Operand& list, std::int64_t index) {
    if (list.is_list()) {
        const std::optional<std::uint32_t> position = resolve_index(index, list.nodes.size());
        return position ? Operand::of(list.nodes[*position]) : Operand{};
    }
    const std::optional<Child> element = find_element(list.value(), index);
    return runtime.budget.spend_on_lookup(list.value()) && element ? Operand::of(element->value) : Operand{};
}

Operand first(Runtime& runtime, Operands arguments) { return element_at(runtime, arguments[0], 0); }
Operand last(Runtime& runtime, Operands arguments) { return element_at(runtime, arguments[0], -1); }

Operand indexed(Runtime& runtime, Operands arguments) {
    const std::optional<std::int64_t> index = truncated(arguments[1].value());
    return index ? element_at(runtime, arguments[0], *index) : Operand{};
}

Operand append(Runtime& runtime, Operands arguments) {
    std::optional<Nodes> elements = elements_of(runtime.budget, arguments[0]);
    if (arguments[0].form == Operand::Form::nothing) return {};
    if (!elements) elements = arguments[0].nodes;  // a value that is not an array, or no match
    for (const Operand& argument : arguments.subspan(1)) {
        const bool is_several = argument.form == Operand::Form::sequence || argument.nodes.size() > 1;
        if (!is_several && argument.nodes.empty()) return {};
        elements->push_back(is_several ? make_array(runtime, argument.nodes) : argument.nodes[0]);
    }
    return {Operand::Form::sequence, *std::move(elements)};
}

constexpr Function kAdditive[] = {
    {.name = "+", .arity = 2, .compute = arithmetic<add_checked, std::plus<>>},
    {.name = "-", .arity = 2, .compute = arithmetic<sub_checked, std::minus<>>},
};

constexpr Function kMultiplicative[] = {
    {.name = "*", .arity = 2, .compute = arithmetic<mul_checked, std::multiplies<>>},
    {.name = "/", .arity = 2, .compute = arithmetic<never_integer, std::divides<>>},
    {.name = "%", .arity = 2, .compute = arithmetic<integer_remainder, FloatRemainder>},
};

constexpr Function kSigns[] = {
    {.name = "+", .arity = 1, .compute = unary_plus},
    {.name = "-", .arity = 1, .compute = unary_minus},
};

constexpr Function kValueFunctions[] = {
    {.name = "length", .arity = 1, .compute = length},
    {.name = "count", .arity = 1, .compute = count},
    {.name = "value", .arity = 1, .compute = only_value},
    {.name = "keys", .arity = 1, .compute = keys},
    {.name = "concat", .arity = 1, .compute = concat, .is_variadic = true},
    {.name = "abs", .arity = 1, .compute = absolute},
    {.name = "ceiling", .arity = 1, .compute = rounded<true>},
    {.name = "floor", .arity = 1, .compute = rounded<false>},
    {.name = "first", .arity = 1, .compute = first},
    {.name = "last", .arity = 1, .compute = last},
    {.name = "index", .arity = 2, .compute = indexed},
    {.name = "append", .arity = 2, .compute = append, .is_variadic = true},
    {.name = "min", .arity = 1, .compute = aggregate<minimum>},
    {.name = "max", .arity = 1, .compute = aggregate<maximum>},
    {.name = "avg", .arity = 1, .compute = aggregate<average>},
    {.name = "sum", .arity = 1, .compute = aggregate<sum>},
    {.name = "stddev", .arity = 1, .compute = aggregate<standard_deviation>},
};

}  // namespace

std::span<const Function> operators(Precedence precedence) {
    switch (precedence) {
        case Precedence::additive: return kAdditive;
        case Precedence::multiplicative: return kMultiplicative;
        case Precedence::sign: return kSigns;
        default: return relation_operators();
    }
}

const Function* find_function(Bytes name) {
    for (const auto table : {std::span<const Function>{kValueFunctions}, relation_functions()}) {
        const auto found = std::ranges::find(table, name, &Function::name);
        if (found != table.end()) return &*found;
    }
    return nullptr;
}

Node make_array(Runtime& runtime, const Nodes& elements) {
    Builder array;
    array.open(Kind::array);
    std::size_t bytes = 0;
    for (const Node element : elements) {
        if (!runtime.budget.spend(1) || !runtime.budget.spend(kStepsPerCopiedWeight * weight_of(element))) break;
        bytes += memory_of(element);
        if (!runtime.budget.allow_memory(kCopiesOfComputedValue * bytes)) break;
        array.add(element);
    }
    array.close();
    return runtime.keep(array.finish());
}

std::optional<Nodes> elements_of(Budget& budget, const Operand& operand) {
    const Node array = operand.value();
    if (!budget.spend(operand.nodes.size())) return std::nullopt;
    if (operand.is_list()) return operand.nodes;
    if (array.kind() != Kind::array || !budget.spend(array.size())) return std::nullopt;
    Nodes elements;
    elements.reserve(array.size());
    for (const Child& child : array) elements.push_back(child.value);
    return elements;
}

std::optional<std::int64_t> length_of(Budget& budget, Node node) {
    if (node.is_container()) return node.size();
    if (node.kind() != Kind::string || !budget.spend_on_text(node.string())) return std::nullopt;
    const auto starts_character = [](char byte) { return (byte & 0xC0) != 0x80; };
    return std::ranges::count_if(node.string(), starts_character);
}

std::optional<std::int64_t> truncated(Node node) {
    if (!node.is_numeric()) return std::nullopt;
    const long double number = exact_number(node);
    if (number < INT64_MIN || number > INT64_MAX) return std::nullopt;
    return static_cast<std::int64_t>(number);
}

long double exact_number(Node number) {
    if (number.kind() == Kind::integer) return static_cast<long double>(number.integer());
    const std::optional<std::uint64_t> large = number.large_unsigned();
    return large ? static_cast<long double>(*large) : number.number();
}

}  // namespace keel::json::jsonpath
