// SPDX-License-Identifier: BSD-3-Clause
//
// The node table and the owner of each slot.
//
// Invariants:
//   1. owner(s) is n exactly if n.slots has s; n.slot_count is their number.
//   2. r.primary is p exactly if p.replicas has r.
//   3. pfail() has n exactly if n.is_pfail.
//   4. Nothing refers to a node that was removed.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/node.h"
#include "protocol/base/bytes.h"

namespace keel::cluster {

// Node ids are random, so their last characters suffice.
struct IdHash {
    std::size_t operator()(Bytes id) const {
        std::size_t hash = 0;
        if (id.size() >= sizeof(hash)) std::memcpy(&hash, id.data() + id.size() - sizeof(hash), sizeof(hash));
        return hash;
    }
};

class Nodes {
  public:
    using All = std::map<std::string, std::unique_ptr<Node>, std::less<>>;
    // Migrating or importing slots (CLUSTER SETSLOT), and the node at the other end.
    using Moves = std::map<unsigned, Node*>;

    // `id`: this node's.
    explicit Nodes(const std::string& id);

    [[nodiscard]] Node& self() { return *self_; }
    [[nodiscard]] const Node& self() const { return *self_; }
    // The primary of this node's shard: itself, unless it is a replica.
    [[nodiscard]] Node& leader() { return self_->primary != nullptr ? *self_->primary : *self_; }
    [[nodiscard]] const Node& leader() const { return self_->primary != nullptr ? *self_->primary : *self_; }
    [[nodiscard]] const All& all() const { return all_; }
    // All but this node. Adding or removing a node invalidates the iterators.
    [[nodiscard]] const std::vector<Node*>& others() const { return others_; }
    [[nodiscard]] std::size_t size() const { return all_.size(); }

    // Equal on two nodes if they know the same nodes.
    [[nodiscard]] std::uint64_t id_digest() const { return id_digest_; }
    [[nodiscard]] const std::vector<Node*>& pfail() const { return pfail_; }
    void set_pfail(Node& node, bool is_pfail);

    [[nodiscard]] Node* find(Bytes id) const;
    // Returns the existing node if there is one.
    Node& add(const std::string& id);
    // Not this node itself.
    void remove(Node& node);
    // No node has that id.
    void rename(Node& node, const std::string& id);

    [[nodiscard]] Node* owner(unsigned slot) const { return owners_[slot]; }
    // Null: unassigned.
    void assign(unsigned slot, Node* node);
    void assign(const SlotSet& slots, Node* node);
    void release_all(Node& node) { assign(node.slots, nullptr); }

    void make_primary(Node& node);
    void make_replica(Node& node, Node* primary);

    [[nodiscard]] const Moves& leaving() const { return leaving_; }
    [[nodiscard]] const Moves& arriving() const { return arriving_; }
    [[nodiscard]] Node* leaves_to(unsigned slot) const { return at(leaving_, slot); }
    [[nodiscard]] Node* arrives_from(unsigned slot) const { return at(arriving_, slot); }
    void set_leaving(unsigned slot, Node* to) { set(leaving_, slot, to); }
    void set_arriving(unsigned slot, Node* from) { set(arriving_, slot, from); }
    void end_moves() { leaving_.clear(), arriving_.clear(); }

    // Primaries with slots.
    [[nodiscard]] std::size_t voting_primaries() const;
    [[nodiscard]] std::size_t quorum() const { return voting_primaries() / 2 + 1; }
    [[nodiscard]] std::uint64_t max_config_epoch() const;

  private:
    [[nodiscard]] static Node* at(const Moves& moves, unsigned slot) {
        if (moves.empty()) [[likely]]
            return nullptr;
        const auto found = moves.find(slot);
        return found == moves.end() ? nullptr : found->second;
    }
    static void set(Moves& moves, unsigned slot, Node* node) {
        if (node == nullptr)
            moves.erase(slot);
        else
            moves[slot] = node;
    }

    void add_to_index(Node& node);
    void remove_from_index(Node& node);

    All all_;
    std::unordered_map<Bytes, Node*, IdHash> by_id_;
    std::vector<Node*> others_;  // ordered by id
    std::vector<Node*> pfail_;
    std::uint64_t id_digest_ = 0;
    Node* self_;
    std::array<Node*, kSlotCount> owners_{};
    Moves leaving_;
    Moves arriving_;
};

[[nodiscard]] inline bool in_one_shard(const Node& a, const Node& b) { return &a == &b || a.shard == b.shard; }

}  // namespace keel::cluster
