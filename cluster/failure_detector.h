// SPDX-License-Identifier: BSD-3-Clause
//
// Sets and clears the PFAIL and FAIL flags of other nodes. T is `cluster-node-timeout`.
//
//     up ─ no PONG for T ─> PFAIL ─ a majority of primaries reports PFAIL or FAIL ─> FAIL, which is broadcast
//     up, PFAIL ─ a FAIL message ─> FAIL
//     PFAIL ─ PONG ─> up
//     FAIL ─ PONG ─> up, but not within 2 T if the node has slots and a replica that could replace it
//
// Invariants:
//   1. A node has at most one of the two flags. This node has neither.
//   2. After this process has stalled for more than T/2, the timeouts of all other nodes start again.
//   3. A failure report counts for 2 T.
//
// Not here: when PINGs are sent (heartbeats.h).
#pragma once

#include <cstdint>

#include "cluster/node_context.h"

namespace keel::cluster {

class FailureDetector {
  public:
    explicit FailureDetector(const NodeContext& context) : cx_(context) {}

    // Marks nodes whose PONG is overdue as PFAIL.
    void tick(std::int64_t now);
    // The event loop did not run for `stall_us`.
    void compensate_stall(std::int64_t stall_us, std::int64_t now);

    void handle_pong(Node& node, std::int64_t now);
    // `flags`: what `sender` gossips about `node`.
    void handle_gossip(Node& sender, Node& node, std::uint16_t flags, std::int64_t now);
    void handle_fail(const Node& sender, const Message& message, std::int64_t now);
    void broadcast_fail(const Node& node);

    [[nodiscard]] std::size_t count_failure_reports(const Node& node, std::int64_t now) const;

  private:
    void mark_fail_if_agreed(Node& node, std::int64_t now);
    void set_fail_flag(Node& node, std::int64_t now);
    void clear_fail_flag_if_due(Node& node, std::int64_t now);
    [[nodiscard]] Message fail_message(const Node& node) const;

    const NodeContext& cx_;
};

}  // namespace keel::cluster
