// SPDX-License-Identifier: BSD-3-Clause
//
// Batch: some rows, stored by column. Source: the matching documents, as a pipeline sees them.
#pragma once

#include "datatypes/core/steps.h"
#include "datatypes/search/aggregation/plan.h"

namespace keel::search::aggregation {

using expression::Value;
using Column = std::vector<Value>;

// A position among the matches.
using MatchId = std::uint32_t;

// Invariant: `matches` and each column have `size` items or none.
struct Batch {
    std::size_t size = 0;
    std::vector<MatchId> matches;  // none if the rows are groups
    std::vector<Column> columns;   // by ColumnId

    [[nodiscard]] bool is_consistent() const {
        const auto fits = [this](const auto& items) { return items.empty() || items.size() == size; };
        return fits(matches) && std::all_of(columns.begin(), columns.end(), fits);
    }
    void clear() {
        size = 0;
        matches.clear();
        for (Column& column : columns) column.clear();
    }
};

// The inputs of a GROUPBY as an index stores them, which is much faster than making a Value of each.
struct RawColumns {
    struct Numbers {
        const Input* input;
        std::vector<double> cells{};  // NaN: missing
    };

    const Input* key = nullptr;
    std::vector<std::uint32_t> codes;  // dense; equal codes mean equal keys. All are 0 if there is no key
    std::map<ColumnId, Numbers> operands;
};

class Source {
  public:
    [[nodiscard]] virtual std::size_t match_count() const = 0;
    // Documents can be deleted while a cursor is open.
    [[nodiscard]] virtual bool may_have_deletions() const = 0;
    [[nodiscard]] virtual bool is_deleted(MatchId match) const = 0;
    // Appends to the column of each input a value for each of batch.matches. Those of a deleted document are not used.
    virtual Steps load(std::span<const Input> inputs, Batch& batch) = 0;
    // Fills the codes and the cells. Returns false unless that is possible for all matches.
    [[nodiscard]] virtual bool load_raw(std::span<const MatchId> matches, RawColumns& raw) = 0;

    // It includes the rows that shards have left out.
    [[nodiscard]] virtual std::size_t total() const { return match_count(); }
    // Without what load() allocates.
    [[nodiscard]] virtual std::size_t memory() const { return 0; }
    // After an error, load() is not resumed.
    [[nodiscard]] virtual Status status() const { return {}; }

    virtual ~Source() = default;
};

}  // namespace keel::search::aggregation
