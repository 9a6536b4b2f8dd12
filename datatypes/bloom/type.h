// SPDX-License-Identifier: BSD-3-Clause
//
// The registration of the Bloom filter type and its commands.
#pragma once

#include "datatypes/command/registry.h"
#include "datatypes/core/type.h"

namespace keel::bloom {

extern const TypeOps kOps;
extern const std::span<const CommandSpec> kWriteCommands;
extern const std::span<const CommandSpec> kReadCommands;

inline void add_commands(Registry& registry) {
    registry.add(kWriteCommands);
    registry.add(kReadCommands);
}

}  // namespace keel::bloom
