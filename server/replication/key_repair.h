// SPDX-License-Identifier: BSD-3-Clause
//
// VERIFY START REPAIR: propagates the primary's present state of a key as RESTORE or UNLINK, and that of the function
// libraries as FUNCTION RESTORE.
//
// The command is an ordinary part of the stream. It therefore also reaches the AOFs, and the replicas of a repaired
// replica. The primary's data does not change.
#pragma once

#include <cstdint>
#include <optional>

#include "replication/verify/summary.h"

namespace keel {

struct ReplicationDependencies;

// Returns the bytes added to the stream. None, and nothing is added, if the value is too large to serialize at once,
// a reader of the stream might not load it, or the primary lacks the database.
[[nodiscard]] std::optional<std::uint64_t> propagate_repair(const ReplicationDependencies& deps,
                                                            const repl::verify::KeyName& key);

}  // namespace keel
