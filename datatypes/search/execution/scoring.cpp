// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/execution/scoring.h"

#include <cmath>
#include "datatypes/search/execution/statistics.h"

namespace keel::search {

namespace {

constexpr double kBm25K1 = 1.2F;  // with single precision, the scores have the same digits as in Redis
constexpr double kBm25B = 0.75;

bool is_standard_bm25(Scorer scorer) { return scorer <= Scorer::bm25std_stem; }

}  // namespace

Scoring::Scoring(const Contents& contents, const Definition& definition, const QueryOptions& options,
                 const Statistics* statistics)
    : contents_(contents),
      definition_(definition),
      documents_(statistics != nullptr ? statistics->documents : contents.size()),
      scorer_(options.scorer),
      tanh_factor_(options.tanh_factor),
      has_frequencies_(definition.has_frequencies) {
    constexpr double kMinLength = 1e-9;
    const double length = statistics != nullptr ? statistics->text_length : contents.text().total_length();
    const double mean_length = length / static_cast<double>(std::max<std::size_t>(documents_, 1));
    if (scorer_ == Scorer::bm25) {
        saturation_ = kBm25K1 * (0.5 + 0.5 * mean_length);
    } else if (is_standard_bm25(scorer_)) {
        saturation_ = mean_length < kMinLength ? kBm25K1 : kBm25K1 * (1 - kBm25B);
        per_length_ = mean_length < kMinLength ? 0 : kBm25K1 * kBm25B / mean_length;
    }
}

double Scoring::unit_idf() const { return is_standard_bm25(scorer_) ? kBm25K1 + 1 : 1; }

double Scoring::idf(std::size_t documents_with_term) const {
    const auto all = static_cast<double>(documents_);
    const double some = std::min(all, static_cast<double>(documents_with_term));
    if (is_standard_bm25(scorer_)) return unit_idf() * std::log(1 + (all - some + 0.5) / (some + 0.5));
    return scorer_ == Scorer::dismax ? 1 : std::logb(1 + (all + 1) / std::max(some, 1.0));
}

double Scoring::finish(Matcher& root, DocId doc, double sum) const {
    const double own = definition_.score_field.empty() ? definition_.score : contents_.scores().get(doc);
    const auto normalized = [&](double norm) { return norm == 0 ? 0 : own * sum / norm / root.spread(doc); };
    const TextIndex::Norms norms = contents_.text().norms().get(doc);
    switch (scorer_) {
        case Scorer::bm25std_tanh: return std::tanh(own * sum / tanh_factor_);
        case Scorer::bm25: return normalized(1);
        case Scorer::tfidf: return normalized(norms.max_frequency);
        case Scorer::tfidf_docnorm: return normalized(norms.length);
        case Scorer::dismax: return sum;
        case Scorer::docscore: return own;
        default: return own * sum;
    }
}

void Scoring::score(Matcher& root, const Window& window, const Mask& mask, Scores& scores) const {
    mask.each([&scores](std::uint32_t at) { scores[at] = 0; });
    root.score(window, mask, scores);
    const bool is_sum = is_standard_bm25(scorer_) && scorer_ != Scorer::bm25std_tanh;
    if (is_sum && definition_.score == 1 && definition_.score_field.empty()) return;
    mask.each([&](std::uint32_t at) { scores[at] = finish(root, window.page + at, scores[at]); });
}

double hamming_score(Bytes a, Bytes b) {
    if (a.size() != b.size() || a.empty()) return 0;
    double bits = 0;
    for (std::size_t i = 0; i < a.size(); ++i) bits += std::popcount(static_cast<std::uint8_t>(a[i] ^ b[i]));
    return 1 / (1 + bits);
}

}  // namespace keel::search
