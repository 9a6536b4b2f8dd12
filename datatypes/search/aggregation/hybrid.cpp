// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/aggregation/hybrid.h"

namespace keel::search::aggregation {

namespace {

// 1 for equal vectors of length 1.
double similarity_of(double distance, Metric metric) {
    return metric == Metric::l2 ? 1 / (1 + distance) : 1 - distance / 2;
}

void define_hybrid_scores(const Hybrid& hybrid, const Fuse& fuse, bool has_load, Scope& scope) {
    const auto show = [&](Bytes name, ColumnId column) {
        if (name.empty()) return;
        scope.offer(name, column);
        scope.define_loaded(name, name);
    };
    scope.offer("__score", fuse.column);
    scope.offer("__combined_score", fuse.column);
    if (!has_load) scope.define_loaded("__key", "__key");
    if (!has_load && hybrid.combined_alias.empty()) show("__score", fuse.column);
    for (const std::size_t list : {kTextList, kVectorList}) show(hybrid.aliases[list], fuse.lists[list].score);
    show(hybrid.combined_alias, fuse.column);
}

}  // namespace

void plan_fusion(std::span<const Clause> clauses, Scope& scope, Plan& plan) {
    Fuse fuse = plan.hybrid->fuse;
    Fuse::List& text = fuse.lists[kTextList];
    Fuse::List& vectors = fuse.lists[kVectorList];
    ColumnId position = 0;  // decides ties
    for (ColumnId* const column : {&position, &text.operand, &text.rank, &text.score, &vectors.operand, &vectors.rank,
                                   &vectors.score, &fuse.column, &fuse.is_listed})
        *column = plan.column_count++;

    const auto sort_by = [position](ColumnId column, bool is_descending) {
        return Sort{.keys = {SortKey{column, is_descending}, SortKey{position}}};
    };
    const Input score{.kind = Input::Kind::score, .column = text.operand};
    const Input distance{
        .kind = Input::Kind::distance, .name = std::string{kHybridDistance}, .column = vectors.operand};
    plan.operations = {Load{{score, distance}},
                       Rank{position},
                       sort_by(text.operand, true),
                       Rank{text.rank},
                       sort_by(vectors.operand, false),
                       Rank{vectors.rank},
                       fuse,
                       Filter{fuse.is_listed}};
    if (plan.hybrid->is_sorted) plan.operations.emplace_back(sort_by(fuse.column, true));
    define_hybrid_scores(*plan.hybrid, fuse, std::ranges::any_of(clauses, is_load), scope);
}

void keep_one_list(Plan& plan, std::size_t list) {
    for (Operation& operation : plan.operations) {
        Fuse* const fuse = std::get_if<Fuse>(&operation);
        if (fuse == nullptr) continue;
        fuse->is_linear = true;
        fuse->lists[list].weight = 1;
        fuse->lists[1 - list].window = 0;
    }
}

void fuse_row(const Fuse& fuse, std::vector<Column>& columns, std::size_t row) {
    double combined = 0;
    bool is_listed = false;
    for (const std::size_t at : {kTextList, kVectorList}) {
        const Fuse::List& list = fuse.lists[at];
        const Value& operand = columns[list.operand][row];
        const double position = columns[list.rank][row].number();
        Value& score = columns[list.score].emplace_back();
        if (!operand.is_number() || position > static_cast<double>(list.window)) continue;
        score = at == kTextList ? operand : Value{similarity_of(operand.number(), fuse.metric)};
        combined += fuse.is_linear ? list.weight * score.number() : 1 / (fuse.constant + position);
        is_listed = true;
    }
    columns[fuse.column].emplace_back(combined);
    columns[fuse.is_listed].push_back(Value::boolean(is_listed));
}

}  // namespace keel::search::aggregation
