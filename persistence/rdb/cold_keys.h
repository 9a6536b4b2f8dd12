// SPDX-License-Identifier: BSD-3-Clause
//
// Shows keys with cold values to the sink of a snapshot.
#pragma once

#include "datatypes/cold/store.h"
#include "persistence/rdb/snapshot_stream.h"

namespace keel::rdb {

// `key_at(i)` describes the key of values[i], except for its tag. An unreadable value is an error that names its key.
Status each_cold_key(const cold::BulkReader& reader, std::span<const cold::View> values,
                     absl::FunctionRef<SavedKey(std::size_t index)> key_at, SnapshotStream::KeyVisitor visit);

}  // namespace keel::rdb
