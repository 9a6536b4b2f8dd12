// SPDX-License-Identifier: BSD-3-Clause
//
// Node: a B-tree of leaves, or one of its subtrees.
//
// Each node has the element count and the memory of its subtree. A range is therefore counted, or detached for the
// lazy-free thread, in O(log N) without reading its leaves. A library's B-tree cannot do that.
//
// Invariants:
//   1. A node has either a leaf or children. Only the root can be empty, and all leaves have the same depth.
//   2. first(), count() and memory() are exact.
//   3. A leaf has at most kMaxLeafBytes, and a branch at most kMaxChildren.
//   4. No two adjacent children are both underfull, so memory is proportional to the elements present.
#pragma once

#include <memory>
#include <vector>

#include "datatypes/array/leaf.h"

namespace keel::array {

class Node {
  public:
    Node() = default;
    explicit Node(Leaf leaf);
    explicit Node(std::vector<Node> children);

    // The lowest index.
    [[nodiscard]] Index first() const { return first_; }
    [[nodiscard]] std::uint64_t count() const { return count_; }
    // Without the object itself.
    [[nodiscard]] std::size_t memory() const { return memory_; }
    // Approximately that of the elements in the range.
    [[nodiscard]] std::size_t memory(Range range) const;
    [[nodiscard]] std::uint64_t count_below(Index index) const;
    // Reads only the branches.
    [[nodiscard]] std::size_t count_leaves() const;

    // The last leaf that begins at or before `index`, or else the first one.
    [[nodiscard]] const Leaf& leaf_for(Index index) const;
    [[nodiscard]] Leaf& leaf_for(Index index) { return const_cast<Leaf&>(std::as_const(*this).leaf_for(index)); }
    // The leaf that follows leaf_for(index); null if there is none.
    [[nodiscard]] const Leaf* leaf_after(Index index) const;
    [[nodiscard]] const Leaf& last_leaf() const;

    // ---- For the root

    // See Leaf::put().
    void put(const PackedView& elements);
    // What takes long to free is moved to `garbage`.
    void erase(Range range, std::vector<Node>& garbage);
    // Returns the height. O(N).
    std::size_t check_invariants() const;  // NOLINT(modernize-use-nodiscard)

  private:
    static constexpr std::size_t kMaxChildren = 64;

    [[nodiscard]] bool is_leaf() const { return children_ == nullptr; }
    [[nodiscard]] Node& child(std::size_t position) const { return (*children_)[position]; }
    [[nodiscard]] auto child_iterator(std::size_t position) const {
        return children_->begin() + static_cast<std::ptrdiff_t>(position);
    }
    [[nodiscard]] std::size_t position_for(Index index) const;
    // In bytes for a leaf, and in children for a branch.
    [[nodiscard]] std::size_t fill() const { return is_leaf() ? leaf_.view().bytes() : children_->size(); }
    [[nodiscard]] std::size_t max_fill() const { return is_leaf() ? kMaxLeafBytes : kMaxChildren; }
    [[nodiscard]] bool is_overfull() const { return fill() > max_fill(); }
    [[nodiscard]] bool is_underfull() const { return fill() < max_fill() * 3 / 8; }

    // These two leave it to the parent to split or merge this node.
    void put_below(const PackedView& elements, bool is_append);
    void erase_below(Range range, std::vector<Node>& garbage);
    template <typename Change>
    void change_child(std::size_t position, Change change);

    [[nodiscard]] Node split(bool is_append);
    void split_child(std::size_t position, bool is_append);
    void append(Node next);
    void merge_children(std::size_t from, std::size_t to);
    void collapse_root();
    void recount();

    Index first_ = 0;
    std::uint64_t count_ = 0;
    std::size_t memory_ = 0;
    Leaf leaf_;
    std::unique_ptr<std::vector<Node>> children_;
};

}  // namespace keel::array
