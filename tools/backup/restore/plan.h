// SPDX-License-Identifier: BSD-3-Clause
//
// Resolves the user's target into a base and a range of logs for each shard, or explains why there are none.
//
// Invariant: it never substitutes another state. The newest state and the last flush are refused if an unusable object,
// a gap or a second writer could hide a later one.
#pragma once

#include "tools/backup/archive/coverage.h"
#include "tools/backup/archive/target.h"

namespace keel::backup {

struct ShardPlan {
    Base base;
    std::int64_t last_log = 0;  // the end of the span; the state may be reached earlier
    UnixMs time = 0;
    std::optional<std::int64_t> offset{};  // replaces `time`
    SlotMap slots{};
    std::optional<Flush> flush{};  // which follows at `offset`
    // Search definitions from this time on are left out, because the flush of another shard has dropped the indexes.
    UnixMs definitions_end = INT64_MAX;
};

struct Plan {
    std::string description;
    std::vector<ShardPlan> shards;
    bool is_cluster = false;  // the shards own all assigned slots
    std::vector<std::string> notes{};
};

// `only_flushed`: for Target::before_flush in a cluster, leaves out the shards that were not flushed.
[[nodiscard]] Result<Plan> plan_restore(Catalog& catalog, const Target& target, bool only_flushed);

}  // namespace keel::backup
