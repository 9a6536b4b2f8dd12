// SPDX-License-Identifier: BSD-3-Clause
//
// The active times of stream consumers in snapshots of RDB version 10, whose streams have no place for them. They go
// into an aux field directly before the key. Other servers skip unknown aux fields, so Redis 7.0 still loads the file.
//
// The value is text, because redis-check-rdb prints it: for each consumer, by group name and then by consumer name,
// the Unix time in milliseconds (-1: never active) and a space.
//
// Implemented in datatypes/stream/active_times.cpp.
#pragma once

#include <string>

#include "datatypes/core/type.h"

namespace keel::stream {

inline constexpr Bytes kActiveTimesField = "keel-active-times";

// Empty if each active time equals the seen time, which is what a loader assumes without the field.
[[nodiscard]] std::string encode_active_times(const ValueRef& stream);
// Ignores a field that does not match the stream: a tool that filters a snapshot may keep it and drop its key.
void restore_active_times(const ValueRef& stream, Bytes encoded);

}  // namespace keel::stream
