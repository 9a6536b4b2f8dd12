// SPDX-License-Identifier: BSD-3-Clause
//
// The reply of FT.INFO. Clients parse the definition and the attributes by position, so their order is that of Redis.
#pragma once

#include "datatypes/search/index/cursors.h"
#include "datatypes/search/index/index.h"
#include "protocol/resp/reply.h"

namespace keel::search {

void write_info_reply(const Index& index, const Cursors& cursors, bool is_out_of_memory, Reply& reply);

}  // namespace keel::search
