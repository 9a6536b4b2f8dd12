// SPDX-License-Identifier: BSD-3-Clause
//
// The consistency levels that a request can ask for (docs/guides/consistency.md), weakest first.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "protocol/base/bytes.h"
#include "protocol/base/words.h"

namespace keel {

enum class ConsistencyLevel : std::uint8_t { eventual, quorum, strong };

inline constexpr std::array<Bytes, 3> kConsistencyLevelNames{"eventual", "quorum", "strong"};
inline constexpr std::int32_t kMaxConsistencyTimeoutMs = 3'600'000;

[[nodiscard]] constexpr Bytes level_name(ConsistencyLevel level) {
    return kConsistencyLevelNames[static_cast<std::size_t>(level)];
}

[[nodiscard]] inline std::optional<ConsistencyLevel> parse_level(Bytes name) {
    for (std::size_t i = 0; i < kConsistencyLevelNames.size(); ++i) {
        if (equal_nocase(name, kConsistencyLevelNames[i])) return static_cast<ConsistencyLevel>(i);
    }
    return std::nullopt;
}

}  // namespace keel
