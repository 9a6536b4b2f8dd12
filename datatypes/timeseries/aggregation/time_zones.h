// SPDX-License-Identifier: BSD-3-Clause
//
// Time zones by their IANA name, from the system's database ($TZDIR or /usr/share/zoneinfo).
//
// Names come from clients. Abseil opens any path and caches every name for ever, even one that failed to load. So it
// is only given well-formed names of files that exist in the database.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "protocol/base/result.h"

namespace keel::timeseries {

// Needs no database.
inline constexpr Bytes kUtcName = "UTC";

struct NamedZone {
    std::string name;
    absl::TimeZone rules;
};

// Thread-safe. A name always gives the same object, which is never freed.
Result<const NamedZone*> find_time_zone(Bytes name);

}  // namespace keel::timeseries
