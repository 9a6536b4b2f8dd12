// SPDX-License-Identifier: BSD-3-Clause
//
// Replicates the value of a key, for a write that a replica could not repeat.
#pragma once

#include "datatypes/command/context.h"

namespace keel {

// As RESTORE. O(value). Returns false, and replicates nothing, if the value cannot be encoded.
bool replicate_value(Context& cx, const Database& db, const Entry& entry);
// For a COPY that Redis would refuse. `source_key` is in the selected database.
void replicate_copy(Context& cx, Bytes source_key, const Database& target, const Entry& copy);

}  // namespace keel
