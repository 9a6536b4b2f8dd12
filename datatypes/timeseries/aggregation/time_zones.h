// SPDX-License-Identifier: BSD-3-Clause
//
// Time zones by their IANA name. A client's zone comes from the system's database ($TZDIR or /usr/share/zoneinfo). A
// compaction rule then carries the zone's rules through files and replication, so other hosts need no database.
//
// Names come from clients. Abseil opens any path and caches every name for ever, even one that failed to load. So it
// is only given well-formed names of files that exist in the database.
#pragma once

#include <memory>
#include <string>

#include "datatypes/timeseries/aggregation/zone_rules.h"
#include "protocol/base/result.h"

namespace keel::timeseries {

// Needs no database.
inline constexpr Bytes kUtcName = "UTC";

struct NamedZone {
    std::string name;
    ZoneRules rules;
    std::string rules_text;  // empty for kUtcName
};
using SharedZone = std::shared_ptr<const NamedZone>;

// Thread-safe. If `rules_text` is empty, the rules are those that the database had when the name was first used.
Result<SharedZone> find_time_zone(Bytes name, Bytes rules_text);

}  // namespace keel::timeseries
