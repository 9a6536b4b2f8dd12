// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the primary of a shard's voters the same node as the shard's primary in the cluster.
//
// A cluster replica starts an election among the voters only after it has won the cluster's. The cluster's primary can still
// end up as a replica of another voter: one that won both and crashed before it recorded that, or one of an older release,
// which does not wait for the cluster. It also starts no election after a restart if it has `replica-priority 0`. No node
// of the shard accepts writes then, so the cluster's primary starts an election.
#pragma once

#include <cstdint>

#include "cluster/node_context.h"

namespace keel::cluster {

class VoterLeadership {
  public:
    explicit VoterLeadership(const NodeContext& context) : cx_(context) {}

    // `is_up`: the cluster state is ok here.
    void tick(bool is_up, std::int64_t now);

  private:
    [[nodiscard]] bool has_rival() const;

    const NodeContext& cx_;
    std::int64_t deposed_us_ = 0;  // since when this node is a primary in the cluster only
};

}  // namespace keel::cluster
