// SPDX-License-Identifier: BSD-3-Clause
//
// What datatypes/all_types.cpp registers: the type and the CMS.* commands.
#pragma once

#include "datatypes/command/registry.h"
#include "datatypes/core/type.h"

namespace keel::count_min {

extern const TypeOps kOps;
void add_commands(Registry& registry);

}  // namespace keel::count_min
