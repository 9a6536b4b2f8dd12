// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTER FANOUT. A command with CommandSpec::fan_out coordinates itself. For any other, its tips decide:
//
//     request_policy    all_shards: every primary; all_nodes: every node
//     response_policy   all_succeeded, one_succeeded: one of the replies
//                       agg_sum, agg_logical_and: of integers, or at each position of arrays
//                       special: a map from each node's address to its reply
//                       none: the elements of all arrays
#pragma once

#include "datatypes/command/context.h"
#include "server/fanout/dependencies.h"

namespace keel {

// For the rest of the arguments.
Status run_with_response_policy(const FanoutDependencies& deps, Context& cx);

}  // namespace keel
