// SPDX-License-Identifier: BSD-3-Clause
//
// Deletes the objects that retention_plan.h selects: periodically for `run`, and once for `prune`.
//
// Invariants:
//   1. It needs no free space, neither in the archive nor in the spool directory.
//   2. Several processes may apply it at once. One that another has overtaken starts again.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/run/timelines.h"

namespace keel::backup {

[[nodiscard]] Status apply_retention(const Archive& archive, Timelines& timelines, const Options& options);

}  // namespace keel::backup
