// SPDX-License-Identifier: BSD-3-Clause
//
// A plan for a running cluster: measures the load, chooses the metric, calls the planner, and describes the result.
//
// Without --by, the metric is cpu if all primaries collect it and one of them is busy, and otherwise memory. A cluster
// that is nearly empty is balanced by slots, because its few keys say nothing about the keys to come.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "tools/cluster_tool/cluster.h"
#include "tools/cluster_tool/load.h"
#include "tools/cluster_tool/options.h"
#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

// Restricts the moves of `add` and `remove`. These use memory unless --by names another metric.
struct Scope {
    std::string only_target;        // need not be a member yet
    std::set<std::string> drained;  // if not empty, only these nodes give up slots, and all of them

    [[nodiscard]] bool is_restricted() const { return !only_target.empty() || !drained.empty(); }
};

struct Proposal {
    Metric metric = Metric::memory;
    Load load;
    PlanInput input;
    Plan plan;
};

// Measures all slots, or fails.
[[nodiscard]] Result<Load> measure_slots(const Cluster& cluster, double seconds);

// Waits until the cluster has settled, and changes nothing.
[[nodiscard]] Result<Proposal> propose(Cluster& cluster, const Options& options, const Scope& scope = {});

// Whether a primary served enough requests during the sample for its CPU time or traffic to be more than noise.
[[nodiscard]] bool is_busy(const Proposal& proposal, double sample_s);

// Each node's load before and after the moves.
void report_nodes(const Cluster& cluster, const Proposal& proposal, Report& report);

// Moves with their cost. They can come from several plans.
class MoveList {
  public:
    void add(const Cluster& cluster, const std::vector<Move>& moves, const Load& load);
    [[nodiscard]] bool empty() const { return objects_.empty(); }
    // `verb` begins the summary: "Moved".
    void write(Bytes verb, Report& report) const;

  private:
    std::vector<Row> rows_{{"SOURCE", "TARGET", "SLOTS", "KEYS", "DATA", "RANGES"}};
    std::vector<Json> objects_;
    std::size_t slots_ = 0;
    double keys_ = 0;
    double bytes_ = 0;
};

// Whether the cluster is balanced after the moves. If not, names the slots and keys that prevent it, and sets the
// status.
void report_verdict(const Cluster& cluster, const Proposal& proposal, const Options& options, Report& report);

}  // namespace keel::cluster_tool
