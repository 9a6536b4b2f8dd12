// SPDX-License-Identifier: BSD-3-Clause
//
// The time series type, as the server registers it.
#pragma once

#include <span>

#include "datatypes/command/registry.h"
#include "datatypes/core/type.h"

namespace keel::timeseries {

// The module type names in RDB files (rdb/serde.cpp).
inline constexpr Bytes kRedisTypeName = "TSDB-TYPE";
inline constexpr Bytes kOwnTypeName = "keel-TSDB";

extern const TypeOps kOps;
extern const std::span<const CommandSpec> kSampleCommands;
extern const std::span<const CommandSpec> kSeriesCommands;
extern const std::span<const CommandSpec> kInfoCommands;

void add_commands(Registry& registry);

}  // namespace keel::timeseries
