// SPDX-License-Identifier: BSD-3-Clause
//
// The time from which a site takes its stamps. Stamps never go back, so one from a wall clock that is an hour ahead
// would stop the site's links for that hour. After a forward jump, this clock therefore continues at the pace of the
// steady clock, until the wall clock returns or the other sites confirm it.
//
// Invariant: the result is the wall clock, or lower.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "protocol/base/clock.h"

namespace keel::sites {

class StampClock {
  public:
    StampClock(UnixMs wall_ms, std::int64_t steady_ms) : expected_ms_(wall_ms), steady_ms_(steady_ms) {}

    // If so, advance() would return `wall_ms`.
    [[nodiscard]] bool follows(UnixMs wall_ms, std::int64_t max_jump_ms) const {
        return wall_ms <= expected_ms_ + max_jump_ms;
    }
    // `confirmed_ms`: a time that the group has reached, or that the other sites report.
    UnixMs advance(UnixMs wall_ms, std::int64_t steady_ms, std::int64_t max_jump_ms, UnixMs confirmed_ms) {
        expected_ms_ += steady_ms - std::exchange(steady_ms_, steady_ms);
        const bool is_plausible = wall_ms <= std::max(expected_ms_, confirmed_ms) + max_jump_ms;
        expected_ms_ = std::max(expected_ms_, is_plausible ? wall_ms : confirmed_ms);
        ignored_ms_ = std::max<std::int64_t>(wall_ms - expected_ms_, 0);
        return wall_ms - ignored_ms_;
    }
    // The jump that was not confirmed at the last advance(), or 0.
    [[nodiscard]] std::int64_t ignored_ms() const { return ignored_ms_; }

  private:
    UnixMs expected_ms_;  // it ignores backward jumps, so that their correction is no forward jump
    std::int64_t steady_ms_;
    std::int64_t ignored_ms_ = 0;
};

}  // namespace keel::sites
