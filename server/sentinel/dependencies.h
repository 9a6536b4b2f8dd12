// SPDX-License-Identifier: BSD-3-Clause
//
// What Sentinel mode uses of the rest of the server.
#pragma once

#include <memory>

#include "server/core/core_services.h"

namespace keel {

class PubSub;
class SentinelNode;

// `sentinel` is null in the other modes.
struct SentinelDependencies : CoreServices {
    PubSub& pubsub;
    const std::unique_ptr<SentinelNode>& sentinel;
};

}  // namespace keel
