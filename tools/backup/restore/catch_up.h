// SPDX-License-Identifier: BSD-3-Clause
//
// Before a flush is undone on the servers that the archive was taken from, the archive must have reached their current
// offsets. Otherwise its last flush may be an older one, or that of only some shards.
#pragma once

#include "tools/backup/archive/catalog.h"
#include "tools/backup/restore/destination.h"

namespace keel::backup {

// Extends the catalog until it has caught up. Returns at once for an unrelated destination.
[[nodiscard]] Status await_last_flush(Catalog& catalog, Destination& destination);

}  // namespace keel::backup
