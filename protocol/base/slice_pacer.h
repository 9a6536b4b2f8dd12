// SPDX-License-Identifier: BSD-3-Clause
//
// Decides how long the event loop works on a background computation before it serves clients again.
//
// A slice is short on a lightly loaded server, where it adds directly to the latency of requests. Under load it grows to half
// the time that clients take in an iteration, so that the computation still gets about a third of the CPU.
// The common budget of background_time.h can shorten it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "protocol/base/background_time.h"
#include "protocol/base/clock.h"

namespace keel {

class SlicePacer {
  public:
    // `delay_us` is the setting `slice-delay`, and may change.
    SlicePacer(const Clock& clock, BackgroundTime& time, const std::int32_t& delay_us,
               std::int64_t min_slice_us = slices::kMinPacedUs)
        : clock_(clock), time_(time), delay_us_(delay_us), min_slice_us_(min_slice_us) {}

    // Calls step() for one slice, or until it returns false. Returns its last result. `wanted_us` can lengthen the slice
    // within the budget, and `guaranteed_us` beyond it.
    template <typename F>
    bool run(F&& step, std::int64_t wanted_us = 0, std::int64_t guaranteed_us = 0) {
        std::int64_t now_us = clock_.steady_us();
        if (has_more_ && now_us < next_us()) return true;
        const std::int64_t share_us = std::clamp(time_.load_us() / 2, min_slice_us_, slices::kMaxPacedUs);
        const std::int64_t end_us = now_us + std::max(guaranteed_us, time_.grant(std::max(wanted_us, share_us)));
        do {
            has_more_ = step();
            now_us = clock_.steady_us();
        } while (has_more_ && now_us < end_us && delay_us_ == 0);
        ended_us_ = now_us;
        return has_more_;
    }
    // The next slice is the first of another computation.
    void restart() {
        has_more_ = false;
        ended_us_ = -delay_us_;
    }
    // When the next slice is due, by the steady clock.
    [[nodiscard]] std::int64_t next_us() const { return ended_us_ + delay_us_; }

  private:
    const Clock& clock_;
    BackgroundTime& time_;
    const std::int32_t& delay_us_;
    const std::int64_t min_slice_us_;
    std::int64_t ended_us_ = 0;
    bool has_more_ = false;
};

}  // namespace keel
