// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/cycle_clock.h"

#include "server/metrics/tick_rate.h"

namespace keel {

void CycleClock::calibrate() noexcept {
#if defined(__x86_64__)
    scale_ = measure_tick_scale(ticks, monotonic_ns).value_or(scale_);
#endif
}

}  // namespace keel
