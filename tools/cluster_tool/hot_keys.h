// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the keys that cause a node's or a slot's load. All of it is optional: a node that lacks HOTKEYS, refuses it, or
// is already tracking for another client yields no keys, and that client's session is left alone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/cluster_tool/metric.h"
#include "tools/cluster_tool/peer.h"

namespace keel::cluster_tool {

struct HotKey {
    std::string name;
    double fraction = 0;  // of the load of its node, or of the selected slot
    double per_s = 0;     // microseconds of CPU time, or bytes of traffic
};

// Starts HOTKEYS for a rate. The session ends on its own soon after `seconds`, in case the tool is killed.
[[nodiscard]] Status start_tracking(Peer& peer, Metric metric, double seconds, std::optional<unsigned> slot = {});
// Stops a session that start_tracking began, and returns its keys, hottest first.
[[nodiscard]] std::vector<HotKey> finish_tracking(Peer& peer, Metric metric);

// The key that causes at least half of a slot's load, if there is one and the node can name it.
[[nodiscard]] std::optional<HotKey> dominant_key(Peer& peer, unsigned slot, Metric metric, double seconds);

}  // namespace keel::cluster_tool
