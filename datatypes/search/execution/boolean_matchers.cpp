// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/execution/boolean_matchers.h"

#include <absl/container/inlined_vector.h>

#include <cmath>

namespace keel::search {

namespace {

// The sorted places of each operand that has any.
using PlaceLists = absl::InlinedVector<std::span<const std::uint32_t>, 8>;

// Returns false if nothing is left.
bool skip_places_below(std::span<const std::uint32_t>& list, std::uint32_t place) {
    while (!list.empty() && list.front() < place) list = list.subspan(1);
    return !list.empty();
}

bool has_phrase(PlaceLists& lists, unsigned bits) {
    return std::ranges::any_of(lists.front(), [&](std::uint32_t place) {
        return std::all_of(lists.begin() + 1, lists.end(), [&](auto& list) {
            place += 1U << bits;
            return skip_places_below(list, place) && list.front() == place;
        });
    });
}

bool has_span_in_order(PlaceLists& lists, unsigned bits, std::uint64_t max_span) {
    for (const std::uint32_t first : lists.front()) {
        std::uint32_t last = first;
        for (auto& list : std::span{lists}.subspan(1)) {
            if (!skip_places_below(list, last)) return false;
            last = list.front();
        }
        if ((last >> bits) - (first >> bits) <= max_span) return true;
    }
    return false;
}

bool has_span(PlaceLists& lists, unsigned bits, std::uint64_t max_span) {
    for (;;) {
        const auto [low, high] = std::ranges::minmax_element(lists, {}, [](const auto& list) { return list.front(); });
        const std::uint32_t span = (high->front() >> bits) - (low->front() >> bits);
        if (span != 0 && span <= max_span) return true;
        if (!skip_places_below(*low, low->front() + 1)) return false;
    }
}

std::uint32_t min_distance(std::span<const std::uint32_t> a, std::span<const std::uint32_t> b, unsigned bits) {
    std::uint32_t distance = UINT32_MAX;
    for (; !a.empty(); a = a.subspan(1)) {
        if (b.front() < a.front()) std::swap(a, b);
        distance = std::min(distance, (b.front() >> bits) - (a.front() >> bits));
    }
    return distance;
}

double spread_of(const PlaceLists& lists, unsigned bits) {
    double sum = 0;
    for (std::size_t i = 1; i < lists.size(); ++i) sum += std::pow(min_distance(lists[i - 1], lists[i], bits), 2);
    return std::max(1.0, std::floor(std::sqrt(sum)));
}

// add(i) appends to places[i].
template <typename Add>
PlaceLists gather_places(std::vector<Places>& places, std::size_t count, Add add) {
    PlaceLists lists;
    places.resize(count);
    for (std::size_t i = 0; i < count; ++i) {
        places[i].clear();
        add(i);
        if (!std::ranges::is_sorted(places[i])) std::ranges::sort(places[i]);
        if (!places[i].empty()) lists.emplace_back(places[i]);
    }
    return lists;
}

class IntersectionMatcher final : public Matcher {
  public:
    IntersectionMatcher(std::vector<MatcherPtr> operands, Proximity proximity)
        : operands_(std::move(operands)), proximity_(proximity) {
        for (const MatcherPtr& operand : operands_) by_selectivity_.push_back(operand.get());
        std::ranges::sort(by_selectivity_, {}, &Matcher::max_matches);
        is_leaf = false;
        max_matches = by_selectivity_.front()->max_matches;
    }

    // A few rounds are cheaper than a window in which nothing matches.
    DocId seek(DocId from) override {
        constexpr int kMaxRounds = 8;
        for (int round = 0; round < (has_only_leaves_ ? kMaxRounds : 1); ++round) {
            const DocId first = from = by_selectivity_.front()->seek(from);
            for (std::size_t i = 1; i < by_selectivity_.size() && from != kNoDoc; ++i)
                from = by_selectivity_[i]->seek(from);
            if (from == first || from == kNoDoc) break;
        }
        return from;
    }

    void filter(const Window& window, Mask& mask) override {
        for (Matcher* const operand : by_selectivity_) {
            operand->filter(window, mask);
            if (mask.empty()) return;
        }
        if (proximity_.slop || proximity_.is_in_order)
            mask.keep_if([&](std::uint32_t at) { return is_near(window.page + at); });
    }

    void score(const Window& window, const Mask& mask, Scores& scores) override {
        for (const MatcherPtr& operand : operands_) operand->score(window, mask, scores);
    }

    void add_places(DocId doc, Places& places) override {
        for (const MatcherPtr& operand : operands_) operand->add_places(doc, places);
    }

    double spread(DocId doc) override { return spread_of(places_in(doc), proximity_.field_bits); }

  private:
    PlaceLists places_in(DocId doc) {
        return gather_places(places_, operands_.size(),
                             [&](std::size_t i) { operands_[i]->add_places(doc, places_[i]); });
    }

