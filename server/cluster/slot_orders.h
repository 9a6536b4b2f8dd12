// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTER SETSLOT on a primary. Its replicas get the command first, so that the one that takes over after a failure knows
// who owns the slot.
//
//     begin() ─> [the source reports no keys outside database 0] ─> [all online replicas have it] ─> apply, save, OK
//                   `─ it has some: an error                           `─ timeout: an error; nothing is applied here
//
// The first wait applies only to the last step of an import (cluster/slot_migration.h), the second only if all online replicas
// accept SETSLOT. Inside MULTI or a script the command cannot wait: it is applied at once, and replicated afterwards.
//
// With voters, the last step of an import also needs their majority. Otherwise a partitioned primary could gain a slot that
// its successor does not know of, and for which it can never again accept a write.
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/this_node.h"

namespace keel {

struct Context;
struct ClusterDependencies;
class Session;

class SlotOrders {
  public:
    SlotOrders(const ClusterDependencies& deps, cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    // Replies now or later. `timeout_ms` limits the wait for replicas; 0: no limit.
    void begin(Context& cx, const cluster::SetSlot& command, std::int64_t timeout_ms);
    // Once per event-loop iteration.
    void settle();

  private:
    void wait_for_source(Session& session, const cluster::SetSlot& command, std::int64_t query,
                         std::int64_t timeout_ms);
    void wait_for_replicas(Session& session, const cluster::SetSlot& command, std::int64_t timeout_ms);
    // For a suspended client. If the command is no longer valid, replies with the error.
    [[nodiscard]] bool is_still_valid(const Session& session, const cluster::SetSlot& command);
    void finish(Session& session, const cluster::SetSlot& command);
    void replicate(const cluster::SetSlot& command);
    void update_new_replicas();
    [[nodiscard]] bool changes_nothing(const cluster::SetSlot& command) const;
    [[nodiscard]] bool can_replicate() const;
    [[nodiscard]] bool needs_majority(const cluster::SetSlot& command) const;
    [[nodiscard]] bool must_wait_for_replicas(const cluster::SetSlot& command) const;
    [[nodiscard]] bool majority_has(std::uint64_t offset) const;
    [[nodiscard]] bool all_have(std::uint64_t offset) const;

    const ClusterDependencies& deps_;
    cluster::ThisNode& rules_;
    std::vector<cluster::SetSlot> unreplicated_;  // applied inside MULTI or a script
    std::size_t online_ = 0;                      // replicas, at the last settle()
};

}  // namespace keel
