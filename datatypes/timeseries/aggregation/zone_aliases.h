// SPDX-License-Identifier: BSD-3-Clause
//
// The other names of time zones. Distributions put them in a separate package, tzdata-legacy, which a host may lack.
#pragma once

#include "protocol/base/bytes.h"

namespace keel::timeseries {

// The zone that `name` is an alias of, or `name` itself.
[[nodiscard]] Bytes canonical_zone_name(Bytes name);

}  // namespace keel::timeseries
