// SPDX-License-Identifier: BSD-3-Clause
//
// FT.INFO in a cluster. A shard sends [the number of selected documents, its own FT.INFO]. That number is null while it builds
// the index. The other values describe a whole node, so they count once even if it replies several times.
#pragma once

#include "datatypes/command/fanout.h"

namespace keel::search {

Status merge_info_parts(const ShardReplies& replies, Reply& out);

}  // namespace keel::search
