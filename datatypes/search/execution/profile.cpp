// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/execution/profile.h"

namespace keel::search {

namespace {

class MeasuredMatcher final : public Matcher {
  public:
    MeasuredMatcher(MatcherPtr inner, const Clock& clock, Profile::Iterator& out)
        : inner_(std::move(inner)), clock_(clock), out_(out) {
        max_matches = inner_->max_matches;
        is_leaf = inner_->is_leaf;
    }

    DocId seek(DocId from) override {
        measure([&] { from = inner_->seek(from); });
        return from;
    }
    void filter(const Window& window, Mask& mask) override {
        measure([&] { inner_->filter(window, mask); });
        out_.matches += mask.count();
    }
    void score(const Window& window, const Mask& mask, Scores& scores) override {
        measure([&] { inner_->score(window, mask, scores); });
    }
    void add_places(DocId doc, Places& places) override { inner_->add_places(doc, places); }
    double spread(DocId doc) override { return inner_->spread(doc); }

  private:
    void measure(auto work) {
        const std::int64_t start_us = clock_.steady_us();
        work();
        out_.time_us += clock_.steady_us() - start_us;
    }

    MatcherPtr inner_;
    const Clock& clock_;
    Profile::Iterator& out_;
};

}  // namespace

Steps Profile::measure(Steps steps, std::int64_t& time_us) {
    return repeat_in_steps([this, &time_us, steps = std::move(steps)]() mutable {
        const std::int64_t start_us = clock.steady_us() - measured_us;
        const bool continues = steps.step();
        const std::int64_t own_us = clock.steady_us() - measured_us - start_us;
        time_us += own_us;
        measured_us += own_us;
        return continues;
    });
}

Bytes iterator_type(QueryNode::Kind kind) {
    switch (kind) {
        case QueryNode::Kind::nothing: break;
        case QueryNode::Kind::all: return "WILDCARD";
        case QueryNode::Kind::intersection: return "INTERSECT";
        case QueryNode::Kind::alternatives: return "UNION";
        case QueryNode::Kind::negation: return "NOT";
        case QueryNode::Kind::optional: return "OPTIONAL";
        case QueryNode::Kind::word: return "TEXT";
        case QueryNode::Kind::tags: return "TAG";
        case QueryNode::Kind::range: return "NUMERIC";
        case QueryNode::Kind::circle: return "GEO";
        case QueryNode::Kind::shape: return "GEOSHAPE";
        case QueryNode::Kind::missing: return "MISSING";
        case QueryNode::Kind::vector_range: return "METRIC - VECTOR DISTANCE";
    }
    return "EMPTY";
}

MatcherPtr measure_matcher(MatcherPtr matcher, const Clock& clock, Profile::Iterator& out) {
    return std::make_unique<MeasuredMatcher>(std::move(matcher), clock, out);
}

}  // namespace keel::search
