// SPDX-License-Identifier: BSD-3-Clause
//
// Runs a program on a document. Queries run depth first, which gives the order of RFC 9535 without intermediate lists.
//
// Queries from the root ($) inside an expression run once, before that expression. This keeps `$[?@ == $.a]` linear. It
// also bounds the stack: recursion only descends in the document or in the program, and never restarts at the root.
#include <algorithm>

#include "datatypes/json/path/functions.h"
#include "datatypes/json/path/program.h"
#include "datatypes/json/printer.h"

namespace keel::json::jsonpath {
namespace {

using Segments = std::span<const Segment>;

constexpr std::size_t kLocationIndexesPerStep = 4;
// What a command still allocates for a match. A list that grows is copied. A write adds a target, a result, and a
// command for the replicas.
constexpr std::size_t kBytesPerReadMatch = sizeof(Match) + 8;
constexpr std::size_t kBytesPerWrittenMatch = 512;

class Evaluator {
  public:
    Evaluator(const Program& program, Node root, Budget& budget) : program_(program), runtime_{budget} {
        for (ExpressionId id = 0; id + 1 < program.expressions.size(); ++id) {
            const Expression& expression = program.expressions[id];
            if (expression.type != Expression::Type::root_query) continue;
            root_queries_.resize(id + 1);
            root_queries_[id] = run_query(expression, root);
        }
    }

    Runtime& runtime() { return runtime_; }
    [[nodiscard]] Limits limits() const { return program_.limits; }
    [[nodiscard]] bool follows_valkey() const { return program_.limits == Limits::valkey; }

    // Tests a filter, and frees the values that it computed.
    bool passes(ExpressionId filter, Node current) {
        const auto older = runtime_.temporaries.begin();
        const bool result = test(filter, current);
        runtime_.temporaries.erase_after(runtime_.temporaries.before_begin(), older);
        return result;
    }

    // Valkey applies a filter to an object or scalar itself, and then looks no deeper than its members.
    bool passes_itself(ExpressionId filter, Node node) {
        is_shallow_ = true;
        const bool result = passes(filter, node);
        is_shallow_ = false;
        return result;
    }

    Operand evaluate(ExpressionId id, Node current) {
        const Expression& expression = program_.expressions[id];
        if (!runtime_.budget.spend(1)) return {};
        if (expression.literal) return {Operand::Form::literal, {expression.literal->node()}};
        if (expression.type == Expression::Type::current_query) return run_query(expression, current);
        if (expression.type == Expression::Type::root_query) {
            return runtime_.budget.spend(root_queries_[id].nodes.size()) ? root_queries_[id] : Operand{};
        }
        if (has_wrong_arity(expression)) return {};
        if (is_logical(expression)) return Operand::of(runtime_.keep(Value::boolean(test(id, current))));
        return expression.function->compute(runtime_, arguments(expression, current));
    }

  private:
    static bool has_wrong_arity(const Expression& expression) {
        return expression.function != nullptr && !expression.function->accepts(expression.operands.size());
    }

    bool test(ExpressionId id, Node current) {
        const Expression& expression = program_.expressions[id];
        if (!runtime_.budget.spend(1) || has_wrong_arity(expression)) return false;
        const auto is_true = [&](ExpressionId operand) { return test(operand, current); };
        switch (expression.type) {
            case Expression::Type::logical_or: return std::ranges::any_of(expression.operands, is_true);
            case Expression::Type::logical_and: return std::ranges::all_of(expression.operands, is_true);
            case Expression::Type::logical_not: return !is_true(expression.operands[0]);
            case Expression::Type::root_query: return !root_queries_[id].nodes.empty();
            case Expression::Type::current_query: return !run_query(expression, current).nodes.empty();
            default: break;
        }
        if (is_logical(expression)) return expression.function->test(runtime_, arguments(expression, current));
        const Operand result = evaluate(id, current);  // only a primary may use a value as a condition
        return result.value().kind() == Kind::boolean ? result.value().boolean() : !result.nodes.empty();
    }

    absl::InlinedVector<Operand, 2> arguments(const Expression& call, Node current) {
        absl::InlinedVector<Operand, 2> values;
        for (const ExpressionId operand : call.operands) values.push_back(evaluate(operand, current));
        return values;
    }

    Operand run_query(const Expression& query, Node start);

    const Program& program_;
    Runtime runtime_;
    std::vector<Operand> root_queries_;  // by ExpressionId
    bool is_shallow_ = false;
};

// One run of a query. Its methods return false when the budget has failed.
class Traversal {
  public:
    Traversal(Evaluator& evaluator, Matches& matches) : evaluator_(evaluator), matches_(&matches) {}
    Traversal(Evaluator& evaluator, Nodes& nodes) : evaluator_(evaluator), nodes_(&nodes) {}

    bool visit(Node node, Segments segments) {
        if (segments.empty()) return emit(node);
        if (!node.is_container() && (!evaluator_.follows_valkey() || segments.front().is_descendant)) return true;
        for (const Selector& selector : segments.front().selectors) {
            if (!apply(selector, node, segments.subspan(1))) return false;
        }
        return !segments.front().is_descendant || enter_all(node, segments);
    }

  private:
    Budget& budget() { return evaluator_.runtime().budget; }

