// SPDX-License-Identifier: BSD-3-Clause
//
// Measures the load of each node (INFO) and of each slot (CLUSTER SLOT-STATS on the primaries).
//
// The size of a slot is its `memory-bytes` if all primaries report that. Otherwise it is the slot's key count times the
// mean key size on its node. Requests that replicas serve are not part of a slot's load.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/cluster_tool/cluster.h"
#include "tools/cluster_tool/metric.h"

namespace keel::cluster_tool {

struct NodeLoad {
    double keys = 0;
    double used_memory = 0;
    double cpu_percent = 0;  // of one core, by the thread that executes commands
    double requests_per_s = 0;
};

struct SlotLoad {
    double keys = 0;
    double bytes = 0;
    double cpu_us_per_s = 0;
    double network_bytes_per_s = 0;

    [[nodiscard]] double of(Metric metric) const;
};

struct Load {
    std::map<std::string, NodeLoad> nodes;  // by ID
    std::vector<SlotLoad> slots = std::vector<SlotLoad>(client::kSlots);
    // Whether all primaries collect these for each slot.
    bool has_bytes = true;
    bool has_cpu = true;
    bool has_network = true;
    // The nodes that could not be measured, and primaries without CLUSTER SLOT-STATS.
    std::vector<std::string> errors;

    [[nodiscard]] double sum(Metric metric, const client::Slots& selection = ~client::Slots{}) const;
};

// Why sizes can be wrong without has_bytes.
inline constexpr Bytes kRoughSizesNote =
    "slot sizes are estimated from key counts, which misses big keys. On keel, set 'cluster-slot-stats-enabled yes'";

// Reads all reachable members. With 0 seconds it reads them once, and all rates are 0.
[[nodiscard]] Result<Load> measure_load(const Cluster& cluster, double seconds);

// "1.50M", "12.5 ms/s"
[[nodiscard]] std::string load_text(Metric metric, double value);

}  // namespace keel::cluster_tool
