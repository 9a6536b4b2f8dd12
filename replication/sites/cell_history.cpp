// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/cell_history.h"

namespace keel::sites {

std::size_t CellHistory::Node::memory_bytes() const {
    constexpr std::size_t kIndexBytes = 48;  // in the table and in the tree
    return sizeof(Node) + kIndexBytes + name.size() + cell.increments.memory_bytes();
}

CellHistory::~CellHistory() {
    by_name_.drain([](Node* node) { delete node; });
}

void CellHistory::update(Bytes name, absl::FunctionRef<void(Cell&)> modify) {
    const std::uint64_t hash = hash_bytes(name);
    Node* node = by_name_.find(name, hash);
    if (node == nullptr) {
        node = new Node{std::string{name}};
        by_name_.insert(node, hash);
    } else {
        memory_bytes_ -= node->memory_bytes();
    }
    const Stamp before = node->cell.first();
    modify(node->cell);
    memory_bytes_ += node->memory_bytes();
    const Stamp after = node->cell.first();
    KEEL_CHECK(after.is_set());
    if (after == before) return;
    if (before.is_set()) by_first_.erase(std::pair{before, node});
    by_first_.insert(by_first_.end(), std::pair{after, node});
}

std::size_t CellHistory::drop_through(const Stamp& stamp, std::size_t max_cells, Visitor visit) {
    std::size_t count = 0;
    for (; count < max_cells && !by_first_.empty() && by_first_.begin()->first <= stamp; ++count) {
        Node* const node = by_first_.begin()->second;
        by_first_.erase(by_first_.begin());
        memory_bytes_ -= node->memory_bytes();
        node->cell.put = {};
        node->cell.increments.drop_through(stamp);
        visit(node->name, node->cell);
        if (node->cell.increments.empty()) {
            by_name_.erase_item(node, hash_bytes(node->name));
            delete node;
        } else {
            by_first_.emplace(node->cell.first(), node);
            memory_bytes_ += node->memory_bytes();
        }
    }
    return count;
}

const CellHistory::Cell* CellHistory::find(Bytes name) const {
    const Node* const node = by_name_.find(name, hash_bytes(name));
    return node == nullptr ? nullptr : &node->cell;
}

void CellHistory::each(Visitor visit) const {
    for (const auto& [first, node] : by_first_) visit(node->name, node->cell);
}

}  // namespace keel::sites
