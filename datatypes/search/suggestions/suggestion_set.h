// SPDX-License-Identifier: BSD-3-Clause
//
// SuggestionSet: strings with scores, in a treap. Unlike a trie, it has one allocation per string and logarithmic depth.
//
//     | Node | text | payload | lowercase text, if it differs |
//
// Invariants:
//   1. Nodes are ordered by lowercase text and then by text, so the matches of a prefix are one range.
//   2. No node has a higher priority than its parent. Priorities are keyed hashes, so a client cannot unbalance the tree.
//   3. `subtree` covers a node and its descendants. No score is NaN.
#pragma once

#include <algorithm>
#include <cmath>
#include <memory>

#include "datatypes/digest/value_digest.h"
#include "datatypes/extension/module_format.h"

namespace keel::suggestions {

// A byte that is not UTF-8 is one character. `text` is not empty.
[[nodiscard]] Bytes first_character(Bytes text);
[[nodiscard]] std::uint16_t count_characters(Bytes text);

struct Bounds {
    float max_score;
    std::uint16_t min_length;
    std::uint16_t max_length;
    float max_weight;  // score / sqrt(length)
};

struct Node {
    using Order = std::pair<Bytes, Bytes>;

    Node* left = nullptr;
    Node* right = nullptr;
    Bounds subtree{};
    float score;
    std::uint32_t priority;
    std::size_t payload_bytes;
    std::uint16_t length;  // in characters
    std::uint16_t text_bytes;
    std::uint16_t folded_bytes;

    [[nodiscard]] Bytes text() const { return {reinterpret_cast<const char*>(this + 1), text_bytes}; }
    [[nodiscard]] Bytes payload() const { return {text().data() + text_bytes, payload_bytes}; }
    [[nodiscard]] Bytes folded() const {
        return folded_bytes == 0 ? text() : Bytes{payload().data() + payload_bytes, folded_bytes};
    }
    [[nodiscard]] Order order() const { return {folded(), text()}; }
    [[nodiscard]] Bounds own_bounds() const {
        return {score, length, length, score / std::sqrt(std::max<float>(length, 1))};
    }
    [[nodiscard]] std::size_t bytes() const { return sizeof(Node) + text_bytes + payload_bytes + folded_bytes; }
};

class SuggestionSet {
  public:
    static constexpr Type kType = Type::suggestions;
    static constexpr std::size_t kMaxTextBytes = 4096;

    SuggestionSet() = default;
    SuggestionSet(const SuggestionSet& other);
    SuggestionSet(SuggestionSet&& other) noexcept;
    SuggestionSet& operator=(const SuggestionSet&) = delete;
    ~SuggestionSet();

    [[nodiscard]] const Node* root() const { return root_; }
    [[nodiscard]] const Node* find(Bytes text) const;
    // Adds or replaces. The arguments may point into the replaced node.
    void put(Bytes text, float score, Bytes payload);
    bool remove(Bytes text);

    [[nodiscard]] std::size_t memory() const;
    [[nodiscard]] std::size_t allocations() const { return count_ + 1; }
    [[nodiscard]] std::size_t count() const { return count_; }
    std::uint64_t compact(std::uint64_t cursor);
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<SuggestionSet>> load(ModuleLoader& in);

  private:
    void insert(Node*& tree, Node* added);
    bool erase(Node*& tree, const Node::Order& order);
    void release(Node* node);

    Node* root_ = nullptr;
    std::size_t count_ = 0;
    std::size_t node_bytes_ = 0;
};

}  // namespace keel::suggestions
