// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/voter_leadership.h"

#include <algorithm>

#include "protocol/base/log.h"

namespace keel::cluster {

// The delay lets a primary that was replaced learn of that before it deposes its successor.
void VoterLeadership::tick(bool is_up, std::int64_t now) {
    if (!is_up || cx_.nodes.self().is_replica || cx_.host.is_primary() || has_rival()) {
        deposed_us_ = 0;
        return;
    }
    if (deposed_us_ == 0) deposed_us_ = now;
    if (now - deposed_us_ < cx_.node_timeout_us()) return;
    deposed_us_ = now;
    log_warning(
        "This node is the primary of its shard, but not of the shard's voters: starting an election among them");
    cx_.host.promote();
}

// Another running node of the shard is its primary too, or has won the election. Of two primaries with slots, the one
// with the greater config epoch goes ahead, or each would wait for the other.
bool VoterLeadership::has_rival() const {
    return std::any_of(cx_.nodes.all().begin(), cx_.nodes.all().end(), [this](const auto& entry) {
        const Node& node = *entry.second;
        const Node& self = cx_.nodes.self();
        const bool is_replaced = self.slot_count > 0 && node.epoch < self.epoch;
        return !node.is_self && node.is_up() && in_one_shard(node, self) &&
               (node.is_replica ? node.elected_us != 0 : !is_replaced);
    });
}

}  // namespace keel::cluster
