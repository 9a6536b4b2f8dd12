// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/array.h"

#include "protocol/base/size_class.h"

namespace keel::array {

std::uint64_t Array::length() const {
    const PackedView last = tree.last_leaf().view();
    return last.count == 0 ? 0 : last.index_at(last.count - 1) + 1;
}

std::size_t Array::memory() const { return allocation_size(sizeof(Array)) + tree.memory(); }

std::optional<Element> Array::find(Index index) const {
    const PackedView leaf = tree.leaf_for(index).view();
    const std::size_t position = leaf.lower_bound(index);
    if (!leaf.has_at(position, index)) return std::nullopt;
    return leaf.element_at(position);
}

Scan::Scan(const Array& array, Range range)
    : tree_(array.tree),
      range_(range),
      leaf_(tree_.leaf_for(range.start).view()),
      gap_(leaf_.lower_bound(range.is_descending() ? range.start + 1 : range.start)) {}

bool Scan::enter_next_leaf() {
    if (range_.is_descending()) {
        if (leaf_.first == tree_.first()) return false;
        leaf_ = tree_.leaf_for(leaf_.first - 1).view();
        gap_ = leaf_.count;
        return true;
    }
    const Leaf* const next = tree_.leaf_after(leaf_.first);
    if (next == nullptr) return false;
    leaf_ = next->view();
    gap_ = 0;
    return true;
}

void Writer::set(Index index, const Element& element) {
    const bool is_append = index >= length_;
    if (!is_append) flush();
    packer_.add(index, element);
    if (!is_append || packer_.is_full()) flush();
    if (is_append) length_ = index + 1;
}

}  // namespace keel::array
