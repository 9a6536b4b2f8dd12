// SPDX-License-Identifier: BSD-3-Clause
//
// Where cold values are kept when memory is full.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

enum class TierMode : std::uint8_t { off, compress, disk };

struct TierSettings {
    TierMode mode = TierMode::off;
    std::string directory = "tier";
    std::uint64_t max_disk_bytes = 0;
    std::int32_t hot_percent = 20;
    std::uint64_t min_value_bytes = 128;
    std::uint64_t max_value_bytes = 0;  // no limit
    std::int32_t timeout_ms = 10'000;
    bool always = false;  // for tests

    [[nodiscard]] bool allows_value(std::uint64_t bytes) const {
        return max_value_bytes == 0 || bytes <= max_value_bytes;
    }
    [[nodiscard]] bool cools_everything() const { return always && mode != TierMode::off; }
};

}  // namespace keel
