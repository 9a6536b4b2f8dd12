// SPDX-License-Identifier: BSD-3-Clause
//
// Suspends offloading while the I/O threads are short of CPU time, on a busy host or under a CPU quota.
//
// Offloading costs more CPU time than it takes off the event loop, and each hand-off can wait for the scheduler. The
// symptom is a stall: the event loop waits for jobs much longer than they take. Stalls are summed over a window.
//
// A thread that shares a core can also be late without a stall, since the event loop yields its core meanwhile. The kernel
// tells how long the threads have waited for a core. That is probed more often, and two bad probes in a row also suspend.
//
//     offloading ── two slow windows in a row ─> suspended ── the pause is over ─> offloading, for a trial
//                                                    ^───────── one slow window ───────'
//
// Invariants:
//   1. A window in which the threads together got clearly more than one core is never slow: the event loop alone could
//      not have done that work.
//   2. Each suspension doubles the next pause, up to kMaxPauseUs. Each window that is not slow halves it.
//
// Not here: measuring the waits, and whether the load is high enough to offload (io_offload.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace keel {

class OffloadPolicy {
  public:
    static constexpr std::int64_t kWindowUs = 200'000;  // two periods of a CPU quota, by default
    static constexpr std::int64_t kProbeUs = 50'000;
    static constexpr std::int64_t kMinPauseUs = 1'000'000;
    static constexpr std::int64_t kMaxPauseUs = 8'000'000;

    // `cpu_us`, here and below: the CPU time that the event loop and the I/O threads have used.
    OffloadPolicy(std::int64_t now_us, std::int64_t cpu_us) : started_us_(now_us), started_cpu_us_(cpu_us) {}

    [[nodiscard]] bool suspended() const { return suspended_; }

    // The event loop has waited for jobs. `yielded_us` of that were left to other processes on purpose.
    void note_wait(std::int64_t waited_us, std::int64_t yielded_us) {
        waited_us_ += waited_us;
        yielded_us_ += yielded_us;
    }

    // The waits since the last call were for the same jobs, and count as one. `beside_clients`: the server shares its
    // cores with its own clients. Their time is not lost, so a stall then counts half.
    void end_wait(bool beside_clients) {
        const std::int64_t stall_us = std::max<std::int64_t>(waited_us_ - yielded_us_ - kNormalWaitUs, 0);
        stalled_us_ += beside_clients ? stall_us / 2 : stall_us;
        if (waited_us_ >= kThrottledWaitUs) throttled_us_ += waited_us_;
        waited_us_ = yielded_us_ = 0;
    }

    // Whether the window or the pause is over, so that update() must be called.
    [[nodiscard]] bool needs_update(std::int64_t now_us) const {
        return now_us - started_us_ >= (suspended_ ? pause_us_ : kWindowUs);
    }

    [[nodiscard]] bool needs_probe(std::int64_t now_us) const {
        return !suspended_ && (!probed_ || now_us - probed_->now_us >= kProbeUs);
    }

    // `delay_us`: the time that those threads have waited for a core so far.
    void probe(std::int64_t now_us, std::int64_t cpu_us, std::int64_t delay_us) {
        const std::optional<Probe> before = std::exchange(probed_, Probe{now_us, cpu_us, delay_us});
        if (!before) return;
        const std::int64_t length_us = now_us - before->now_us;
        const bool is_delayed = (cpu_us - before->cpu_us) * 100 < length_us * kParallelCpuPercent &&
                                (delay_us - before->delay_us) * 100 >= length_us * kMaxDelayPercent;
        if (!std::exchange(was_delayed_, is_delayed) || !is_delayed) return;
        suspended_ = was_slow_ = true;
        started_us_ = now_us;
    }

    void update(std::int64_t now_us, std::int64_t cpu_us) {
        if (suspended_) {
            suspended_ = was_delayed_ = false;
            probed_.reset();
            pause_us_ = std::min(2 * pause_us_, kMaxPauseUs);
        } else if (is_slow(now_us - started_us_, cpu_us - started_cpu_us_)) {
            suspended_ = was_slow_;
            was_slow_ = true;
        } else {
            was_slow_ = false;
            pause_us_ = std::max(pause_us_ / 2, kMinPauseUs);
        }
        started_us_ = now_us;
        started_cpu_us_ = cpu_us;
        stalled_us_ = throttled_us_ = 0;
    }

  private:
    static constexpr std::int64_t kNormalWaitUs = 1000;       // a job of short operations takes less
    static constexpr std::int64_t kThrottledWaitUs = 10'000;  // longer than the time slice of a competing process
    // Percentages of the window.
    static constexpr std::int64_t kMaxStalledPercent = 15;
    static constexpr std::int64_t kMaxThrottledPercent = 10;
    static constexpr std::int64_t kMaxDelayPercent = 40;
    static constexpr std::int64_t kParallelCpuPercent = 130;

    struct Probe {
        std::int64_t now_us;
        std::int64_t cpu_us;
        std::int64_t delay_us;
    };

    [[nodiscard]] bool is_slow(std::int64_t length_us, std::int64_t used_us) const {
        const auto reaches = [&](std::int64_t us, std::int64_t percent) { return us * 100 >= length_us * percent; };
        if (reaches(used_us, kParallelCpuPercent)) return false;
        return reaches(stalled_us_, kMaxStalledPercent) || reaches(throttled_us_, kMaxThrottledPercent);
    }

    std::int64_t started_us_;  // the window or the pause
    std::int64_t started_cpu_us_;
    std::int64_t waited_us_ = 0;  // since end_wait()
    std::int64_t yielded_us_ = 0;
    std::int64_t stalled_us_ = 0;  // in this window
    std::int64_t throttled_us_ = 0;
    std::int64_t pause_us_ = kMinPauseUs;
    std::optional<Probe> probed_;
    bool was_delayed_ = false;  // at that probe
    bool was_slow_ = false;     // the previous window
    bool suspended_ = false;
};

}  // namespace keel
