// SPDX-License-Identifier: BSD-3-Clause
//
// IndexSource: the matches of a query, in the order of their ids. Values come from the columns of the index where
// possible, and otherwise from the keys.
//
// Invariant: the destructor uses nothing but the members, so it may run on another thread.
#pragma once

#include "datatypes/search/aggregation/document_values.h"
#include "datatypes/search/aggregation/storage.h"
#include "datatypes/search/execution/selection.h"

namespace keel::search::aggregation {

class IndexSource final : public Source {
  public:
    IndexSource(const Plan& plan, Execution& execution)
        : plan_(plan),
          execution_(&execution),
          reader_(execution.reader()),
          values_(reader_.schema(), plan.options.dialect) {}

    // The reader must be frozen.
    Steps find_matches();
    // For each later page of a cursor. From then on, values are read from the current keys.
    void resume(Execution& execution);
    [[nodiscard]] std::size_t memory() const override;

    [[nodiscard]] std::size_t match_count() const override { return docs_.size(); }
    [[nodiscard]] bool may_have_deletions() const override { return is_resumed_; }
    [[nodiscard]] bool is_deleted(MatchId match) const override;
    Steps load(std::span<const Input> inputs, Batch& batch) override;
    [[nodiscard]] bool load_raw(std::span<const MatchId> matches, RawColumns& raw) override;

  private:
    struct TermMatches {
        Value term;
        DocSet docs{};
    };
    struct CachedTag {
        std::uint32_t cell_bits = 0;
        Value text;
    };

    Steps select_matches();
    Steps find_hybrid_candidates();
    Steps find_term_matches(const QueryNode& node);

    [[nodiscard]] bool has_column(const Input& input) const;
    [[nodiscard]] bool load_codes(const Input& input, std::vector<std::uint32_t>& codes) const;
    // These append values until a row needs its key.
    void copy_from_index(const Input& input, Batch& batch);
    void copy_numbers(const NumberIndex& numbers, std::span<const MatchId> matches, Column& out) const;
    void copy_tags(const TagIndex& tags, std::span<const MatchId> matches, Column& out);

    [[nodiscard]] Value compute(const Input& input, MatchId match) const;
    Steps complete_rows(std::span<const Input> inputs, Batch& batch);
    Result<std::size_t> complete_row(std::span<const Input> inputs, Batch& batch, std::size_t row);

    const Plan& plan_;
    Execution* execution_;
    Reader& reader_;
    DocumentValues values_;

    PagedVector<DocId> docs_;     // by MatchId
    PagedVector<double> scores_;  // the same, with ADDSCORES. NaN: none
    DistancesByClause distances_;
    std::vector<TermMatches> terms_;  // for matched_terms()

    std::map<const TagIndex*, std::vector<CachedTag>> tag_caches_;  // direct-mapped
    DocSet unloaded_;                                               // deleted when load() reached them
    std::vector<DocId> raw_docs_;
    StepMeter meter_;
    bool is_resumed_ = false;
};

}  // namespace keel::search::aggregation
