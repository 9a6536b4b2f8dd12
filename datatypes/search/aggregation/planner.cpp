// SPDX-License-Identifier: BSD-3-Clause
//
// Turns the clauses of FT.AGGREGATE into the operations of a Plan.
#include <fmt/core.h>

#include <algorithm>

#include "datatypes/search/aggregation/clauses.h"
#include "datatypes/search/aggregation/hybrid.h"
#include "datatypes/search/aggregation/reduce_clause.h"
#include "datatypes/search/aggregation/scope.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_meter.h"

namespace keel::search::aggregation {
namespace {

constexpr std::size_t kDefaultSortedRows = 10;
// Planning cannot be interrupted. These bound all clauses together.
constexpr std::size_t kMaxClauseBytes = std::size_t{128} * 1024;
constexpr ErrorText kClausesTooLong{"The clauses are longer than 128 KB"};
constexpr ErrorText kTooManyProperties{"More than 2048 properties"};

class Planner {
  public:
    Planner(Plan& plan, const Definition& definition, const Clauses& clauses)
        : plan_(plan), scope_(plan, &definition), rest_(clauses.list), needs_exact_total_(clauses.needs_exact_total) {}

    Status build() {
        for (const Clause& clause : rest_) KEEL_TRY(charge(clause));
        KEEL_TRY(define_scores());
        while (!rest_.empty() && plan_.column_count <= kMaxProperties) KEEL_TRY(add(take_next()));
        if (plan_.column_count > kMaxProperties) return kTooManyProperties;
        if (needs_default_limit_) add_limit({.count = kDefaultSortedRows});
        scope_.use_as_outputs();
        KEEL_DCHECK(has_valid_columns(plan_));  // invariants 1 and 3 of Plan
        return {};
    }

  private:
    Status charge(Bytes text) {
        clause_bytes_ += text.size() + 1;
        return clause_bytes_ > kMaxClauseBytes ? Status{kClausesTooLong} : Status{};
    }

    Status charge(const Clause& clause) {
        for (const Bytes argument : clause.arguments) KEEL_TRY(charge(argument));
        KEEL_TRY(charge(clause.text));
        return charge(clause.alias.value_or(""));
    }

    const Clause& take_next() { return std::exchange(rest_, rest_.subspan(1)).front(); }

    Status define_scores() {
        if (plan_.hybrid) {
            plan_fusion(rest_, scope_, plan_);
            has_filter_ = true;
            return {};
        }
        if (plan_.query.nearest) {
            KEEL_TRY(sort_by_distance(*plan_.query.nearest));
        }
        define_range_distances(plan_.query.root);
        if (plan_.has_scores) scope_.define_input("__score", {.kind = Input::Kind::score});
        return {};
    }

    void define_distance(const VectorClause& vector) {
        if (vector.alias.empty()) return;
        scope_.define_input(vector.alias, {.kind = Input::Kind::distance, .name = vector.alias});
    }

    Status sort_by_distance(const VectorClause& nearest) {
        define_distance(nearest);
        KEEL_TRY(const ColumnId column, scope_.use(nearest.alias));
        plan_.operations.emplace_back(Sort{.keys = {{.column = column}}});
        return {};
    }

    void define_range_distances(const QueryNode& node) {
        if (node.vector) define_distance(*node.vector);
        for (const QueryNode& child : node.children) define_range_distances(child);
    }

    Status add(const Clause& clause) {
        switch (clause.kind) {
            case Clause::Kind::load:
            case Clause::Kind::load_all: return add_load(clause);
            case Clause::Kind::apply:
            case Clause::Kind::filter: return add_expression(clause);
            case Clause::Kind::group: return add_group(clause);
            case Clause::Kind::reduce: return bad_arguments("REDUCE", "it must follow GROUPBY");
            case Clause::Kind::sort: return add_sort(clause);
            case Clause::Kind::limit: add_limit(clause.limit); break;
        }
        return {};
    }

    Status add_load(const Clause& clause) {
        if (!scope_.has_documents()) return bad_arguments("LOAD", "it must precede GROUPBY");
        if (clause.kind == Clause::Kind::load_all) scope_.load_whole_documents();
        for (Args args{clause.arguments, 0}; args.more();) {
            const Bytes source = without_at_sign(args.next<Bytes>());
            const Bytes name = args.accept("AS") ? args.next<Bytes>() : source;
            if (!args.checked()) return bad_arguments("LOAD", "expected a name after AS");
            scope_.define_loaded(name, source);
        }
        return {};
    }

    Status add_expression(const Clause& clause) {
        Apply apply;
        KEEL_TRY(apply.formula, expression::parse_expression(clause.text, plan_.options.parameters));
        for (const std::string& name : apply.formula.property_names) {
            KEEL_TRY(const ColumnId operand, scope_.use(name));
            apply.operands.push_back(operand);
        }
        const bool is_filter = clause.kind == Clause::Kind::filter;
        const ColumnId column = is_filter ? plan_.column_count++ : scope_.define(clause.alias.value_or(clause.text));
        apply.column = column;
        plan_.operations.emplace_back(std::move(apply));
        if (is_filter) plan_.operations.emplace_back(Filter{column});
        has_filter_ = has_filter_ || is_filter;
        return {};
    }

