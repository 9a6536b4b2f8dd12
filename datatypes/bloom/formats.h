// SPDX-License-Identifier: BSD-3-Clause
//
// The serialized forms of Bloom filters. redis_format.cpp and valkey_format.cpp describe the layouts.
#pragma once

#include "datatypes/bloom/filter.h"

namespace keel::bloom {

inline constexpr Bytes kRedisTypeName = "MBbloom--";
Steps save_redis(const Filter& filter, Saver& saver);
Result<std::unique_ptr<Filter>> load_redis(ModuleLoader& in);

inline constexpr Bytes kValkeyTypeName = "bloomfltr";
Steps save_valkey(const Filter& filter, Saver& saver);
Result<std::unique_ptr<Filter>> load_valkey(ModuleLoader& in);
// The argument of BF.LOAD.
Result<std::unique_ptr<Filter>> decode_valkey(Bytes encoded);

}  // namespace keel::bloom
