// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/filter.h"

#include <algorithm>
#include <cmath>

#include "datatypes/vector_set/json_fields.h"
#include "protocol/base/check.h"

namespace keel::vector_set {

namespace {

double apply_to_numbers(Filter::Operation operation, double a, double b) {
    using enum Filter::Operation;
    switch (operation) {
        case less: return a < b;
        case less_or_equal: return a <= b;
        case greater: return a > b;
        case greater_or_equal: return a >= b;
        case add: return a + b;
        case subtract: return a - b;
        case multiply: return a * b;
        case divide: return a / b;
        case remainder: return std::fmod(a, b);
        default: KEEL_CHECK(operation == power); return std::pow(a, b);
    }
}

double apply_to_values(Filter::Operation operation, const FilterValue& a, const FilterValue& b) {
    using enum Filter::Operation;
    switch (operation) {
        case logical_or: return a.is_true() || b.is_true();
        case logical_and: return a.is_true() && b.is_true();
        case equal: return a.equals(b);
        case not_equal: return !a.equals(b);
        case in: return b.contains(a);
        default: return apply_to_numbers(operation, a.to_number(), b.to_number());
    }
}

}  // namespace

// Of two fields with one name, the first counts.
bool Filter::read_fields(Bytes attributes) {
    store_.clear();
    field_values_.assign(fields().size(), std::nullopt);
    JsonItems items = JsonItems::of_object(attributes);
    for (std::size_t missing = fields().size(); missing > 0;) {
        const auto item = items.next();
        if (!item) return false;
        const auto index = static_cast<std::size_t>(std::ranges::find(fields(), item->name) - fields().begin());
        if (index == fields().size() || field_values_[index]) continue;
        field_values_[index] = store_.from_json(item->value);
        if (!field_values_[index]) return false;
        --missing;
    }
    return true;
}

bool Filter::matches(Bytes attributes) {
    if (attributes.empty() || !read_fields(attributes)) return false;
    stack_.clear();
    for (const auto [operation, index] : program_.instructions) {
        switch (operation) {
            case Operation::constant: stack_.push_back(program_.constants[index]); break;
            case Operation::field: stack_.push_back(*field_values_[index]); break;
            case Operation::logical_not: stack_.back() = {.number = stack_.back().is_true() ? 0.0 : 1.0}; break;
            case Operation::negate: stack_.back() = {.number = -stack_.back().to_number()}; break;
            default:
                const FilterValue right = stack_.back();
                stack_.pop_back();
                stack_.back() = {.number = apply_to_values(operation, stack_.back(), right)};
        }
    }
    KEEL_CHECK(stack_.size() == 1);
    return stack_.back().is_true();
}

std::size_t Filter::estimate_ns(Bytes attributes) const {
    return attributes.empty() ? 10
                              : 50 + attributes.size() + program_.instructions.size() * (8 + attributes.size() / 64);
}

}  // namespace keel::vector_set
