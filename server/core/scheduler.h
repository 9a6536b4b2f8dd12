// SPDX-License-Identifier: BSD-3-Clause
//
// The work that the event loop does besides serving requests. A task registers once, with the time at which it next needs
// the loop; server/tasks.cpp has the list.
//
//     requests ─> settle tasks ─> AOF, replicas, replies ─> background tasks ─> periodic tasks, `hz` times a second
//                      ^                                          │                  │
//                      `────────── if they changed data ──────────┴──────────────────'
//
// Invariants:
//   1. The tasks of a phase run in the order of registration.
//   2. Settle and background tasks run in every iteration, and return at once if they have nothing to do. A background
//      task gets its slice from Keyspace::background_time, because clients wait while it runs.
//   3. The loop never sleeps past the wake-up time of a task.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <limits>
#include <vector>

#include "protocol/base/clock.h"

namespace keel {

inline constexpr std::int64_t kNeverUs = std::numeric_limits<std::int64_t>::max();

// The time at which a timeout expires; kNeverUs if it is 0 or too long to represent.
[[nodiscard]] constexpr std::int64_t time_after_us(std::int64_t now_us, std::int64_t timeout_ms) {
    return timeout_ms == 0 || timeout_ms > (kNeverUs - now_us) / 1000 ? kNeverUs : now_us + timeout_ms * 1000;
}

class Scheduler {
  public:
    // When the task must run even if no input arrives, by the steady clock; kNeverUs if it only reacts to input.
    using WakeTime = std::function<std::int64_t(std::int64_t now_us)>;

    // `hz` is the setting, and may change.
    Scheduler(const Clock& clock, const std::int32_t& hz) : clock_(clock), hz_(hz) {}

    // Runs before replies are sent: its writes and replies belong to the same iteration.
    void add_settle(std::function<void()> run, WakeTime wake_time = {});
    // Runs after replies are sent. `run` returns true if it may have changed data or written to a client.
    void add_background(std::function<bool()> run, WakeTime wake_time);
    void add_periodic(std::function<void()> run) { periodic_.push_back(std::move(run)); }

    void settle() const {
        for (const auto& run : settle_) run();
    }
    // `flush` settles, and sends what a task has changed.
    void run_background(absl::FunctionRef<void()> flush) const;
    // Returns the time that the periodic tasks took, in CycleClock ticks; 0 if they were not due.
    std::uint64_t run_periodic(std::int64_t now_us, absl::FunctionRef<void()> flush);
    // DEBUG PAUSE-CRON
    void pause_periodic(bool paused) { is_periodic_paused_ = paused; }

    // How long the loop may sleep.
    [[nodiscard]] int idle_ms() const;

  private:
    const Clock& clock_;
    const std::int32_t& hz_;
    std::vector<std::function<void()>> settle_;
    std::vector<std::function<bool()>> background_;
    std::vector<std::function<void()>> periodic_;
    std::vector<WakeTime> wake_times_;
    std::int64_t next_periodic_us_ = 0;
    bool is_periodic_paused_ = false;
};

}  // namespace keel
