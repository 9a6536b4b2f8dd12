// SPDX-License-Identifier: BSD-3-Clause
//
// A Source whose documents a function computes, and plans for it.
#pragma once

#include <functional>
#include <set>

#include "datatypes/search/aggregation/pipeline.h"

namespace keel::search::aggregation {

struct TableSource final : Source {
    using Cell = std::function<Value(MatchId, const Input&)>;

    TableSource(std::size_t rows, Cell cell_of) : count(rows), cell(std::move(cell_of)) {}

    [[nodiscard]] std::size_t match_count() const override { return count; }
    [[nodiscard]] bool may_have_deletions() const override { return !deleted.empty(); }
    [[nodiscard]] bool is_deleted(MatchId match) const override { return deleted.contains(match); }

    Steps load(std::span<const Input> inputs, Batch& batch) override {
        for (const Input& input : inputs) {
            for (const MatchId match : batch.matches) batch.columns[input.column].push_back(cell(match, input));
            loaded_cells += batch.size;
        }
        return {};
    }

    [[nodiscard]] bool load_raw(std::span<const MatchId>, RawColumns&) override { return false; }

    std::size_t count;
    Cell cell;
    std::set<MatchId> deleted;
    std::size_t loaded_cells = 0;
};

// @n counts from 0; @g is "a", "b", "a"...; @m is a list of two numbers, and missing in every third row.
inline Value sample_cell(MatchId row, const Input& input) {
    if (input.name == "g") return Value{row % 2 == 0 ? "a" : "b"};
    if (input.name != "m") return Value{static_cast<double>(row)};
    if (row % 3 == 0) return {};
    expression::ListBuilder list;
    list.add(Value{static_cast<double>(row)});
    list.add(Value{static_cast<double>(row + 1)});
    return list.finish();
}

// The arguments after the query `*`, separated by spaces.
inline Result<Plan> plan_of(Bytes text) {
    static constexpr Bytes kSchema[] = {"i", "SCHEMA", "n", "NUMERIC", "g", "TAG", "m", "NUMERIC"};
    static const Definition kDefinition = parse_create(kSchema)->definition;
    std::vector<Bytes> words{"*"};
    while (!text.empty()) {
        words.push_back(text.substr(0, text.find(' ')));
        text.remove_prefix(std::min(text.size(), words.back().size() + 1));
    }
    Args args{words, 0};
    return parse_aggregate(args, kDefinition, 2);
}

}  // namespace keel::search::aggregation
