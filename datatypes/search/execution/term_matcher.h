// SPDX-License-Identifier: BSD-3-Clause
//
// TermMatcher: the documents with any of some words or tags: a word and its stem, or all that a pattern expands to. A heap
// orders the terms by their next document, so a window costs only the terms that occur in it.
//
// A heap of a million terms would be slow. So the rare terms of a large expansion are copied into a list for each page.
#pragma once

#include "datatypes/search/execution/execution.h"
#include "datatypes/search/execution/scoring.h"

namespace keel::search {

// By the field bits of a place, so its size is a power of 2. Negative: the field is not searched.
using FieldWeights = std::span<const double>;

class TermMatcher final : public Matcher {
  public:
    // `words_as_one`: the frequencies of the terms add up. Otherwise their scores do.
    enum class Kind : std::uint8_t { tags, words, words_as_one };

    TermMatcher(Execution& execution, const Scoring& scoring, Kind kind, double weight)
        : execution_(execution), scoring_(scoring), kind_(kind), weight_(weight) {
        max_matches = 0;
    }

    struct Cost {
        std::size_t bytes;
        std::size_t ns;  // of all windows together
    };
    // Before the first seek(). A copied term must have the fields of the first one.
    Cost add(const Term& term, double idf, FieldWeights fields, bool may_copy);

    DocId seek(DocId from) override;
    void filter(const Window& window, Mask& mask) override;
    void score(const Window& window, const Mask& mask, Scores& scores) override;
    void add_places(DocId doc, Places& places) override;
    // Advances some of the terms. Returns false if more are before `doc`.
    bool skip_to(DocId doc);

    static constexpr std::size_t kMaxSkippedTerms = 256;
    std::size_t shared_documents = 0;  // for the idf of words_as_one

  private:
    struct Source {
        Postings::Cursor cursor;
        FieldWeights fields;
        double idf = 0;
    };
    // A term's part of `found_`.
    struct Run {
        FieldWeights fields;
        double idf;
        std::size_t end;
    };
    struct Copied {
        Occurrence occurrence;
        float idf;
        std::uint32_t term;  // differs between terms
    };

    [[nodiscard]] DocId next_doc() const { return heap_.empty() ? kNoDoc : static_cast<DocId>(heap_.front() >> 32); }
    Source& next_source() { return sources_.edit(static_cast<std::uint32_t>(heap_.front())); }
    std::size_t copy(const Term& term, float idf, FieldWeights fields);
    void read_copies(DocId page, const Mask& wanted, Mask& matched);
    void reorder_next(DocId doc);
    void read(Source& source, DocId end, const Mask& wanted, Mask& matched);
    std::span<const Occurrence> merged();
    template <typename Visit>
    void each_score(std::span<const Occurrence> run, FieldWeights fields, const Window& window, Visit visit) const;
    void score_best_term(const Window& window, const Mask& mask, Scores& scores);

    Execution& execution_;
    const Scoring& scoring_;
    const Kind kind_;
    const double weight_;
    PagedColumn<Source> sources_;
    absl::InlinedVector<std::uint64_t, 4> heap_;  // next document << 32 | source
    std::vector<Occurrence> found_;               // by the last filter(); the first `found_count_`
    std::size_t found_count_ = 0;
    absl::InlinedVector<Run, 4> runs_;
    std::vector<Occurrence> merged_;
    std::vector<std::vector<Copied>> copies_;  // by page
    std::size_t most_read_copies_ = 0;         // of one page
    std::uint32_t copied_count_ = 0;
};

}  // namespace keel::search
