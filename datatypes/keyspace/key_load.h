// SPDX-License-Identifier: BSD-3-Clause
//
// A value on its way into memory. All who wait for it share one object, and the value stays available while they hold it.
#pragma once

#include "protocol/base/result.h"

namespace keel {

struct KeyLoad {
    bool is_done = false;
    Status status{};
};

}  // namespace keel
