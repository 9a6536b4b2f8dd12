// SPDX-License-Identifier: BSD-3-Clause
//
// A plan as a text file, which `plan --save` writes and `apply --plan` reads.
//
//     keel-cluster-plan 1
//     owner NODE-ID 0-8191                the slot map that the plan was made for
//     move SOURCE-ID TARGET-ID 0-99,512
//
// A plan is stale if a slot is neither with its recorded owner nor with the target of its move. A plan that was applied
// in part is therefore not stale, and applying it again continues it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/cluster_tool/planner.h"

namespace keel::cluster_tool {

// The slots of each primary, by node ID.
using SlotMap = std::map<std::string, client::Slots>;

struct SavedPlan {
    SlotMap owners;
    std::vector<Move> moves;
};

[[nodiscard]] std::string plan_file_text(const SavedPlan& plan);
[[nodiscard]] Result<SavedPlan> parse_plan_file(Bytes text);
// What remains to be moved, or an error if the plan is stale.
[[nodiscard]] Result<std::vector<Move>> remaining_moves(const SavedPlan& plan, const SlotMap& current);

}  // namespace keel::cluster_tool
