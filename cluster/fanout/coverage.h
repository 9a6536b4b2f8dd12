// SPDX-License-Identifier: BSD-3-Clause
//
// Which of the slots in an assignment a node answers for: those in which it would serve a GET.
//
//     the slot is                      first request              request that continues a migration
//     its own                          all keys                   all but the excluded keys
//     its own, and migrating           the keys that it has       no
//     imported from that source        no                         all but the excluded keys
//     fenced, paused or hidden         no                         no
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/fanout/messages.h"
#include "cluster/this_node.h"

namespace keel::cluster {

// When keys of each slot last left this node. A key that moves from the target of a migration to another node, after the
// source has answered and before the target does, is in neither reply.
class Departures {
  public:
    // MIGRATE has removed a key.
    void note(unsigned slot, std::int64_t now_us);
    // After the node's slots or role may have changed. A new primary knows nothing of earlier departures.
    void observe(const Nodes& nodes, std::int64_t now_us);
    [[nodiscard]] std::int64_t last_us(const SlotSet& slots) const;

  private:
    std::vector<std::int64_t> by_slot_;  // empty until the first
    SlotSet owned_;
    bool is_primary_ = false;
    std::int64_t primary_since_us_ = 0;
};

[[nodiscard]] SlotSet all_slots();
[[nodiscard]] SlotSet assigned_slots(const Nodes& nodes);

// `unavailable`: the slots that atomic migrations have paused or hidden. The caller adds the keys to Coverage::migrations.
[[nodiscard]] Coverage cover(const Assignment& assignment, ThisNode& node, const keel::Cluster& settings,
                             const SlotSet& unavailable, Departures& departures, std::int64_t now_us);

}  // namespace keel::cluster
