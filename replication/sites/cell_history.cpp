// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/cell_history.h"

#include <absl/container/btree_set.h>

#include <utility>

#include "datatypes/encodings/table.h"

namespace keel::sites {

struct CellHistory::Index {
    Table<Node> by_name;  // owns the nodes
    absl::btree_set<std::pair<Stamp, Node*>> by_first;
};

CellHistory::CellHistory() = default;

CellHistory::~CellHistory() {
    if (index_) index_->by_name.drain([](Node* node) { delete node; });
}

std::size_t CellHistory::size() const { return index_ ? index_->by_name.size() : list_.size(); }

std::size_t CellHistory::memory_of(const Node& node) const {
    constexpr std::size_t kIndexBytes = 48;  // in the table and in the tree
    return sizeof(Node) + (index_ ? kIndexBytes : 0) + node.name.size() + node.cell.increments.memory_bytes();
}

void CellHistory::update(Bytes name, absl::FunctionRef<void(Cell&)> modify) {
    constexpr std::size_t kMaxListed = 8;
    auto* node = std::ranges::find(list_, name, &Node::name);
    if (node == list_.end() && list_.size() == kMaxListed) build_index();
    if (index_) return update_indexed(name, modify);
    if (node == list_.end())
        node = &list_.emplace_back(Node{std::string{name}});
    else
        memory_bytes_ -= memory_of(*node);
    modify(node->cell);
    KEEL_CHECK(node->cell.first().is_set());
    memory_bytes_ += memory_of(*node);
}

void CellHistory::build_index() {
    auto listed = std::exchange(list_, {});
    list_.shrink_to_fit();
    index_ = std::make_unique<Index>();
    memory_bytes_ = sizeof(CellHistory) + sizeof(Index);
    for (Node& node : listed) update_indexed(node.name, [&node](Cell& cell) { cell = std::move(node.cell); });
}

void CellHistory::update_indexed(Bytes name, absl::FunctionRef<void(Cell&)> modify) {
    const std::uint64_t hash = hash_bytes(name);
    Node* node = index_->by_name.find(name, hash);
    if (node == nullptr) {
        node = new Node{std::string{name}};
        index_->by_name.insert(node, hash);
    } else {
        memory_bytes_ -= memory_of(*node);
    }
    const Stamp before = node->cell.first();
    modify(node->cell);
    memory_bytes_ += memory_of(*node);
    const Stamp after = node->cell.first();
    KEEL_CHECK(after.is_set());
    if (after == before) return;
    if (before.is_set()) index_->by_first.erase(std::pair{before, node});
    index_->by_first.insert(index_->by_first.end(), std::pair{after, node});
}

CellHistory::Node* CellHistory::oldest() {
    if (size() == 0) return nullptr;
    if (index_) return index_->by_first.begin()->second;
    return std::ranges::min_element(list_, {}, [](const Node& node) { return node.cell.first(); });
}

std::size_t CellHistory::drop_through(const Stamp& stamp, std::size_t max_cells, Visitor visit) {
    std::size_t count = 0;
    for (; count < max_cells; ++count) {
        Node* const node = oldest();
        if (node == nullptr || node->cell.first() > stamp) break;
        if (index_) index_->by_first.erase(index_->by_first.begin());
        memory_bytes_ -= memory_of(*node);
        node->cell.put = {};
        node->cell.increments.drop_through(stamp);
        visit(node->name, node->cell);
        if (!node->cell.increments.empty()) {
            if (index_) index_->by_first.emplace(node->cell.first(), node);
            memory_bytes_ += memory_of(*node);
        } else if (index_) {
            index_->by_name.erase_item(node, hash_bytes(node->name));
            delete node;
        } else {
            list_.erase(node);
        }
    }
    return count;
}

const CellHistory::Cell* CellHistory::find(Bytes name) const {
    if (index_) {
        const Node* const node = index_->by_name.find(name, hash_bytes(name));
        return node == nullptr ? nullptr : &node->cell;
    }
    const Node* const node = std::ranges::find(list_, name, &Node::name);
    return node == list_.end() ? nullptr : &node->cell;
}

void CellHistory::each(Visitor visit) const {
    for (const Node& node : list_) visit(node.name, node.cell);
    if (!index_) return;
    for (const auto& [first, node] : index_->by_first) visit(node->name, node->cell);
}

}  // namespace keel::sites
