// SPDX-License-Identifier: BSD-3-Clause
//
// Profile: the measurements of FT.PROFILE, under the names that Redis uses. Times do not include the pauses between steps.
#pragma once

#include <deque>
#include <list>

#include "datatypes/core/steps.h"
#include "datatypes/search/execution/matcher.h"
#include "datatypes/search/parsing/query.h"
#include "protocol/base/clock.h"

namespace keel::search {

struct Profile {
    // An operator of the query.
    struct Iterator {
        static constexpr std::size_t kMaxListedTerms = 200;

        Bytes type;
        std::int64_t time_us = 0;  // including its children
        std::size_t matches = 0;   // among the documents that it was asked for
        std::size_t estimate = 0;
        std::size_t term_count = 0;
        std::vector<std::pair<std::string, std::size_t>> terms{};  // the first ones, with their documents
        std::list<Iterator> children{};
    };

    struct Processor {
        Bytes type;
        std::size_t rows = 0;
        std::int64_t time_us = 0;
    };

    // Adds the time of the steps, less that of measured steps inside them.
    Steps measure(Steps steps, std::int64_t& time_us);
    Processor& add_processor(Bytes type, std::size_t rows = 0) {
        return processors.emplace_back(Processor{type, rows});
    }

    const Clock& clock;
    bool is_limited = false;
    bool is_hybrid = false;
    std::int64_t started_us = clock.steady_us();
    std::int64_t parsing_us = 0;
    std::int64_t planning_us = 0;
    std::int64_t measured_us = 0;  // by all calls of measure()
    std::list<Iterator> roots{};   // one for each Selection
    std::deque<Processor> processors{};
};

// Measures the steps as a new processor, unless `profile` is null.
inline Steps as_processor(Profile* profile, Bytes type, std::size_t rows, Steps steps) {
    if (profile == nullptr) return steps;
    return profile->measure(std::move(steps), profile->add_processor(type, rows).time_us);
}

[[nodiscard]] Bytes iterator_type(QueryNode::Kind kind);
[[nodiscard]] MatcherPtr measure_matcher(MatcherPtr matcher, const Clock& clock, Profile::Iterator& out);

}  // namespace keel::search
