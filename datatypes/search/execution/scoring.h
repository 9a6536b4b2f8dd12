// SPDX-License-Identifier: BSD-3-Clause
//
// The formulas of the scorers. A document's score is the sum of its term scores, times a factor of its own.
#pragma once

#include "datatypes/search/execution/matcher.h"
#include "datatypes/search/index/contents.h"
#include "datatypes/search/parsing/request.h"

namespace keel::search {

class Statistics;

class Scoring {
  public:
    // Without `statistics`, those of the contents apply.
    Scoring(const Contents& contents, const Definition& definition, const QueryOptions& options,
            const Statistics* statistics);

    [[nodiscard]] Scorer scorer() const { return scorer_; }
    // Both include the constant factor of BM25.
    [[nodiscard]] double unit_idf() const;
    [[nodiscard]] double idf(std::size_t documents_with_term) const;
    [[nodiscard]] std::span<const TextIndex::Norms> norms(DocId page) const {
        return contents_.text().norms().page_of(page);
    }
    // Without the idf.
    [[nodiscard]] double term_score(double frequency, std::span<const TextIndex::Norms> norms,
                                    std::uint32_t offset) const {
        if (!has_frequencies_) frequency = 1;
        if (saturation_ == 0) return frequency;
        return frequency / (frequency + saturation_ + (offset < norms.size() ? per_length_ * norms[offset].length : 0));
    }
    // Sets the scores of the documents that `root` has just matched.
    void score(Matcher& root, const Window& window, const Mask& mask, Scores& scores) const;

  private:
    [[nodiscard]] double finish(Matcher& root, DocId doc, double sum) const;

    const Contents& contents_;
    const Definition& definition_;
    const std::size_t documents_;
    const Scorer scorer_;
    const double tanh_factor_;
    const bool has_frequencies_;
    double saturation_ = 0;
    double per_length_ = 0;
};

// 1 / (1 + the differing bits); 0 if the lengths differ.
[[nodiscard]] double hamming_score(Bytes a, Bytes b);

}  // namespace keel::search
