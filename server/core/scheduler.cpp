// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/scheduler.h"

#include <algorithm>
#include <utility>

#include "server/metrics/cycle_clock.h"

namespace keel {

void Scheduler::add_settle(std::function<void()> run, WakeTime wake_time) {
    settle_.push_back(std::move(run));
    if (wake_time) wake_times_.push_back(std::move(wake_time));
}

void Scheduler::add_background(std::function<bool()> run, WakeTime wake_time) {
    background_.push_back(std::move(run));
    wake_times_.push_back(std::move(wake_time));
}

void Scheduler::run_background(absl::FunctionRef<void()> flush) const {
    for (const auto& run : background_) {
        if (run()) flush();
    }
}

std::uint64_t Scheduler::run_periodic(std::int64_t now_us, absl::FunctionRef<void()> flush) {
    if (now_us < next_periodic_us_ || is_periodic_paused_) return 0;
    const std::uint64_t started = CycleClock::ticks();
    for (const auto& run : periodic_) run();
    const std::uint64_t took = CycleClock::ticks() - started;
    flush();
    next_periodic_us_ = now_us + 1'000'000 / hz_;
    return took;
}

int Scheduler::idle_ms() const {
    constexpr std::int64_t kPausedUs = 100'000;
    const std::int64_t now_us = clock_.steady_us();
    std::int64_t wake_us = is_periodic_paused_ ? now_us + kPausedUs : next_periodic_us_;
    for (const WakeTime& wake_time : wake_times_) wake_us = std::min(wake_us, wake_time(now_us));
    // Rounded up: waking early would spin until the time has come.
    return wake_us <= now_us ? 0 : static_cast<int>((wake_us - now_us + 999) / 1000);
}

}  // namespace keel
