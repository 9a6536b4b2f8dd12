// SPDX-License-Identifier: BSD-3-Clause
//
// Frequent fsyncs under `appendfsync everysec`, and the writes that overlap them.
//
// Normally a write waits in memory during an fsync, because the kernel can block it. But if a caller requests fsyncs
// all the time, a process crash would then usually lose acknowledged writes. So writes overlap those fsyncs. If that
// delays the event loop, the frequent fsyncs pause, and the log behaves as without them: it syncs once per second.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace keel::aof {

class SyncOverlap {
  public:
    using Clock = std::chrono::steady_clock;

    void request() { is_requested_ = true; }
    [[nodiscard]] bool is_requested() const { return is_requested_; }
    [[nodiscard]] bool is_paused() const { return Clock::now() < paused_until_; }

    // `covers_all`: nothing waits to be written.
    void begin_sync(bool covers_all) {
        is_allowed_ = is_requested_ && !is_paused();
        if (covers_all) is_requested_ = false;
    }
    // Whether writes overlap the running fsync.
    [[nodiscard]] bool is_allowed() const { return is_allowed_; }

    // After an overlapping write. A token bucket limits blocked writes to 5 % of the time. Its burst absorbs a
    // preempted thread, and the limit of the pause is for a stopped process.
    void end_write(Clock::time_point began, std::int64_t bytes) {
        constexpr std::chrono::nanoseconds kWorkPerByte{4};  // checksum, encryption and copy: not a wait
        constexpr std::chrono::milliseconds kBlocked{1};
        constexpr int kPauseFactor = 20;
        constexpr std::chrono::milliseconds kBurst{500};
        constexpr std::chrono::seconds kMaxPause{30};
        const auto now = Clock::now();
        if (const auto took = now - began - bytes * kWorkPerByte; took > kBlocked)
            paused_until_ = std::min(std::max(paused_until_, now - kBurst) + kPauseFactor * took, now + kMaxPause);
    }

  private:
    Clock::time_point paused_until_;
    bool is_requested_ = false;  // for the next fsync
    bool is_allowed_ = false;    // during the running one
};

}  // namespace keel::aof
