// SPDX-License-Identifier: BSD-3-Clause
//
// A whole file: what stands before, between and behind the values.
//
//     "REDIS0010" | aux fields | parts | { select | resize | key | key | ... } for each database | end | checksum
//
//     key:  [deadline] [idle or frequency] tag | name | value
//
// The parts are the data that is not a key (datatypes/keyspace/dataset_part.h); some module data follows the keys.
// A forkless snapshot may select a database more than once; only the first time has a resize.
#pragma once

#include <cstdint>

#include "persistence/rdb/snapshot_stream.h"
#include "persistence/rdb/writer.h"

namespace keel::rdb {

// Writes all of it, and returns the number of bytes. The error names the key, or is the sink's. O(data).
Result<std::uint64_t> write_snapshot(ByteSink& sink, SnapshotStream& stream);

}  // namespace keel::rdb
