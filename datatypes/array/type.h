// SPDX-License-Identifier: BSD-3-Clause
//
// What datatypes/all_types.cpp registers: the array type and the AR* commands.
#pragma once

#include "datatypes/command/registry.h"
#include "datatypes/core/type.h"

namespace keel::array {

extern const TypeOps kOps;
void add_commands(Registry& registry);

// Refuses a client's new array if `rdb-compatible-with` would make every later save fail.
Status check_creation(const Context& cx);

}  // namespace keel::array
