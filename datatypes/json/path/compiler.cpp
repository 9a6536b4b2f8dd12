// SPDX-License-Identifier: BSD-3-Clause
//
// Parses a path by recursive descent, with one method for each rule:
//
//     path        = sum | legacy
//     legacy      = [name | "*"] {segment}
//     disjunction = conjunction {"||" conjunction}
//     conjunction = negation {"&&" negation}
//     negation    = "!" negation | comparison
//     comparison  = sum [("==" | "=~" | "in" | ...) sum]
//     sum         = product {("+" | "-") product}
//     product     = unary {("*" | "/" | "%") unary}
//     unary       = ("+" | "-") unary | primary ("~" | {"." call})
//     primary     = ("$" | "@") {segment} | "(" disjunction ")" | call | literal
//     segment     = ("." | "..") (name | "*") | ["." | ".."] "[" selector {"," selector} "]"
//     selector    = string | "*" | index | slice | "?" disjunction
//
// Invariant: the nesting limit bounds both the recursion here and the height of the tree that is evaluated.
#include <algorithm>

#include "datatypes/json/document_limits.h"
#include "datatypes/json/path/functions.h"
#include "datatypes/json/path/program.h"
#include "datatypes/json/path/scanner.h"

namespace keel::json::jsonpath {
namespace {

class Compiler {
  public:
    Compiler(Bytes text, Limits limits)
        : in_(text, limits),
          program_{limits},
          max_nesting_(limits == Limits::client ? kMaxNesting : kMaxPrimaryNesting) {}

    Result<Program> compile_expression() && {
        sum();
        if (std::ranges::none_of(program_.expressions, &Expression::is_query)) in_.fail_syntax("expected $");
        return finish();
    }

    Result<Program> compile_legacy() && {
        program_.is_legacy = true;
        std::vector<Segment> segments;
        if (in_.peek() != '.' && in_.peek() != '[') segments.push_back({false, {shorthand()}});
        query(Type::root_query, std::move(segments));
        return finish();
    }

  private:
    using Type = Expression::Type;
    using Rule = ExpressionId (Compiler::*)();

    Result<Program> finish() {
        in_.skip_blanks();
        if (!in_.at_end()) in_.fail_syntax("unexpected character");
        KEEL_TRY(in_.status());
        return std::move(program_);
    }

    // ---- Building the tree

    [[nodiscard]] const Expression& at(ExpressionId id) const { return program_.expressions[id]; }

    ExpressionId add(Expression expression) {
        const auto include = [&](ExpressionId id) {
            expression.height = std::max(expression.height, at(id).height + 1);
        };
        for (const ExpressionId operand : expression.operands) include(operand);
        for (const Segment& segment : expression.segments) {
            for (const Selector& selector : segment.selectors) {
                if (selector.type == Selector::Type::filter) include(selector.filter);
            }
        }
        if (expression.height > max_nesting_) in_.fail(kPathTooDeep);
        program_.expressions.push_back(std::move(expression));
        return program_.expressions.size() - 1;
    }

    ExpressionId add_literal(Value value) { return add({.type = Type::literal, .literal = std::move(value)}); }

    ExpressionId add_call(const Function* function, std::vector<ExpressionId> operands) {
        for (const ExpressionId operand : operands) {
            if (is_logical(at(operand))) in_.tolerate("a condition is not a value");
        }
        return add({.type = Type::call, .operands = std::move(operands), .function = function});
    }

    ExpressionId as_condition(ExpressionId id) {
        if (!is_logical(at(id)) && !at(id).is_query()) in_.tolerate("a value must be compared");
        return id;
    }

    ExpressionId nested(Rule rule) {
        if (++nesting_ > max_nesting_) in_.fail(kPathTooDeep);
        const ExpressionId id = (this->*rule)();
        --nesting_;
        return id;
    }

    // ---- Expressions

