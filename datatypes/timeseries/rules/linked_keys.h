// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that a write reaches through compaction rules without naming them.
#pragma once

#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

class Command;
class Database;
class Entry;

namespace timeseries {

// TypeOps::add_linked_keys: the source of the series, and all its direct and indirect destinations. A missing key is
// included if the write would have changed it.
void add_linked_keys(const Command& command, const Database& db, const Entry& entry, std::vector<Bytes>& keys);
// The direct and indirect destinations alone. None if `key` is not a series.
[[nodiscard]] std::vector<Bytes> destination_keys(const Database& db, Bytes key);

}  // namespace timeseries
}  // namespace keel
