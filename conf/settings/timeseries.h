// SPDX-License-Identifier: BSD-3-Clause
//
// Defaults for new time series.
#pragma once

namespace keel {

struct TimeSeriesSettings {};

}  // namespace keel
