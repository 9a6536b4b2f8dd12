// SPDX-License-Identifier: BSD-3-Clause
//
// Executes moves with CLUSTER MIGRATESLOTS, one batch at a time, and shows the progress.
//
//     check all moves -> for each batch: pause -> start -> poll, and probe latency -> wait for agreement
//
// Invariants:
//   1. No slot moves unless all moves have passed the checks of preflight.h.
//   2. The servers complete or roll back each batch on their own. The tool keeps no state, and may be killed at any
//      time.
//   3. A batch starts only after all nodes agree on the previous one, so that their config epochs stay ordered.
//   4. An interruption cancels the running batch. A failed batch ends the run; it is not retried.
#pragma once

#include <vector>

#include "tools/cluster_tool/cluster.h"
#include "tools/cluster_tool/load.h"
#include "tools/cluster_tool/options.h"

namespace keel::cluster_tool {

// `load` gives the sizes of the slots.
[[nodiscard]] Status migrate(Cluster& cluster, const std::vector<Move>& moves, const Load& load,
                             const Options& options);

}  // namespace keel::cluster_tool
