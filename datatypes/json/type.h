// SPDX-License-Identifier: BSD-3-Clause
//
// What the JSON type registers with the server.
#pragma once

#include "datatypes/core/type.h"

namespace keel {
class Registry;
}

namespace keel::json {

extern const TypeOps kOps;

void add_commands(Registry& registry);

// Whether a saved document has the format of Redis 8.8, which keel never writes.
[[nodiscard]] bool is_cbor(const ModuleLoader& in);
// Loads such a document as releases up to f4801fab did: 0.1 in an FP32 array becomes 0.10000000149011612.
Result<ValueRef> load_with_exact_floats(ModuleLoader& in);

}  // namespace keel::json
