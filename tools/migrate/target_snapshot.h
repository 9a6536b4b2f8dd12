// SPDX-License-Identifier: BSD-3-Clause
//
// Snapshots of a target that has save points, but no AOF. Until it has saved, it would restart from a snapshot that
// precedes the switch, or from none. If it cannot save, it refuses writes.
#pragma once

#include <functional>

#include "tools/migrate/deployment.h"

namespace keel::migrate {

[[nodiscard]] Result<bool> relies_on_snapshots(Node& node);
// Before the switch. Fails if a snapshot fails, but not if the target refuses BGSAVE. An error of `keep_waiting` ends the wait.
[[nodiscard]] Status check_target_can_save(Deployment& target, const std::function<Status()>& keep_waiting);
// Returns false if the snapshot is still being written. The operator's next step may wait for the tool, so it does not.
[[nodiscard]] Result<bool> save_switched_data(Deployment& target);

}  // namespace keel::migrate
