// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTER SETSLOT on a primary: its replicas get the order first. If the primary fails right after its answer, the replica that
// takes over knows who owns the slot.
//
//     begin() ─ replicas that understand it? ─ no ──────────────────────> carried out, OK
//                  `─ yes: it is part of the replication stream ─ all have it ─> carried out, OK
//                                                                  `─ too late ─> an error, nothing is done here
#pragma once

#include <cstdint>

#include "cluster/this_node.h"

namespace keel {

struct Context;
struct ClusterDependencies;
class Session;

class SlotOrders {
  public:
    using Order = cluster::ThisNode::SlotOrder;
    SlotOrders(const ClusterDependencies& deps, cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    // Answers, now or later.
    void begin(Context& cx, const Order& order, std::int64_t timeout_ms);
    // Once a turn.
    void settle();

  private:
    void check(Session& session, const Order& order, std::uint64_t offset);
    void tell(const Order& order);
    void look_for_new_replicas();
    [[nodiscard]] bool changes_nothing(const Order& order) const;
    [[nodiscard]] bool is_told() const;
    [[nodiscard]] bool all_have(std::uint64_t offset) const;

    const ClusterDependencies& deps_;
    cluster::ThisNode& rules_;
    std::size_t online_ = 0;  // replicas, when they were last looked at
};

}  // namespace keel