    bool emit(Node node) {
        if (nodes_ != nullptr) {
            nodes_->push_back(node);
            return budget().allow_matches(nodes_->size()) && budget().allow_memory(2 * nodes_->size() * sizeof(Node));
        }
        matches_->add(node, location_);
        const std::size_t match_bytes = matches_->keeps_locations() ? kBytesPerWrittenMatch : kBytesPerReadMatch;
        return budget().spend(location_.size() / kLocationIndexesPerStep) && budget().allow_matches(matches_->size()) &&
               budget().allow_locations(matches_->location_bytes()) &&
               budget().allow_memory(matches_->size() * match_bytes + matches_->location_bytes());
    }

    bool enter(const Child& child, Segments rest) {
        location_.push_back(child.index);
        const bool is_within_budget = budget().spend(1) && visit(child.value, rest);
        location_.pop_back();
        return is_within_budget;
    }

    bool enter_all(Node node, Segments rest) {
        for (const Child& child : node) {
            if (!enter(child, rest)) return false;
        }
        return true;
    }

    bool apply(const Selector& selector, Node node, Segments rest) {
        if (!budget().spend_on_lookup(node, selector.name)) return false;
        std::optional<Child> child;
        switch (selector.type) {
            case Selector::Type::name: child = node.find(selector.name); break;
            case Selector::Type::index: child = select_element(node, selector.index, evaluator_.limits()); break;
            case Selector::Type::wildcard: return enter_all(node, rest);
            case Selector::Type::slice: return apply_slice(selector, node, rest);
            case Selector::Type::filter: return apply_filter(selector.filter, node, rest);
        }
        return !child || enter(*child, rest);
    }

    bool apply_filter(ExpressionId filter, Node node, Segments rest) {
        if (evaluator_.follows_valkey() && node.kind() != Kind::array) return filter_itself(filter, node, rest);
        for (const Child& child : node) {
            if (!(evaluator_.passes(filter, child.value) ? enter(child, rest) : budget().spend(1))) return false;
        }
        return true;
    }

    // A filter within a filter accepts only arrays.
    bool filter_itself(ExpressionId filter, Node node, Segments rest) {
        return matches_ == nullptr || !evaluator_.passes_itself(filter, node) || visit(node, rest);
    }

    // RFC 9535, section 2.3.4.2.2.
    bool apply_slice(const Selector& slice, Node node, Segments rest) {
        if (node.kind() != Kind::array || node.size() == 0 || slice.step == 0) return true;
        const std::int64_t size = node.size();
        const std::int64_t step = std::clamp(slice.step, -size, size);
        if (step < 0 && evaluator_.follows_valkey()) return apply_reverse_slice_as_valkey(slice, node, rest);
        const std::int64_t lowest = step > 0 ? 0 : -1;
        const auto bound = [&](std::int64_t at) { return std::clamp(at < 0 ? at + size : at, lowest, lowest + size); };
        const std::int64_t start = bound(slice.start.value_or(step > 0 ? INT64_MIN : INT64_MAX));
        const std::int64_t end = bound(slice.end.value_or(step > 0 ? INT64_MAX : INT64_MIN));
        if (step == 1) {
            ChildIterator child{node, static_cast<std::uint32_t>(start)};
            for (std::int64_t at = start; at < end; ++at, ++child) {
                if (!enter(*child, rest)) return false;
            }
            return true;
        }
        for (std::int64_t at = start; step > 0 ? at < end : at > end; at += step) {
            const auto index = static_cast<std::uint32_t>(at);
            if (!budget().spend_on_lookup(node) || !enter({index, {}, node.at(index)}, rest)) return false;
        }
        return true;
    }

    // Valkey uses the defaults and bounds of a positive step, so it never reaches the first element.
    bool apply_reverse_slice_as_valkey(const Selector& slice, Node node, Segments rest) {
        const std::int64_t size = node.size();
        const auto bound = [&](std::int64_t at) { return std::clamp<std::int64_t>(at < 0 ? at + size : at, 0, size); };
        const std::int64_t end = bound(slice.end.value_or(size));
        for (std::int64_t at = bound(slice.start.value_or(0)); at > end; at += slice.step) {
            const std::optional<Child> child = find_element(node, at);
            if (child && !enter(*child, rest)) return false;
        }
        return true;
    }

    Evaluator& evaluator_;
    Matches* matches_ = nullptr;  // exactly one of these two is set
    Nodes* nodes_ = nullptr;
    absl::InlinedVector<std::uint32_t, kMaxSimpleSteps> location_;
};

Operand Evaluator::run_query(const Expression& query, Node start) {
    Operand result{query.is_singular ? Operand::Form::single : Operand::Form::nodelist};
    if (is_shallow_ && query.segments.size() > 1) return result;
    Traversal{*this, result.nodes}.visit(start, query.segments);
    return result;
}

}  // namespace

Status select(const Program& program, std::size_t omitted_segments, Node root, Matches& matches, Budget& budget) {
    const Segments segments = program.top().segments;
    Evaluator evaluator{program, root, budget};
    Traversal{evaluator, matches}.visit(root, segments.first(segments.size() - omitted_segments));
    return budget.status();
}

Result<std::string> project(const Program& program, Node root, Budget& budget) {
    Evaluator evaluator{program, root, budget};
    const Operand result = evaluator.evaluate(program.expressions.size() - 1, root);
    const Node array = make_array(evaluator.runtime(), result.nodes);
    KEEL_TRY(budget.status());
    return to_text(array);
}

}  // namespace keel::json::jsonpath
