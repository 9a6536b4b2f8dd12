// SPDX-License-Identifier: BSD-3-Clause
//
// REDUCE: merges the rows of several series by timestamp, and reduces the values of each timestamp to one.
//
// An open scan holds a decoded segment, so a pass merges only as many series as fit in a few megabytes. Most groups
// need one pass, and no memory per timestamp. Otherwise each pass leaves a run of partial results for the next:
//
//     series 1..400 ─> run ─┐
//            series 401..800 ┴─> run ─┐
//                      series 801..900 ┴─> reply
//
// Invariant: the values of a timestamp are added in the order of the series, so passes do not change the rounding.
#pragma once

#include <span>

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

// Writes at most COUNT rows to `out`, and adds their number to `count`.
Steps write_reduced_rows(Query& query, std::span<const SeriesId> series, Reply& out, std::size_t& count);

}  // namespace keel::timeseries
