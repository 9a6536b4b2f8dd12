// SPDX-License-Identifier: BSD-3-Clause
//
// The changes that an atomic slot migration makes to the node table. `peer` is the id of a node, and stands for its shard.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "cluster/key_retention.h"
#include "cluster/node_context.h"
#include "cluster/slot_migration.h"

namespace keel::cluster {

class SlotHandover {
  public:
    SlotHandover(const NodeContext& context, SlotSet& unclaimed, KeyRetention& retention, SlotMigration& manual)
        : cx_(context), unclaimed_(unclaimed), retention_(retention), manual_(manual) {}

    [[nodiscard]] const NodeContext& context() const { return cx_; }
    // The newest primary of the peer's shard; null if there is none.
    [[nodiscard]] Node* primary_of(const std::string& peer) const;
    // Those of `slots` that the peer's shard owns.
    [[nodiscard]] SlotSet owned_by(const std::string& peer, const SlotSet& slots) const;
    // Those that it owns, that have no owner, or that a former primary of this shard still has.
    [[nodiscard]] SlotSet available_from(const std::string& peer, const SlotSet& slots) const;
    // Whether another shard still claims any of them.
    [[nodiscard]] bool is_claimed(const SlotSet& slots) const;
    [[nodiscard]] bool is_replaced() const { return retention_.has_successor(); }
    // Another primary of its shard has slots and a greater config epoch.
    [[nodiscard]] bool is_replaced(const Node& primary) const {
        const Node* const newest = primary_of(primary.id);
        return newest != nullptr && newest != &primary && newest->slot_count > 0;
    }

    // At least once per tick during a migration. `is_up`: the cluster state is ok here.
    void watch(bool is_up, std::int64_t now);
    void stop_watching() { watched_us_ = 0; }
    // This node has recently stalled or been in a minority. Other nodes may have given it up, and it may not know that yet.
    [[nodiscard]] bool was_absent() const { return was_absent_; }

    // This shard becomes the owner of the slots, whichever node has them in the table. A primary announces that with a new epoch.
    void take(const std::string& peer, const SlotSet& slots, std::int64_t now);
    // Those of the slots that this shard owns now belong to the peer.
    void give(const std::string& peer, const SlotSet& slots);
    // Takes an epoch that beats a claim which the peer may have made unnoticed.
    void reclaim();

    // Slots of this shard whose requests must not run.
    [[nodiscard]] const SlotSet& fenced() const { return fenced_; }
    // True if that is a change. The caller then updates the served slots.
    bool set_fenced(const SlotSet& slots) { return std::exchange(fenced_, slots) != slots; }

  private:
    [[nodiscard]] bool reaches_majority(std::int64_t now) const;
    [[nodiscard]] SlotSet held_by_predecessors() const;

    const NodeContext& cx_;
    SlotSet& unclaimed_;
    KeyRetention& retention_;
    SlotMigration& manual_;
    SlotSet fenced_;
    std::int64_t watched_us_ = 0;  // 0: not watching
    std::int64_t stalled_us_ = 0;
    std::int64_t minority_us_ = 0;
    bool was_absent_ = false;
};

}  // namespace keel::cluster
