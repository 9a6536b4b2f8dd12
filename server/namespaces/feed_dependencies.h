// SPDX-License-Identifier: BSD-3-Clause
//
// What the change feeds use of the server.
#pragma once

#include <functional>

#include "server/core/core_services.h"

namespace keel {

struct FeedDependencies : CoreServices {
    std::function<bool(unsigned slot)> owns_slot;  // this node or its primary; only in cluster mode
    std::function<bool()> is_far_over_maxmemory;
};

}  // namespace keel
