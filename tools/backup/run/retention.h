// SPDX-License-Identifier: BSD-3-Clause
//
// Deletes the objects that no restore within the retention period needs.
//
// Invariants:
//   1. The last restorable state before the period stays, however old it is. A server that returns empty after a long
//      outage therefore does not displace its data.
//   2. Before anything is deleted, the bases of that state are downloaded and checked.
//   3. An object must be old by the server's clock and by this machine's. A timeline whose age cannot be read is kept,
//      and so is the last one.
#pragma once

#include "tools/backup/run/timelines.h"

namespace keel::backup {

[[nodiscard]] Status apply_retention(const Archive& archive, Timelines& timelines, std::int64_t keep_ms);

}  // namespace keel::backup
