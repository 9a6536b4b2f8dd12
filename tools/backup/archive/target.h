// SPDX-License-Identifier: BSD-3-Clause
//
// The state that the user wants restored. With no field set, it is the newest one.
#pragma once

#include <optional>

#include "protocol/base/clock.h"

namespace keel::backup {

struct Target {
    std::optional<UnixMs> time{};
    std::optional<std::int64_t> offset{};
    bool before_flush = false;
    std::optional<std::int64_t> timeline{};
};

}  // namespace keel::backup
