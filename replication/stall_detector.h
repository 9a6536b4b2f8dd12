// SPDX-License-Identifier: BSD-3-Clause
//
// Measures how long a disk operation has been pending without progress.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace keel::repl {

class StallDetector {
  public:
    // At least once a second. `progress` changes whenever an operation completes.
    void sample(bool is_pending, std::uint64_t progress, std::int64_t now_us) {
        constexpr std::int64_t kMaxStepUs = 1'000'000;  // a longer gap is a stall of this process, not of its disk
        const std::int64_t step_us = std::min(now_us - std::exchange(sampled_us_, now_us), kMaxStepUs);
        const bool has_progressed = std::exchange(progress_, progress) != progress;
        const bool was_pending = std::exchange(is_pending_, is_pending);  // otherwise it may have just begun
        stalled_us_ = was_pending && is_pending && !has_progressed ? stalled_us_ + step_us : 0;
    }
    [[nodiscard]] std::int64_t stalled_us() const { return stalled_us_; }

  private:
    std::uint64_t progress_ = 0;
    std::int64_t sampled_us_ = 0;
    std::int64_t stalled_us_ = 0;
    bool is_pending_ = false;
};

}  // namespace keel::repl
