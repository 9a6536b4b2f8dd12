// SPDX-License-Identifier: BSD-3-Clause
//
// The coordinator of the queries by label. Each shard replies in the order of a single server, so these are merges of sorted runs.
//
// With GROUPBY, a shard reduces its own series, and replies with an array of partial groups:
//
//     [ value of the label, [sources], each selected label or null, [PartialRow ...] ]
//
// Sums are therefore added in another order than on one server, and can differ in their last digits.
#pragma once

#include "datatypes/timeseries/query/options.h"

namespace keel::timeseries {

// A set of keys or labels.
Steps merge_names(Coordinator& coordinator);
Steps merge_series(Coordinator& coordinator);
Steps merge_groups(Coordinator& coordinator, const QueryOptions& options);

}  // namespace keel::timeseries
