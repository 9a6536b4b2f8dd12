// SPDX-License-Identifier: BSD-3-Clause
//
// What datatypes/all_types.cpp registers: the type and the FT.SUG* commands.
#pragma once

#include "datatypes/command/registry.h"
#include "datatypes/core/type.h"

namespace keel::suggestions {

extern const TypeOps kOps;
void add_commands(Registry& registry);

}  // namespace keel::suggestions
