// SPDX-License-Identifier: BSD-3-Clause
//
// Divides an RDB file into its records, with the server's decoders. It needs memory for the largest value.
#pragma once

#include <functional>
#include <string>

#include "protocol/base/clock.h"
#include "protocol/base/result.h"

namespace keel::backup {

struct SnapshotKey {
    std::int64_t database = 0;
    std::string name;
    UnixMs expiry_ms = -1;   // -1: none
    bool has_rules = false;  // a time series that is, or was, an end of a compaction rule
};

// `key` is null for a record that is not a key. The bytes of a key include its expiry time and other attributes.
// Together, the records are the file without its checksum.
using RecordVisitor = std::function<Status(Bytes record, const SnapshotKey* key)>;

// The inner error says why keel cannot decode the file. The outer one is the visitor's, or an interruption.
[[nodiscard]] Result<Status> walk_snapshot(const std::string& path, const RecordVisitor& visit);

}  // namespace keel::backup
