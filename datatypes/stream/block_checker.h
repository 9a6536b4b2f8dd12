// SPDX-License-Identifier: BSD-3-Clause
//
// Validates a stream block (block.h) from an RDB file or a RESTORE payload: its listpack and its entries, in one pass.
#pragma once

#include "datatypes/stream/stream_id.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel::stream {

inline constexpr ErrorText kUnsorted{"the entries of a stream are not in the order of their ids"};

// Accepts any bytes. Fails unless the IDs of the live entries ascend from `master`. Returns the highest of them, or
// `master` if there is none.
[[nodiscard]] Result<StreamId> check_block(Bytes raw, StreamId master);

}  // namespace keel::stream
