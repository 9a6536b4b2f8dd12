// SPDX-License-Identifier: BSD-3-Clause
//
// Replicates the value of a key with RESTORE, for a write that a replica could not repeat.
#pragma once

#include <string>

#include "datatypes/command/context.h"

namespace keel {

// Returns the payload of DUMP. The format belongs to a higher layer, which sets the encoder when it adds RESTORE.
using ValueEncoder = Result<std::string> (*)(const ValueRef&, const SettingsView&);
void set_value_encoder(ValueEncoder encoder);

// O(value). Returns false, and replicates nothing, if the value cannot be encoded.
bool replicate_value(Context& cx, const Database& db, const Entry& entry);

}  // namespace keel
