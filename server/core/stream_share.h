// SPDX-License-Identifier: BSD-3-Clause
//
// How much of an event-loop iteration the replication stream may take on a replica with slow clients. It has to keep up with
// a primary that may have nothing else to do.
#pragma once

#include <algorithm>
#include <cstdint>

namespace keel {

// A multiple of the time of the other work.
inline constexpr std::int64_t kStreamShare = 4;
// A voter acknowledges only between iterations, so this is far below the default timeouts of a quorum.
inline constexpr std::int64_t kMaxStreamShareUs = 100'000;

[[nodiscard]] constexpr std::int64_t stream_share_us(std::int64_t other_us) {
    return std::clamp<std::int64_t>(kStreamShare * other_us, 0, kMaxStreamShareUs);
}

}  // namespace keel
