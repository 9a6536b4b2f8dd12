// SPDX-License-Identifier: BSD-3-Clause
//
// Reads one value of any type, for snapshots and RESTORE.
#pragma once

#include "datatypes/core/rdb_tags.h"
#include "datatypes/core/serde.h"

namespace keel::rdb {

// `in` is positioned after the key. The caller owns the payload. For a type that keel lacks, the error names the type.
Result<ValueRef> load_value(RdbTag tag, Loader& in, const Encodings& encodings);

}  // namespace keel::rdb