    static Result<ColumnId> define_once(Scope& scope, Bytes name) {
        if (scope.contains(name)) return Error{fmt::format("Property `{}` specified more than once", abridge(name))};
        return scope.define(name);
    }

    Status add_group(const Clause& clause) {
        Group group;
        Scope grouped{plan_, nullptr};
        for (const Bytes name : clause.arguments) {
            KEEL_TRY(const ColumnId operand, scope_.use(without_at_sign(name), Input::Form::all));
            KEEL_TRY(const ColumnId column, define_once(grouped, without_at_sign(name)));
            group.operands.push_back(operand);
            group.key_columns.push_back(column);
        }
        while (!rest_.empty() && rest_.front().kind == Clause::Kind::reduce) {
            const Clause& reduce = take_next();
            KEEL_TRY(Reduction reduction, parse_reduction(reduce, scope_));
            KEEL_TRY(reduction.column, define_once(grouped, name_of_reduction(reduce)));
            for (const Property& field : reduction.collected) KEEL_TRY(charge(field.name));  // `*` has been expanded
            group.reductions.push_back(std::move(reduction));
        }
        if (Load* load = plan_.operations.empty() ? nullptr : std::get_if<Load>(&plan_.operations.back())) {
            group.load = std::move(*load);
            plan_.operations.pop_back();
        }
        plan_.operations.emplace_back(std::move(group));
        scope_ = std::move(grouped);
        has_filter_ = has_limit_ = false;
        return {};
    }

    // How many sorted rows the remaining clauses need. None if nothing but the reply reads them.
    [[nodiscard]] std::optional<std::size_t> count_needed_rows() const {
        bool is_filtered = false;
        for (const Clause& later : rest_) {
            if (later.kind == Clause::Kind::group || later.kind == Clause::Kind::sort) return kAllRows;
            if (later.kind == Clause::Kind::limit)
                return is_filtered ? kAllRows : later.limit.offset + later.limit.count;
            is_filtered = is_filtered || later.kind == Clause::Kind::filter;
        }
        return std::nullopt;
    }

    // Before the next GROUPBY.
    [[nodiscard]] bool has_later_filter() const {
        const auto group = std::ranges::find(rest_, Clause::Kind::group, &Clause::kind);
        return std::ranges::count(rest_.begin(), group, Clause::Kind::filter, &Clause::kind) != 0;
    }

    Status add_sort(const Clause& clause) {
        Sort sort;
        KEEL_TRY(sort.keys, scope_.use_sort_keys(clause.arguments));
        const bool is_paged = has_limit_ || plan_.cursor || clause.limit.count != kAllRows;
        const bool is_filtered = has_later_filter();
        const std::optional<std::size_t> needed = count_needed_rows();
        needs_default_limit_ = is_filtered && !is_paged && !needed;
        sort.count =
            std::min(clause.limit.count, needed.value_or(is_paged || is_filtered ? kAllRows : kDefaultSortedRows));
        plan_.operations.emplace_back(std::move(sort));
        if (is_filtered && clause.limit.count != kAllRows) add_limit(clause.limit);
        return {};
    }

    void add_limit(Limit limit) {
        limit.bounds_total = has_later_filter();
        limit.reads_all = limit.count == 0 || (has_filter_ && needs_exact_total_ && !limit.bounds_total);
        plan_.operations.emplace_back(limit);
        has_limit_ = true;
    }

    Plan& plan_;
    Scope scope_;
    std::span<const Clause> rest_;
    bool needs_exact_total_;
    std::size_t clause_bytes_ = 0;
    bool has_filter_ = false;  // in this scope
    bool has_limit_ = false;
    bool needs_default_limit_ = false;  // that of the last SORTBY, after the filters
};

Status fill_plan(Args& args, const Definition& definition, Plan& plan) {
    const auto query = args.next<Bytes>();
    KEEL_TRY(const Clauses clauses, split_clauses(args, plan));
    KEEL_TRY(plan.query, parse_query(query, definition, plan.options));
    return plan_clauses(clauses, definition, plan);
}

}  // namespace

Result<Plan> parse_aggregate(Args& args, const Definition& definition, int default_dialect) {
    return make_plan(default_dialect, [&](Plan& plan) { return fill_plan(args, definition, plan); });
}

Status plan_clauses(const Clauses& clauses, const Definition& definition, Plan& plan) {
    return Planner(plan, definition, clauses).build();
}

Result<Plan> make_plan(int dialect, absl::FunctionRef<Status(Plan&)> fill) {
    Plan plan;
    plan.options.dialect = dialect;
    MemoryMeter meter;
    Status status;
    meter.measure([&] {
        status = fill(plan);
        return true;
    });
    if (!status) return status.error();
    plan.bytes = meter.bytes();
    return plan;
}

}  // namespace keel::search::aggregation
