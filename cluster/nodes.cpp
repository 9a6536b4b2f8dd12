// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/nodes.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace keel::cluster {

namespace {

bool has_lower_id(const Node* a, const Node* b) { return a->id < b->id; }

// The same in all processes and releases.
std::uint64_t hash_of_id(const Node& node) { return XXH64(node.id.data(), node.id.size(), 0); }

}  // namespace

Nodes::Nodes(const std::string& id) : self_(&add(id)) {
    self_->is_self = true;
    others_.clear();
}

void Nodes::add_to_index(Node& node) {
    id_digest_ ^= hash_of_id(node);
    by_id_.emplace(node.id, &node);
    if (!node.is_self) others_.insert(std::upper_bound(others_.begin(), others_.end(), &node, has_lower_id), &node);
}

void Nodes::remove_from_index(Node& node) {
    id_digest_ ^= hash_of_id(node);
    by_id_.erase(node.id);
    std::erase(others_, &node);
}

void Nodes::set_pfail(Node& node, bool is_pfail) {
    if (std::exchange(node.is_pfail, is_pfail) == is_pfail) return;
    if (is_pfail)
        pfail_.push_back(&node);
    else
        std::erase(pfail_, &node);
}

Node* Nodes::find(Bytes id) const {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
}

Node& Nodes::add(const std::string& id) {
    auto& place = all_[id];
    if (!place) {
        place = std::make_unique<Node>();
        place->id = id;
        add_to_index(*place);
    }
    return *place;
}

void Nodes::remove(Node& node) {
    KEEL_CHECK(&node != self_);
    release_all(node);
    make_primary(node);
    for (Node* replica : std::vector<Node*>{node.replicas}) make_replica(*replica, nullptr);
    std::erase_if(leaving_, [&](const auto& move) { return move.second == &node; });
    std::erase_if(arriving_, [&](const auto& move) { return move.second == &node; });
    for (const auto& [id, other] : all_) other->failure_reports.erase(node.id);
    set_pfail(node, false);
    remove_from_index(node);
    all_.erase(all_.find(node.id));
}

void Nodes::rename(Node& node, const std::string& id) {
    remove_from_index(node);
    auto taken = all_.extract(node.id);
    taken.key() = node.id = id;
    const auto placed = all_.insert(std::move(taken));
    KEEL_CHECK(placed.inserted);
    add_to_index(node);
}

void Nodes::assign(unsigned slot, Node* node) {
    Node*& owner = owners_[slot];
    if (owner == node) return;
    if (owner != nullptr) {
        owner->slots.clear(slot);
        --owner->slot_count;
    }
    owner = node;
    if (node == nullptr) return;
    node->slots.set(slot);
    ++node->slot_count;
}

void Nodes::assign(const SlotSet& slots, Node* node) {
    const SlotSet moved = node != nullptr ? slots.without(node->slots) : slots;
    const Node* previous = nullptr;
    moved.each([&](unsigned slot) {
        Node* const owner = std::exchange(owners_[slot], node);
        if (owner == std::exchange(previous, owner) || owner == nullptr || !owner->slots.test(slot)) return;
        owner->slots = owner->slots.without(moved);
        owner->slot_count = owner->slots.count();
    });
    if (node == nullptr) return;
    node->slots = node->slots.with(moved);
    node->slot_count = node->slots.count();
}

void Nodes::make_primary(Node& node) {
    if (node.primary != nullptr && !node.is_self) node.had_replicas = true;  // it replaces a primary that had one
    make_replica(node, nullptr);
    node.is_replica = false;
}

void Nodes::make_replica(Node& node, Node* primary) {
    KEEL_CHECK(primary != &node);
    if (node.primary != nullptr) std::erase(node.primary->replicas, &node);
    node.is_replica = true;
    node.imported_slots = {};
    node.primary = primary;
    if (primary == nullptr) return;
    std::vector<Node*>& replicas = primary->replicas;  // all nodes show them in one order
    replicas.insert(std::upper_bound(replicas.begin(), replicas.end(), &node, has_lower_id), &node);
    primary->had_replicas = true;
}

std::size_t Nodes::voting_primaries() const {
    return static_cast<std::size_t>(
        std::count_if(all_.begin(), all_.end(), [](const auto& one) { return one.second->is_voting_primary(); }));
}

std::uint64_t Nodes::max_config_epoch() const {
    std::uint64_t greatest = 0;
    for (const auto& [id, node] : all_) greatest = std::max(greatest, node->epoch);
    return greatest;
}

}  // namespace keel::cluster
