// SPDX-License-Identifier: BSD-3-Clause
//
// Deletes the objects that retention_plan.h selects: periodically for `run`, and once for `prune`.
//
// Invariant: it needs no free space, neither in the archive nor in the spool directory.
#pragma once

#include "tools/backup/run/retention_policy.h"
#include "tools/backup/run/timelines.h"

namespace keel::backup {

[[nodiscard]] Status apply_retention(const Archive& archive, Timelines& timelines, const RetentionPolicy& policy);

}  // namespace keel::backup
