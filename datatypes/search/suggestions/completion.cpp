// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/suggestions/completion.h"

#include <cfloat>
#include <cmath>

#include "datatypes/search/text/tokenizer.h"
#include "protocol/base/check.h"

namespace keel::suggestions {
namespace {

// As observed in Redis.
constexpr float kExactRank = 2147483648.0F;
constexpr double kFuzzyFactor = 0.1353352832366127;  // exp(-2)

constexpr std::size_t kDescentCost = 1024;  // for a StepMeter

// An upper bound of positive ranks. It stays tight if the best score and the best length belong to different nodes.
double bound_by_weight(const Bounds& bounds, std::uint16_t prefix_length) {
    constexpr double kRoundingMargin = 1.00001;
    const double length = std::max(bounds.min_length, prefix_length);
    const double factor = std::sqrt(std::max(1.0, length / (1 + length - prefix_length)));
    return std::max(bounds.max_weight, FLT_MIN) * factor * kRoundingMargin;
}

int compare_prefix(const Node& node, Bytes prefix) { return node.folded().substr(0, prefix.size()).compare(prefix); }

// The first node for which the monotonic predicate holds, or null.
template <typename Predicate>
const Node* find_first(const Node* node, Predicate holds) {
    const Node* found = nullptr;
    while (node != nullptr) {
        if (holds(*node)) found = node;
        node = found == node ? node->left : node->right;
    }
    return found;
}

bool has_prefix(const Node* root, Bytes prefix) {
    const Node* const first = find_first(root, [prefix](const Node& node) { return node.folded() >= prefix; });
    return first != nullptr && first->folded().starts_with(prefix);
}

// The character that follows `head` in some suggestion, after `previous` if that is not empty. Empty at the end.
Bytes next_character(const Node* root, Bytes head, Bytes previous) {
    const std::string passed = std::string{head}.append(previous);
    const Node* const next = find_first(root, [&](const Node& node) {
        return previous.empty() ? node.folded() > head : compare_prefix(node, passed) > 0;
    });
    if (next == nullptr || !next->folded().starts_with(head)) return {};
    return first_character(next->folded().substr(head.size()));
}

}  // namespace

Completion::Completion(const SuggestionSet& set, Bytes prefix) : root_(set.root()), length_(count_characters(prefix)) {
    std::string scratch;
    prefix_ = search::fold_case(prefix, scratch);
    // The exact match has a rank of its own, and divides the range.
    if (const Node* const exact = set.find(prefix_)) queue_.push({exact, kExactRank, false, false});
    const Node::Order middle{prefix_, prefix_};
    push_range(root_, [&](const Node& node) { return node.order() < middle ? compare_prefix(node, prefix_) : 1; },
               false, {});
    push_range(root_, [&](const Node& node) { return node.order() > middle ? compare_prefix(node, prefix_) : -1; },
               false, {});
}

void Completion::push(const Node* node, bool is_subtree, bool is_fuzzy) {
    if (node == nullptr) return;
    KEEL_DCHECK(node->subtree.max_score >= node->score);  // invariant 3 of SuggestionSet
    const Bounds bounds = is_subtree ? node->subtree : node->own_bounds();
    // A difference in length moves a rank toward 0, which improves a negative one.
    const int difference = bounds.max_score >= 0
                               ? std::max({bounds.min_length - length_, length_ - bounds.max_length, 0})
                               : std::max(bounds.max_length - length_, length_ - bounds.min_length);
    const float score = is_fuzzy ? static_cast<float>(bounds.max_score * kFuzzyFactor) : bounds.max_score;
    double rank = score / std::sqrt(1.0 + difference);
    if (is_subtree && rank > 0) rank = std::min(rank, bound_by_weight(bounds, length_) * (is_fuzzy ? kFuzzyFactor : 1));
    queue_.push({node, static_cast<float>(rank), is_subtree, is_fuzzy});
}

void Completion::push_range(const Node* tree, Position position, bool is_fuzzy, Covered covered) {
    if (tree == nullptr || (covered.first && covered.last)) return push(tree, true, is_fuzzy);
    const int side = position(*tree);
    if (side == 0) push(tree, false, is_fuzzy);
    if (side >= 0) push_range(tree->left, position, is_fuzzy, {covered.first, side == 0});
    if (side <= 0) push_range(tree->right, position, is_fuzzy, {side == 0, covered.last});
}

// Only characters that occur in the set are inserted or substituted.
Steps Completion::list_variants(std::set<std::string>& variants) const {
    StepMeter meter;
    for (Bytes rest = prefix_; !rest.empty();) {
        const Bytes head = Bytes{prefix_}.substr(0, prefix_.size() - rest.size());
        const Bytes tail = rest.substr(first_character(rest).size());
        const auto add = [&](Bytes middle, Bytes end) {
            std::string variant = std::string{head}.append(middle).append(end);
            if (has_prefix(root_, variant)) variants.insert(std::move(variant));
        };
        add({}, tail);
        if (tail.empty() || !has_prefix(root_, head)) break;  // deleting the last character covers its other edits
        for (Bytes next = next_character(root_, head, {}); !next.empty(); next = next_character(root_, head, next)) {
            add(next, tail);
            add(next, rest);
            if (meter.add(kDescentCost + prefix_.size())) co_await kEndOfStep;
        }
        rest = tail;
    }
}

Steps Completion::add_fuzzy_matches() {
    std::set<std::string> variants;
    KEEL_AWAIT(list_variants(variants));
    StepMeter meter;
    const std::string* previous = nullptr;
    for (const std::string& variant : variants) {
        if (previous != nullptr && variant.starts_with(*previous)) continue;
        previous = &variant;
        // The parts before and after the matches of the prefix itself.
        push_range(
            root_,
            [&](const Node& node) { return compare_prefix(node, prefix_) < 0 ? compare_prefix(node, variant) : 1; },
            true, {});
        push_range(
            root_,
            [&](const Node& node) { return compare_prefix(node, prefix_) > 0 ? compare_prefix(node, variant) : -1; },
            true, {});
        if (meter.add(kDescentCost + prefix_.size())) co_await kEndOfStep;
    }
}

std::optional<Completion::Match> Completion::advance() {
    const Part best = queue_.top();
    queue_.pop();
    KEEL_DCHECK(queue_.empty() || queue_.top().node != best.node);  // invariant 1
    if (!best.is_subtree) return Match{best.node, best.rank};
    push(best.node, false, best.is_fuzzy);
    push(best.node->left, true, best.is_fuzzy);
    push(best.node->right, true, best.is_fuzzy);
    return std::nullopt;
}

}  // namespace keel::suggestions
