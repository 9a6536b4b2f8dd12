// SPDX-License-Identifier: BSD-3-Clause
//
// The reply of FT.PROFILE.
//
//     RESP2    [results, [Shards, [profile ...], Coordinator, [...]]]
//     RESP3    {Results, Profile: {Shards: [profile ...], Coordinator: {...}}}
#pragma once

#include "datatypes/search/execution/execution.h"
#include "protocol/resp/reply.h"

namespace keel::search {

// `reply` holds the results. The profiles of the shards must follow, and then end_profile_reply().
void begin_profile_reply(std::size_t shard_count, Reply& reply);
Steps write_shard_profile(const Execution& execution, Reply& reply);
void end_profile_reply(const Execution& execution, Reply& reply);

}  // namespace keel::search
