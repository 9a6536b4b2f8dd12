// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/node.h"

#include <iterator>

#include "protocol/base/size_class.h"

namespace keel::array {

namespace {

std::size_t branch_memory(const std::vector<Node>& children) {
    return allocation_size(sizeof(std::vector<Node>)) + vector_allocation_size(children);
}

}  // namespace

Node::Node(Leaf leaf) : leaf_(std::move(leaf)) { recount(); }

Node::Node(std::vector<Node> children) : children_(std::make_unique<std::vector<Node>>(std::move(children))) {
    recount();
}

// ---- Lookups

// Interpolation finds the child in an evenly filled array with fewer cache misses than a binary search.
std::size_t Node::position_for(Index index) const {
    const std::size_t last = children_->size() - 1;
    if (index >= child(last).first_) return last;
    if (index <= first_) return 0;
    const Index spacing = (child(last).first_ - first_) / last;
    std::size_t guess = std::min<Index>((index - first_) / spacing, last - 1);
    if (index < child(guess).first_) {
        --guess;
    } else if (index >= child(guess + 1).first_) {
        ++guess;
    }
    if (child(guess).first_ <= index && index < child(guess + 1).first_) return guess;
    return last_position_where(children_->size(),
                               [&](std::size_t position) { return child(position).first_ <= index; });
}

const Leaf& Node::leaf_for(Index index) const {
    if (!is_leaf()) return child(position_for(index)).leaf_for(index);
    leaf_.prefetch(memory_);
    return leaf_;
}

const Leaf* Node::leaf_after(Index index) const {
    if (is_leaf()) return nullptr;
    const std::size_t position = position_for(index);
    if (const Leaf* const leaf = child(position).leaf_after(index)) return leaf;
    return position + 1 < children_->size() ? &child(position + 1).leaf_for(0) : nullptr;
}

const Leaf& Node::last_leaf() const { return is_leaf() ? leaf_ : children_->back().last_leaf(); }

std::uint64_t Node::count_below(Index index) const {
    if (is_leaf()) return leaf_.view().lower_bound(index);
    const std::size_t position = position_for(index);
    std::uint64_t count = child(position).count_below(index);
    for (std::size_t before = 0; before < position; ++before) count += child(before).count_;
    return count;
}

std::size_t Node::memory(Range range) const {
    if (is_leaf()) {
        const PackedView elements = leaf_.view();
        const std::size_t from = elements.lower_bound(range.low());
        const std::size_t to = elements.lower_bound(range.high() + 1);
        const std::size_t blocks = leaf_.block_memory() == 0 ? 0 : elements.block_memory(from, to);
        return elements.bytes_before(to) - elements.bytes_before(from) + blocks;
    }
    const std::size_t from = position_for(range.low());
    const std::size_t to = position_for(range.high());
    std::size_t bytes = child(from).memory(range);
    for (std::size_t position = from + 1; position < to; ++position) bytes += child(position).memory_;
    return to == from ? bytes : bytes + child(to).memory(range);
}

std::size_t Node::count_leaves() const {
    if (is_leaf()) return 1;
    if (child(0).is_leaf()) return children_->size();
    std::size_t leaves = 0;
    for (const Node& node : *children_) leaves += node.count_leaves();
    return leaves;
}

// ---- Changes

void Node::put(const PackedView& elements) {
    const PackedView last = last_leaf().view();
    const bool is_append = last.count == 0 || elements.first > last.index_at(last.count - 1);
    put_below(elements, is_append);
    if (!is_overfull()) return collapse_root();
    std::vector<Node> children;
    children.push_back(std::exchange(*this, {}));
    *this = Node{std::move(children)};
    split_child(0, is_append);
}

void Node::erase(Range range, std::vector<Node>& garbage) {
    erase_below(range, garbage);
    collapse_root();
}

template <typename Change>
void Node::change_child(std::size_t position, Change change) {
    Node& node = child(position);
    count_ -= node.count_;
    memory_ -= node.memory_;
    change(node);
    count_ += node.count_;
    memory_ += node.memory_;
    if (position == 0) first_ = node.first_;
}

void Node::put_below(const PackedView& elements, bool is_append) {
    if (is_leaf()) {
        leaf_.prefetch(memory_);
        leaf_.put(elements);
        return recount();
    }
    const std::size_t position = position_for(elements.first);
    change_child(position, [&](Node& node) { node.put_below(elements, is_append); });
    if (child(position).is_overfull()) {
        split_child(position, is_append);
    } else if (!is_append && child(position).is_underfull()) {
        merge_children(position, position);
    }
}

void Node::erase_below(Range range, std::vector<Node>& garbage) {
    if (is_leaf()) {
        leaf_.prefetch(memory_);
        Leaf erased = leaf_.erase(range);
        if (erased.memory() != 0) garbage.emplace_back(std::move(erased));
        return recount();
    }
    const auto erase_part = [&](Node& node) { node.erase_below(range, garbage); };
    const auto detach = [&](Node& node) { garbage.push_back(std::exchange(node, {})); };
    const std::size_t from = position_for(range.low());
    const std::size_t to = position_for(range.high());
    change_child(from, erase_part);
    for (std::size_t position = from + 1; position < to; ++position) change_child(position, detach);
    if (to != from) change_child(to, erase_part);

    if (to != from || child(from).count_ == 0) {
        std::erase_if(*children_, [](const Node& node) { return node.count_ == 0; });
        recount();
    } else if (!child(from).is_underfull()) {
        return;
    }
    merge_children(from, from + 1);
}

// ---- Splitting and merging

// Returns the upper part. After an append the lower part stays full, since ascending writes will not return to it.
Node Node::split(bool is_append) {
    const std::size_t kept = is_append ? max_fill() : fill() / 2;
    Node upper;
    if (is_leaf()) {
        const PackedView elements = leaf_.view();
        const auto fits = [&](std::size_t position) { return elements.bytes_before(position) <= kept; };
        upper = Node{leaf_.extract(last_position_where(elements.count, fits), elements.count)};
    } else {
        upper = Node{std::vector<Node>(std::move_iterator{child_iterator(kept)}, std::move_iterator{children_->end()})};
        children_->resize(kept);
    }
    recount();
    KEEL_CHECK(count_ != 0 && !upper.is_overfull());
    return upper;
}

void Node::split_child(std::size_t position, bool is_append) {
    Node upper = child(position).split(is_append);
    children_->insert(child_iterator(position + 1), std::move(upper));
    recount();
    merge_children(position, position + 1);
}

void Node::append(Node next) {
    if (is_leaf()) {
        leaf_.append(std::move(next.leaf_));
    } else {
        const std::size_t seam = children_->size();
        std::ranges::move(*next.children_, std::back_inserter(*children_));
        merge_children(seam, seam);
    }
    recount();
}

// Restores invariant 4 after the children at the positions [from, to] have changed.
void Node::merge_children(std::size_t from, std::size_t to) {
    for (std::size_t right = std::max<std::size_t>(from, 1); right <= to + 1 && right < children_->size(); ++right) {
        if (!child(right - 1).is_underfull() || !child(right).is_underfull()) continue;
        child(right - 1).append(std::move(child(right)));
        children_->erase(child_iterator(right--));
        recount();
    }
}

void Node::collapse_root() {
    while (!is_leaf() && children_->size() <= 1) *this = children_->empty() ? Node{} : Node{std::move(child(0))};
}

// Restores invariant 2, and returns spare capacity.
void Node::recount() {
    if (is_leaf()) {
        const PackedView elements = leaf_.view();
        first_ = elements.first;
        count_ = elements.count;
        memory_ = leaf_.memory();
        return;
    }
    if (children_->capacity() >= 2 * children_->size()) children_->shrink_to_fit();
    first_ = children_->empty() ? 0 : child(0).first_;
    count_ = 0;
    memory_ = branch_memory(*children_);
    for (const Node& node : *children_) {
        count_ += node.count_;
        memory_ += node.memory_;
    }
}

std::size_t Node::check_invariants() const {
    KEEL_CHECK(!is_overfull());
    if (is_leaf()) {
        const PackedView elements = leaf_.view();
        KEEL_CHECK(first_ == elements.first && count_ == elements.count && memory_ == leaf_.memory());
        KEEL_CHECK(leaf_.block_memory() == elements.block_memory(0, elements.count));
        return 1;
    }
    const std::size_t height = child(0).check_invariants();
    std::uint64_t count = child(0).count_;
    std::size_t memory = child(0).memory_ + branch_memory(*children_);
    for (std::size_t position = 1; position < children_->size(); ++position) {
        const Node& left = child(position - 1);
        const Node& right = child(position);
        KEEL_CHECK(right.check_invariants() == height && left.count_ != 0 && right.count_ != 0);
        KEEL_CHECK(left.count_below(right.first_) == left.count_);
        KEEL_CHECK(!left.is_underfull() || !right.is_underfull());
        count += right.count_;
        memory += right.memory_;
    }
    KEEL_CHECK(first_ == child(0).first_ && count_ == count && memory_ == memory);
    return height + 1;
}

}  // namespace keel::array
