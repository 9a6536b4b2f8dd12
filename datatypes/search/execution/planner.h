// SPDX-License-Identifier: BSD-3-Clause
//
// Planner: turns a query tree into matchers. It expands patterns, and lists the matches of a range from its buckets if they
// are few. Otherwise the range is tested in the column, for the documents that the other operands leave.
#pragma once

#include <map>

#include "datatypes/search/execution/profile.h"
#include "datatypes/search/execution/statistics.h"
#include "datatypes/search/execution/term_matcher.h"
#include "datatypes/search/execution/value_matchers.h"
#include "datatypes/search/execution/vector_search.h"

namespace keel::search {

// The results of the vector clauses that have run.
using DistancesByClause = std::map<const VectorClause*, Distances>;

// It must outlive its matchers.
class Planner {
  public:
    Planner(Execution& execution, const QueryOptions& options, const Scoring& scoring, DistancesByClause& distances);

    // With a profile, the operator becomes the only child of `measured`.
    Steps plan(const QueryNode& root, Profile::Iterator* measured, MatcherPtr& out);
    Steps list_documents(const Distances& distances, MatcherPtr& out);
    Steps list_keys(const std::vector<std::string>& keys, MatcherPtr& out);

    // An estimate of the nanoseconds that the matchers take per document id, apart from the cost of a window.
    [[nodiscard]] double cost_per_id() const { return cost_ns_ / (1.0 + contents_.keys().end()); }
    [[nodiscard]] std::size_t operands() const { return operands_; }
    // Those that need several steps to skip many documents.
    [[nodiscard]] const std::vector<TermMatcher*>& large_expansions() const { return large_expansions_; }

  private:
    struct Scope {
        double weight;
        std::size_t candidates;  // that the enclosing intersections leave
    };

    Steps plan(const QueryNode& node, Scope scope, MatcherPtr& out);
    Steps plan_measured(const QueryNode& node, Scope scope, MatcherPtr& out);
    Steps plan_operator(const QueryNode& node, Scope scope, MatcherPtr& out);
    Steps plan_operands(const QueryNode& node, Scope scope, MatcherPtr& out);
    Steps plan_terms(const QueryNode& node, double weight, MatcherPtr& out);
    Steps plan_range(const QueryNode& node, std::size_t candidates, MatcherPtr& out);
    Steps plan_vector_range(const VectorClause& clause, MatcherPtr& out);
    void add_word(const QueryNode& node, TermMatcher& matcher);
    std::size_t add_term(TermMatcher& matcher, TermName name, const Term* term, FieldWeights fields,
                         bool may_copy = false);
    FieldWeights weights_of(const QueryNode& node, bool is_for_stems);

    Execution& execution_;
    const Schema& schema_;
    const Contents& contents_;
    const QueryOptions& options_;
    const Scoring& scoring_;
    DistancesByClause& distances_;
    std::map<std::pair<const void*, bool>, std::vector<double>> weights_;
    Profile::Iterator* measured_ = nullptr;  // the operator that is being planned
    StepMeter meter_;
    double cost_ns_ = 0;
    std::size_t operands_ = 0;
    std::size_t terms_ = 0;
    std::vector<TermMatcher*> large_expansions_;
};

}  // namespace keel::search
