// SPDX-License-Identifier: BSD-3-Clause
//
// The reply that describes a monitored server or Sentinel, with the fields of Redis.
#pragma once

#include <cstdint>

#include "protocol/resp/reply.h"
#include "sentinel/group.h"

namespace keel {

class SentinelNode;

void describe(Reply& out, const SentinelNode& node, const sentinel::Group& group, const sentinel::Instance& instance,
              std::int64_t now_us);

}  // namespace keel
