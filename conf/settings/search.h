// SPDX-License-Identifier: BSD-3-Clause
//
// How long queries are executed.
#pragma once

#include <cstdint>

namespace keel {

struct SearchSettings {
    std::uint32_t workers = 4;
    std::int32_t time_limit_ms = 30'000;  // 0: none
    bool vector_sets_avoid_workers = false;
};

}  // namespace keel
