// SPDX-License-Identifier: BSD-3-Clause
//
// A simulated server's clock, which may run slower than true time.
#pragma once

#include <cstdint>

#include "protocol/base/clock.h"

namespace keel::sim {

class DriftingClock final : public Clock {
  public:
    explicit DriftingClock(const Clock& truth) : truth_(truth), true_us_(truth.steady_us()), own_us_(true_us_) {}

    [[nodiscard]] std::int64_t wall_us() const override { return steady_us(); }
    [[nodiscard]] std::int64_t steady_us() const override {
        return own_us_ + (truth_.steady_us() - true_us_) * percent_ / 100;
    }
    // The clock continues from its current reading.
    void set_rate(std::int64_t percent) {
        own_us_ = steady_us();
        true_us_ = truth_.steady_us();
        percent_ = percent;
    }
    // The true length of a time span on this clock, rounded up.
    [[nodiscard]] std::int64_t true_duration_us(std::int64_t own_us) const { return (own_us + 1) * 100 / percent_ + 1; }

  private:
    const Clock& truth_;
    std::int64_t true_us_;  // at the last change of the rate
    std::int64_t own_us_;
    std::int64_t percent_ = 100;
};

}  // namespace keel::sim