    ExpressionId disjunction() { return logical_chain(Type::logical_or, "||", &Compiler::conjunction); }
    ExpressionId conjunction() { return logical_chain(Type::logical_and, "&&", &Compiler::negation); }

    ExpressionId logical_chain(Type type, Bytes token, Rule operand) {
        const ExpressionId first = (this->*operand)();
        if (!in_.accept(token)) return first;
        std::vector<ExpressionId> operands{as_condition(first)};
        do {
            operands.push_back(as_condition((this->*operand)()));
        } while (in_.accept(token));
        return add({type, std::move(operands)});
    }

    ExpressionId negation() {
        if (!in_.accept("!")) return comparison();
        return add({Type::logical_not, {as_condition(nested(&Compiler::negation))}});
    }

    ExpressionId comparison() {
        const ExpressionId left = sum();
        const Function* relation = accept_one_of(peer_operators(program_.limits));
        if (relation == nullptr) relation = accept_operator(Precedence::relation);
        if (relation == nullptr) return left;
        in_.skip_blanks();
        if (relation->name != "=~" || !is_quote(in_.peek())) return add_call(relation, {left, sum()});
        return add_call(relation, {left, add_literal(Value::string(in_.read_string(Scanner::Escapes::pattern)))});
    }

    ExpressionId sum() { return arithmetic_chain(Precedence::additive, &Compiler::product); }
    ExpressionId product() { return arithmetic_chain(Precedence::multiplicative, &Compiler::unary); }

    ExpressionId arithmetic_chain(Precedence precedence, Rule operand) {
        ExpressionId left = (this->*operand)();
        while (const Function* function = accept_operator(precedence)) {
            left = add_call(function, {left, (this->*operand)()});
        }
        return left;
    }

    const Function* accept_operator(Precedence precedence) { return accept_one_of(operators(precedence)); }

    const Function* accept_one_of(std::span<const Function> functions) {
        for (const Function& function : functions) {
            if (in_.accept(function.name)) return &function;
        }
        return nullptr;
    }

    ExpressionId unary() {
        in_.skip_blanks();
        const bool is_negative_number = in_.peek() == '-' && is_digit(in_.peek(1));
        if (const Function* sign = is_negative_number ? nullptr : accept_operator(Precedence::sign)) {
            return add_call(sign, {nested(&Compiler::unary)});
        }
        ExpressionId value = primary();
        if (at(value).is_query() && in_.accept("~")) return add_call(find_function("keys"), {value});
        while (in_.accept(".")) value = call({value});
        return value;
    }

    ExpressionId primary() {
        if (in_.accept("$")) return query(Type::root_query, {});
        if (filter_depth_ > 0 && in_.accept("@")) return query(Type::current_query, {});
        if (in_.at_call()) return call({});
        if (!in_.accept("(")) return add_literal(in_.read_literal());
        const ExpressionId inner = nested(&Compiler::disjunction);
        in_.expect(")");
        return inner;
    }

    // For a method call, `arguments` holds the receiver.
    ExpressionId call(std::vector<ExpressionId> arguments) {
        const Bytes name = in_.read_word();
        const Function* const function = find_function(name);
        if (function == nullptr) in_.fail_syntax("unknown function");
        in_.expect("(");
        if (!in_.accept(")")) {
            do {
                arguments.push_back(nested(&Compiler::disjunction));
            } while (in_.accept(","));
            in_.expect(")");
        }
        if ((name == "count" || name == "value") && !arguments.empty() && at(arguments[0]).type == Type::literal) {
            in_.tolerate("the argument must be a query");
        }
        return add_call(function, std::move(arguments));
    }

    // ---- Queries

    ExpressionId query(Type type, std::vector<Segment> segments) {
        while (at_segment()) segments.push_back(segment());
        // Valkey's filters recurse without descending in the document.
        if (program_.limits == Limits::valkey && segments.size() > kStorageLimits.depth) in_.fail(kPathTooDeep);
        const bool is_singular = std::ranges::all_of(segments, &Segment::is_singular);
        return add({.type = type, .segments = std::move(segments), .is_singular = is_singular});
    }

