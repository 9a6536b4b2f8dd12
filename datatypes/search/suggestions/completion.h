// SPDX-License-Identifier: BSD-3-Clause
//
// Completion: yields the suggestions for a prefix, the best first.
//
// The matching ranges are divided into subtrees and single nodes, and queued by the best rank that they can contain.
// A subtree at the front is divided again. A single node at the front is the next result.
//
// Invariants:
//   1. The queued parts are disjoint ranges, so their roots give their order, which breaks ties.
//   2. The set does not change while a Completion exists.
#pragma once

#include <absl/functional/function_ref.h>

#include <optional>
#include <queue>
#include <set>

#include "datatypes/search/suggestions/suggestion_set.h"

namespace keel::suggestions {

class Completion {
  public:
    struct Match {
        const Node* node;
        float rank;
    };

    Completion(const SuggestionSet& set, Bytes prefix);

    // Adds the matches of all prefixes at an edit distance of 1. Only before advance().
    Steps add_fuzzy_matches();
    [[nodiscard]] bool has_ended() const { return queue_.empty(); }
    // One unit of work, which may produce the next result.
    std::optional<Match> advance();

  private:
    struct Part {
        const Node* node;
        float rank;
        bool is_subtree;
        bool is_fuzzy;

        bool operator<(const Part& other) const {
            return rank != other.rank ? rank < other.rank : other.node->order() < node->order();
        }
    };
    // Of a node: negative before a range, 0 within it, and positive after it.
    using Position = absl::FunctionRef<int(const Node&)>;
    // Which ends of a subtree are known to be within the range.
    struct Covered {
        bool first = false;
        bool last = false;
    };

    void push(const Node* node, bool is_subtree, bool is_fuzzy);
    void push_range(const Node* tree, Position position, bool is_fuzzy, Covered covered);
    Steps list_variants(std::set<std::string>& variants) const;

    const Node* root_;
    std::string prefix_;  // in lower case
    std::uint16_t length_;
    std::priority_queue<Part> queue_;
};

}  // namespace keel::suggestions
