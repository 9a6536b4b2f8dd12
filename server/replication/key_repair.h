// SPDX-License-Identifier: BSD-3-Clause
//
// VERIFY START REPAIR: propagates the primary's present state of a key as RESTORE or UNLINK, and that of the function
// libraries as FUNCTION RESTORE.
//
// The command is an ordinary part of the stream. It therefore also reaches the AOFs, and the replicas of a repaired
// replica. The primary's data does not change.
#pragma once

#include "replication/verify/coordinator.h"

namespace keel {

struct ReplicationDependencies;

// Nothing is added to the stream if the value is unreadable or too large to serialize at once, a reader of the stream might
// not load it, or the primary lacks the database.
[[nodiscard]] repl::verify::Coordinator::Host::Repair propagate_repair(const ReplicationDependencies& deps,
                                                                       const repl::verify::KeyName& key);

}  // namespace keel