    bool at_segment() {
        in_.skip_blanks();
        return in_.peek() == '[' || (in_.peek() == '.' && !in_.at_call(1));
    }

    Segment segment() {
        Segment result{in_.accept(".."), {}};
        if (!result.is_descendant) in_.accept(".");
        if (in_.skip_blanks()) in_.tolerate("whitespace after a dot");
        if (!in_.accept("[")) {
            result.selectors.push_back(shorthand());
            return result;
        }
        do {
            result.selectors.push_back(selector());
        } while (in_.accept(","));
        in_.expect("]");
        // Valkey reads [*][?condition] as [?condition].
        if (program_.limits == Limits::valkey && result.selectors[0].type == Selector::Type::wildcard &&
            in_.peek() == '[' && in_.peek(1) == '?') {
            result.selectors = segment().selectors;
        }
        return result;
    }

    Selector shorthand() {
        if (in_.peek() == '*' && in_.accept("*")) return {Selector::Type::wildcard};
        return {Selector::Type::name, std::string{in_.read_name(nesting_ == 0)}};
    }

    Selector selector() {
        if (in_.accept("*")) return {Selector::Type::wildcard};
        if (is_quote(in_.peek())) return {Selector::Type::name, in_.read_string(Scanner::Escapes::json)};
        if (!in_.accept("?")) return index_or_slice();
        program_.has_filter = true;
        ++filter_depth_;
        const ExpressionId condition = as_condition(nested(&Compiler::disjunction));
        --filter_depth_;
        return {.type = Selector::Type::filter, .filter = condition};
    }

    Selector index_or_slice() {
        const std::optional<std::int64_t> first = in_.accept_integer();
        if (!in_.accept(":")) {
            if (!first) in_.fail_syntax("expected a selector");
            return {.type = Selector::Type::index, .index = first.value_or(0)};
        }
        Selector slice{.type = Selector::Type::slice, .start = first, .end = in_.accept_integer()};
        if (in_.accept(":")) slice.step = in_.accept_integer().value_or(1);
        return slice;
    }

    Scanner in_;
    Program program_;
    std::size_t max_nesting_;
    std::size_t nesting_ = 0;
    std::size_t filter_depth_ = 0;
};

// True for `$.a`, `-$.a` and `($.a)`, but not for the legacy path `$ref`.
bool starts_like_expression(Bytes text) {
    text.remove_prefix(std::min(text.find_first_not_of("+-"), text.size()));
    return text.starts_with('(') || (text.starts_with('$') && (text.size() == 1 || !is_name_byte(text[1])));
}

}  // namespace

bool is_logical(const Expression& expression) {
    if (expression.function != nullptr) return expression.function->test != nullptr;
    return expression.type >= Expression::Type::logical_or;
}

Result<Program> compile(Bytes text, Limits limits) {
    static constexpr ErrorText kInvalidUtf8{"ERR JSONPath is not valid UTF-8"};
    if (limits == Limits::client && text.size() > kMaxPathBytes) return kPathTooLong;
    if (limits != Limits::valkey && !is_valid_utf8(text)) return kInvalidUtf8;
    if (limits == Limits::valkey && text.size() > 1 && text[0] == '$' && is_name_byte(text[1])) {
        // Valkey reads $name as $.name.
        Result<Program> program = Compiler{text.substr(1), limits}.compile_legacy();
        if (program) program->is_legacy = false;
        return program;
    }
    if (starts_like_expression(text) || Scanner{text, limits}.at_call())
        return Compiler{text, limits}.compile_expression();
    Result<Program> legacy = Compiler{text, limits}.compile_legacy();
    if (legacy) return legacy;
    Result<Program> projection = Compiler{text, limits}.compile_expression();  // such as `2 * $.a`
    return projection && !projection->top().is_query() ? std::move(projection) : std::move(legacy);
}

}  // namespace keel::json::jsonpath
