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

}  // namespace keel::json