    bool is_near(DocId doc) {
        PlaceLists lists = places_in(doc);
        if (lists.size() < 2) return true;
        if (proximity_.is_phrase) return has_phrase(lists, proximity_.field_bits);
        const std::uint64_t max_span = proximity_.slop.value_or(UINT32_MAX) + lists.size() - 1;
        return (proximity_.is_in_order ? has_span_in_order : has_span)(lists, proximity_.field_bits, max_span);
    }

    std::vector<MatcherPtr> operands_;
    absl::InlinedVector<Matcher*, 4> by_selectivity_;
    const Proximity proximity_;
    const bool has_only_leaves_ = std::ranges::all_of(operands_, &Matcher::is_leaf);  // or the rounds would multiply
    std::vector<Places> places_;
};

// An operand that only some documents of the result match.
struct Alternative {
    MatcherPtr matcher;
    Mask matched{};

    void filter(const Window& window, const Mask& mask) {
        const bool may_match = matcher->seek(window.first) < window.end;
        matched = may_match ? mask : Mask{};
        if (may_match) matcher->filter(window, matched);
    }
    void score(const Window& window, Mask mask, Scores& scores) const {
        mask.keep(matched);
        if (!mask.empty()) matcher->score(window, mask, scores);
    }
    void add_places(DocId doc, Places& places) const {
        if (matched.has(doc)) matcher->add_places(doc, places);
    }
};

class UnionMatcher final : public Matcher {
  public:
    UnionMatcher(std::vector<MatcherPtr> operands, bool scores_best, unsigned field_bits)
        : scores_best_(scores_best), field_bits_(field_bits) {
        is_leaf = false;
        max_matches = 0;
        operands_.reserve(operands.size());
        for (MatcherPtr& operand : operands) {
            max_matches += operand->max_matches;
            operands_.push_back({std::move(operand)});
        }
    }

    DocId seek(DocId from) override {
        DocId next = kNoDoc;
        for (const Alternative& operand : operands_) next = std::min(next, operand.matcher->seek(from));
        return next;
    }

    void filter(const Window& window, Mask& mask) override {
        Mask matched;
        for (Alternative& operand : operands_) {
            operand.filter(window, mask);
            matched.add(operand.matched);
        }
        mask = matched;
    }

    void score(const Window& window, const Mask& mask, Scores& scores) override {
        if (scores_best_) return score_best(window, mask, scores);
        for (const Alternative& operand : operands_) operand.score(window, mask, scores);
    }

    void add_places(DocId doc, Places& places) override {
        for (const Alternative& operand : operands_) operand.add_places(doc, places);
    }

    double spread(DocId doc) override {
        const auto add = [&](std::size_t i) { operands_[i].add_places(doc, places_[i]); };
        return spread_of(gather_places(places_, operands_.size(), add), field_bits_);
    }

  private:
    void score_best(const Window& window, const Mask& mask, Scores& scores) const {
        const auto best = std::make_unique<Scores>();
        const auto own = std::make_unique<Scores>();
        for (const Alternative& operand : operands_) {
            operand.score(window, mask, *own);
            operand.matched.each(
                [&](std::uint32_t at) { (*best)[at] = std::max((*best)[at], std::exchange((*own)[at], 0)); });
        }
        mask.each([&](std::uint32_t at) { scores[at] += (*best)[at]; });
    }

    std::vector<Alternative> operands_;
    const bool scores_best_;
    const unsigned field_bits_;
    std::vector<Places> places_;
};

class NegationMatcher final : public Matcher {
  public:
    explicit NegationMatcher(MatcherPtr operand) : operand_{std::move(operand)} {}

    void filter(const Window& window, Mask& mask) override {
        operand_.filter(window, mask);
        mask.remove(operand_.matched);
    }

  private:
    Alternative operand_;
};

class OptionalMatcher final : public Matcher {
  public:
    explicit OptionalMatcher(MatcherPtr operand) : operand_{std::move(operand)} {}

    void filter(const Window& window, Mask& mask) override { operand_.filter(window, mask); }
    void score(const Window& window, const Mask& mask, Scores& scores) override {
        operand_.score(window, mask, scores);
    }
    void add_places(DocId doc, Places& places) override { operand_.add_places(doc, places); }

  private:
    Alternative operand_;
};

}  // namespace

MatcherPtr match_all_of(std::vector<MatcherPtr> operands, Proximity proximity) {
    if (operands.size() == 1) return std::move(operands.front());
    return std::make_unique<IntersectionMatcher>(std::move(operands), proximity);
}

MatcherPtr match_any_of(std::vector<MatcherPtr> operands, bool scores_best, unsigned field_bits) {
    return std::make_unique<UnionMatcher>(std::move(operands), scores_best, field_bits);
}

MatcherPtr match_not(MatcherPtr operand) { return std::make_unique<NegationMatcher>(std::move(operand)); }

MatcherPtr match_optionally(MatcherPtr operand) { return std::make_unique<OptionalMatcher>(std::move(operand)); }

}  // namespace keel::search
