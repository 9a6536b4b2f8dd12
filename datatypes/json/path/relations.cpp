// SPDX-License-Identifier: BSD-3-Clause
//
// Comparisons, membership, set relations and pattern matching.
//
// A relation holds if it holds for any node of an operand. A query without a match compares as in RFC 9535: it equals
// another such query and differs from every value. Nothing, the result of a failed computation, differs from every value,
// and fails all other comparisons.
#include <algorithm>

#include "datatypes/json/path/functions.h"

namespace keel::json::jsonpath {
namespace {

using NodeRelation = bool (*)(Runtime&, Node, Node);

bool are_strings(Node a, Node b) { return a.kind() == Kind::string && b.kind() == Kind::string; }

// Compares containers here and not with equal(), in order to charge each child to the budget.
bool is_equal(Runtime& runtime, Node a, Node b) {
    if (!runtime.budget.spend(1)) return false;
    if (are_strings(a, b) && (a.string().size() != b.string().size() || !runtime.budget.spend_on_text(a.string()))) {
        return false;
    }
    if (!a.is_container()) return equal(a, b);
    if (a.kind() != b.kind() || a.size() != b.size()) return false;
    for (ChildIterator left = a.begin(), right = b.begin(); left != Node::end(); ++left, ++right) {
        if (!runtime.budget.spend_on_text(left->name)) return false;
        const bool is_aligned = left->name == right->name;
        if (!is_aligned && !runtime.budget.spend_on_lookup(b)) return false;
        const std::optional<Child> other = is_aligned ? *right : b.find(left->name);
        if (!other || !is_equal(runtime, left->value, other->value)) return false;
    }
    return true;
}

bool is_less(Runtime& runtime, Node a, Node b) {
    if (a.is_numeric() && b.is_numeric()) return exact_number(a) < exact_number(b);
    return are_strings(a, b) && runtime.budget.spend_on_text(a.string().substr(0, b.string().size())) &&
           a.string() < b.string();
}

bool is_unequal(Runtime& runtime, Node a, Node b) { return !is_equal(runtime, a, b); }
bool is_greater(Runtime& runtime, Node a, Node b) { return is_less(runtime, b, a); }
bool is_at_most(Runtime& runtime, Node a, Node b) { return is_less(runtime, a, b) || is_equal(runtime, a, b); }
bool is_at_least(Runtime& runtime, Node a, Node b) { return is_at_most(runtime, b, a); }

template <RegexUse use>
bool matches_pattern(Runtime& runtime, Node text, Node pattern) {
    return are_strings(text, pattern) &&
           runtime.budget.regexes().matches(text.string(), pattern.string(), use, runtime.budget);
}

bool has_size(Runtime& runtime, Node node, Node size) {
    const std::optional<std::int64_t> length = length_of(runtime.budget, node);
    return length && length == truncated(size);
}

bool has_emptiness(Runtime& runtime, Node node, Node is_empty) {
    const std::optional<std::int64_t> length = length_of(runtime.budget, node);
    return length && is_empty.kind() == Kind::boolean && is_empty.boolean() == (*length == 0);
}

bool any_pair(Runtime& runtime, const Nodes& left, const Nodes& right, NodeRelation relation) {
    if (right.empty()) return false;
    for (const Node a : left) {
        for (const Node b : right) {
            if (!runtime.budget.spend(1)) return false;
            if (relation(runtime, a, b)) return true;
        }
    }
    return false;
}

template <NodeRelation relation>
bool holds(Runtime& runtime, Operands sides) {
    return any_pair(runtime, sides[0].nodes, sides[1].nodes, relation);
}

std::size_t absent_sides(Operands sides) {
    if (sides[0].form == Operand::Form::nothing || sides[1].form == Operand::Form::nothing) return 0;
    return std::size_t{sides[0].nodes.empty()} + std::size_t{sides[1].nodes.empty()};
}

bool equals(Runtime& runtime, Operands sides) { return absent_sides(sides) == 2 || holds<is_equal>(runtime, sides); }
bool differs(Runtime& runtime, Operands sides) {
    return sides[0].nodes.empty() != sides[1].nodes.empty() || holds<is_unequal>(runtime, sides);
}

// In RFC 9535, <= and >= hold for equal containers. Redis excludes array and object literals, which the RFC lacks.
template <NodeRelation relation>
bool is_ordered_or_equal(Runtime& runtime, Operands sides) {
    for (const Operand& side : sides) {
        if (side.form == Operand::Form::literal && side.value().is_container()) return false;
    }
    return absent_sides(sides) == 2 || holds<relation>(runtime, sides);
}

bool is_sized(Runtime& runtime, Operands sides) {
    if (sides[0].form != Operand::Form::sequence) return holds<has_size>(runtime, sides);
    return truncated(sides[1].value()) == std::ssize(sides[0].nodes);
}

bool is_empty(Runtime& runtime, Operands sides) {
    if (sides[0].form != Operand::Form::sequence) return holds<has_emptiness>(runtime, sides);
    return sides[1].value().kind() == Kind::boolean && sides[1].value().boolean() == sides[0].nodes.empty();
}

bool intersects(Runtime& runtime, const Nodes& left, const Nodes& right) {
    return any_pair(runtime, left, right, is_equal);
}
bool is_disjoint(Runtime& runtime, const Nodes& left, const Nodes& right) { return !intersects(runtime, left, right); }
bool is_subset(Runtime& runtime, const Nodes& left, const Nodes& right) {
    return std::ranges::all_of(left, [&](Node node) { return intersects(runtime, {node}, right); });
}

// A nodelist that contains arrays stands for each of these arrays. Any other list is one set.
template <typename Predicate>
bool any_set(Runtime& runtime, const Operand& operand, const Predicate& predicate) {
    const auto test = [&](const Operand& set) {
        const std::optional<Nodes> elements = elements_of(runtime.budget, set);
        return elements && predicate(*elements);
    };
    const auto is_array = [](Node node) { return node.kind() == Kind::array; };
    if (!runtime.budget.spend(operand.nodes.size())) return false;
    if (operand.form != Operand::Form::nodelist || std::ranges::none_of(operand.nodes, is_array)) return test(operand);
    return std::ranges::any_of(operand.nodes, [&](Node node) { return test(Operand::of(node)); });
}

bool is_member(Runtime& runtime, Operands sides) {
    return any_set(runtime, sides[1], [&](const Nodes& set) { return intersects(runtime, set, sides[0].nodes); });
}

bool is_not_member(Runtime& runtime, Operands sides) { return !is_member(runtime, sides); }

template <auto relation>
bool holds_for_sets(Runtime& runtime, Operands sides) {
    return any_set(runtime, sides[0], [&](const Nodes& left) {
        return any_set(runtime, sides[1], [&](const Nodes& right) { return relation(runtime, left, right); });
    });
}

bool has_none_of(Runtime& runtime, Operands sides) {
    const bool is_absent = sides[0].form == Operand::Form::single && sides[0].nodes.empty();
    return is_absent || holds_for_sets<is_disjoint>(runtime, sides);
}

// In Redis, a query without a match equals nothing, not even another such query.
template <auto test, bool if_absent>
bool compares_in_redis(Runtime& runtime, Operands sides) {
    return sides[0].nodes.empty() ? if_absent : test(runtime, sides);
}

constexpr Function kRedisOperators[] = {
    {"==", 2, compares_in_redis<equals, false>},
    {"!=", 2, compares_in_redis<differs, true>},
    {"<=", 2, compares_in_redis<is_ordered_or_equal<is_at_most>, false>},
    {">=", 2, compares_in_redis<is_ordered_or_equal<is_at_least>, false>},
};

// Valkey compares only scalars of the same type. It orders booleans, and null satisfies only ==.
template <NodeRelation relation>
bool compares_in_valkey(Runtime& runtime, Node a, Node b) {
    if (a.kind() == Kind::boolean && b.kind() == Kind::boolean) {
        return relation(runtime, Value::integer(a.boolean()).node(), Value::integer(b.boolean()).node());
    }
    return (are_strings(a, b) || (a.is_numeric() && b.is_numeric())) && relation(runtime, a, b);
}

bool equals_in_valkey(Runtime& runtime, Node a, Node b) { return !a.is_container() && is_equal(runtime, a, b); }

constexpr Function kValkeyOperators[] = {
    {"==", 2, holds<equals_in_valkey>},
    {"!=", 2, holds<compares_in_valkey<is_unequal>>},
    {"<=", 2, holds<compares_in_valkey<is_at_most>>},
    {">=", 2, holds<compares_in_valkey<is_at_least>>},
    {"<", 2, holds<compares_in_valkey<is_less>>},
    {">", 2, holds<compares_in_valkey<is_greater>>},
};

constexpr Function kSubsetOf{"subsetof", 2, holds_for_sets<is_subset>};
constexpr Function kAnyOf{"anyof", 2, holds_for_sets<intersects>};
constexpr Function kNoneOf{"noneof", 2, has_none_of};

constexpr Function kRelationOperators[] = {
    {"==", 2, equals},
    {"!=", 2, differs},
    {"<=", 2, is_ordered_or_equal<is_at_most>},
    {">=", 2, is_ordered_or_equal<is_at_least>},
    {"<", 2, holds<is_less>},
    {">", 2, holds<is_greater>},
    {"=~", 2, holds<matches_pattern<RegexUse::match_operator>>},
    {"in", 2, is_member},
    {"nin", 2, is_not_member},
    {"sizeof", 2, is_sized},
    {"size", 2, is_sized},
    {"empty", 2, is_empty},
    kSubsetOf,
    kAnyOf,
    kNoneOf,
};

constexpr Function kRelationFunctions[] = {
    {"match", 2, holds<matches_pattern<RegexUse::match>>},
    {"search", 2, holds<matches_pattern<RegexUse::search>>},
    kSubsetOf,
    kAnyOf,
    kNoneOf,
};

}  // namespace

std::span<const Function> relation_operators() { return kRelationOperators; }
std::span<const Function> relation_functions() { return kRelationFunctions; }

std::span<const Function> peer_operators(Limits limits) {
    switch (limits) {
        case Limits::redis: return kRedisOperators;
        case Limits::valkey: return kValkeyOperators;
        default: return {};
    }
}

}  // namespace keel::json::jsonpath
