// SPDX-License-Identifier: BSD-3-Clause
//
// The matchers that combine others.
#pragma once

#include <optional>

#include "datatypes/search/execution/matcher.h"

namespace keel::search {

// What an intersection requires of the positions of its words.
struct Proximity {
    unsigned field_bits = 0;              // of a place
    std::optional<std::uint32_t> slop{};  // the most words in between, in all
    bool is_in_order = false;
    bool is_phrase = false;
};

// The operands are in the order of the query.
[[nodiscard]] MatcherPtr match_all_of(std::vector<MatcherPtr> operands, Proximity proximity = {});
// `scores_best`: the score is that of the best operand, and not the sum.
[[nodiscard]] MatcherPtr match_any_of(std::vector<MatcherPtr> operands, bool scores_best, unsigned field_bits);
[[nodiscard]] MatcherPtr match_not(MatcherPtr operand);
// Matches every document, and scores those that the operand matches.
[[nodiscard]] MatcherPtr match_optionally(MatcherPtr operand);

}  // namespace keel::search
