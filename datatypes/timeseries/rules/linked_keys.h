// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that a write reaches through compaction rules without naming them. Key locks, snapshots and slot migration
// must treat them like the keys that it names.
#pragma once

#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

class Command;
class Database;

namespace timeseries {

// If `key` is a series and the write command may follow its links, appends its source and all its direct and indirect
// destinations. A missing key is included if the write would have changed it. The names are valid until the next write.
void add_linked_keys(const Command& command, const Database& db, Bytes key, std::vector<Bytes>& keys);

}  // namespace timeseries
}  // namespace keel
