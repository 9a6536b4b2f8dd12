// SPDX-License-Identifier: BSD-3-Clause
//
// Parses a FILTER expression by precedence climbing. As in Redis, `not` binds tighter than every binary operator.
#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <charconv>

#include "datatypes/vector_set/filter.h"
#include "datatypes/vector_set/json_fields.h"

namespace keel::vector_set {

namespace {

using Operation = Filter::Operation;

struct BinaryOperator {
    Bytes token;
    Operation operation;
    int precedence;
};

// A token comes before its prefixes.
constexpr BinaryOperator kBinaryOperators[] = {
    {"or", Operation::logical_or, 0},    {"||", Operation::logical_or, 0}, {"and", Operation::logical_and, 1},
    {"&&", Operation::logical_and, 1},   {"==", Operation::equal, 2},      {"!=", Operation::not_equal, 2},
    {"<=", Operation::less_or_equal, 2}, {"<", Operation::less, 2},        {">=", Operation::greater_or_equal, 2},
    {">", Operation::greater, 2},        {"in", Operation::in, 2},         {"+", Operation::add, 3},
    {"-", Operation::subtract, 3},       {"**", Operation::power, 5},      {"*", Operation::multiply, 4},
    {"/", Operation::divide, 4},         {"%", Operation::remainder, 4},
};

bool is_letter(char c) { return std::isalpha(static_cast<unsigned char>(c)) != 0; }
bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

Error filter_limit_error(std::size_t limit, Bytes what) {
    return Error{fmt::format("ERR FILTER expression has more than {} {}", limit, what)};
}

class FilterParser {
  public:
    FilterParser(Bytes text, Filter::Program& program)
        : text_(text), rest_(without_leading_space(text)), program_(program) {}

    Status parse() {
        KEEL_TRY(parse_expression(0, 0));
        return rest_.empty() ? Status{} : syntax_error();
    }

  private:
    [[nodiscard]] Error syntax_error() const {
        constexpr std::size_t kMaxShownBytes = 128;
        return Error{fmt::format("ERR syntax error in FILTER expression near: {}",
                                 (rest_.empty() ? text_ : rest_).substr(0, kMaxShownBytes))};
    }

    [[nodiscard]] bool is_at(Bytes token) const {
        if (!rest_.starts_with(token)) return false;
        return !is_letter(token.front()) || rest_.size() == token.size() || !is_letter(rest_[token.size()]);
    }
    [[nodiscard]] bool is_at_number() const {
        const Bytes digits = rest_.substr(rest_.starts_with('-') ? 1 : 0);
        return !digits.empty() && is_decimal_digit(digits.front());
    }
    void skip(std::size_t bytes) { rest_ = without_leading_space(rest_.substr(bytes)); }
    bool accept(Bytes token) {
        if (!is_at(token)) return false;
        skip(token.size());
        return true;
    }

    void emit(Operation operation, std::size_t index = 0) {
        program_.instructions.push_back({operation, static_cast<std::uint32_t>(index)});
    }
    Status count_operand() {
        return ++operands_ > Filter::kMaxOperands ? filter_limit_error(Filter::kMaxOperands, "operands") : Status{};
    }

    Status parse_expression(int min_precedence, std::size_t depth) {
        KEEL_TRY(parse_operand(depth));
        for (;;) {
            const auto* const found = std::ranges::find_if(
                kBinaryOperators, [this](const BinaryOperator& known) { return is_at(known.token); });
            if (found == std::end(kBinaryOperators) || found->precedence < min_precedence) return {};
            skip(found->token.size());
            const bool groups_right = found->operation == Operation::power;
            KEEL_TRY(groups_right ? parse_expression(found->precedence, depth + 1)
                                  : parse_expression(found->precedence + 1, depth));
            emit(found->operation);
        }
    }

    Status parse_operand(std::size_t depth) {
        if (depth > Filter::kMaxDepth) return filter_limit_error(Filter::kMaxDepth, "levels of nesting");
        KEEL_TRY(count_operand());
        if (accept("(")) {
            KEEL_TRY(parse_expression(0, depth + 1));
            return accept(")") ? Status{} : syntax_error();
        }
        const bool negates = !is_at_number() && accept("-");
        if (negates || accept("not") || accept("!")) {
            KEEL_TRY(parse_operand(depth + 1));
            emit(negates ? Operation::negate : Operation::logical_not);
            return {};
        }
        if (is_at(".")) return parse_field();
        KEEL_TRY(const FilterValue value, accept("[") ? parse_list() : parse_literal());
        emit(Operation::constant, program_.constants.size());
        program_.constants.push_back(value);
        return {};
    }

    Status parse_field() {
        const auto is_in_name = [](char c) { return is_letter(c) || is_decimal_digit(c) || c == '_' || c == '-'; };
        const Bytes name{rest_.begin() + 1, std::find_if_not(rest_.begin() + 1, rest_.end(), is_in_name)};
        skip(1 + name.size());
        std::vector<std::string>& fields = program_.fields;
        const auto index = static_cast<std::size_t>(std::ranges::find(fields, name) - fields.begin());
        if (index == Filter::kMaxFields) return filter_limit_error(Filter::kMaxFields, "fields");
        if (index == fields.size()) fields.emplace_back(name);
        emit(Operation::field, index);
        return {};
    }

    Result<FilterValue> parse_list() {
        ValueList list;
        while (!accept("]")) {
            KEEL_TRY(count_operand());
            KEEL_TRY(const FilterValue item, parse_literal());
            list.add(item);
            if (!accept(",") && !is_at("]")) return syntax_error();
        }
        return program_.store.keep_list(std::move(list));
    }

    Result<FilterValue> parse_literal() {
        if (is_at("\"") || is_at("'")) return parse_string();
        if (accept("null")) return FilterValue{.kind = FilterValue::Kind::null};
        if (accept("true")) return FilterValue{.number = 1};
        if (accept("false")) return FilterValue{.number = 0};
        if (!is_at_number()) return syntax_error();
        FilterValue value;
        const auto [end, failure] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value.number);
        if (failure != std::errc{}) return syntax_error();
        skip(static_cast<std::size_t>(end - rest_.data()));
        return value;
    }

    // A backslash stands for itself, as in Redis, except before the string's quote.
    Result<FilterValue> parse_string() {
        const std::size_t length = quoted_length(rest_);
        if (length == 0) return syntax_error();
        std::string text;
        for (const char c : rest_.substr(1, length - 2)) {
            if (c == rest_.front()) text.pop_back();
            text += c;
        }
        skip(length);
        return program_.store.keep_string(std::move(text));
    }

    const Bytes text_;
    Bytes rest_;
    Filter::Program& program_;
    std::size_t operands_ = 0;
};

}  // namespace

Result<std::unique_ptr<Filter>> Filter::parse(Bytes text) {
    auto filter = std::make_unique<Filter>();
    KEEL_TRY(FilterParser(text, filter->program_).parse());
    return filter;
}

}  // namespace keel::vector_set
