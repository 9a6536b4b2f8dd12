// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a write may run during an fsync under `appendfsync everysec`.
//
// Normally it waits in memory, because the kernel can block it. But if a caller requests fsyncs all the time, a process
// crash would then usually lose acknowledged writes. So writes overlap those fsyncs, unless that has delayed the event loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

namespace keel::aof {

class SyncOverlap {
  public:
    using Clock = std::chrono::steady_clock;

    void request() { is_requested_ = true; }
    void begin_sync(bool is_disk_quick) { is_allowed_ = std::exchange(is_requested_, false) && is_disk_quick; }
    [[nodiscard]] bool is_allowed() const { return is_allowed_ && Clock::now() >= paused_until_; }

    // After an overlapping write. Blocked writes take about 0.5 % of the time. The limit is for a paused process.
    void end_write(Clock::time_point began) {
        constexpr std::chrono::milliseconds kBlocked{1};
        constexpr int kPauseFactor = 200;
        constexpr Clock::duration kMaxPause = std::chrono::seconds{30};
        if (const auto took = Clock::now() - began; took > kBlocked)
            paused_until_ = began + took + std::min(kPauseFactor * took, kMaxPause);
    }

  private:
    Clock::time_point paused_until_;
    bool is_requested_ = false;  // for the next fsync
    bool is_allowed_ = false;    // during the running one
};

}  // namespace keel::aof
