// SPDX-License-Identifier: BSD-3-Clause
//
// ACL checks for the keys that a command reaches through compaction rules. Only valid links count, so the name of a
// deleted series denies nothing.
#pragma once

#include "datatypes/timeseries/access.h"

namespace keel::timeseries {

// Before the samples of `source` change: the user must be permitted to write all later levels.
Status require_destinations(const KeyAccess& access, const Database& db, const Series& source);
// The same, and free of cost for a series without rules.
Status require_destinations(const Context& cx, const Series& source);
// For LATEST: the user must be permitted to read all earlier levels.
Status require_sources(const KeyAccess& access, const Series& destination, SeriesLookup lookup);

}  // namespace keel::timeseries
