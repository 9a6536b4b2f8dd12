// SPDX-License-Identifier: BSD-3-Clause
//
// How long the loop sleeps before it looks at sockets, so that requests of several clients share a turn (io-batch-wait-us).
//
// A loop that keeps up with its clients finds one request a turn, and pays three system calls and often a wake-up for it.
// A short sleep saves processor time and adds latency. It is chosen anew for each window of some milliseconds, from the
// arrivals in the window before.
//
// Invariants:
//   1. The wait is at most a sixth of the time between two arrivals of the busiest connection. A client that sends request
//      after request is therefore hardly slowed down.
//   2. There is no wait unless two arrivals are to be expected in it, nor after a turn that was large anyway.
//
// Not here: the sleep itself (ClientSockets::wait_for_batch).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace keel {

class BatchWait {
  public:
    // What a connection keeps: its arrivals in one window.
    struct Arrivals {
        std::uint32_t window = 0;
        std::uint32_t count = 0;
    };

    void note(Arrivals& of_connection) {
        if (of_connection.window != window_) of_connection = {.window = window_, .count = 0};
        busiest_ = std::max<std::int64_t>(busiest_, ++of_connection.count);
        ++in_window_;
        ++in_turn_;
    }

    // To be called between two turns.
    [[nodiscard]] std::int64_t next_us(std::int64_t now_us, std::int64_t most_us) {
        if (now_us - begun_us_ >= kWindowUs) begin_window(now_us, most_us);
        const bool is_small = in_turn_ > 0 && in_turn_ < kLargeTurn;
        in_turn_ = 0;
        return is_small ? wait_us_ : 0;
    }

  private:
    static constexpr std::int64_t kWindowUs = 5000;
    static constexpr std::int64_t kWaitsBetweenArrivals = 6;
    static constexpr std::int64_t kLeastExpected = 2;
    static constexpr std::size_t kLargeTurn = 16;

    void begin_window(std::int64_t now_us, std::int64_t most_us) {
        const std::int64_t length_us = now_us - begun_us_;
        wait_us_ = busiest_ == 0 ? 0 : std::min(most_us, length_us / busiest_ / kWaitsBetweenArrivals);
        if (in_window_ * wait_us_ < kLeastExpected * length_us) wait_us_ = 0;
        begun_us_ = now_us;
        busiest_ = in_window_ = 0;
        ++window_;
    }

    std::uint32_t window_ = 0;
    std::int64_t begun_us_ = 0;
    std::int64_t in_window_ = 0;
    std::int64_t busiest_ = 0;  // the most arrivals of one connection
    std::size_t in_turn_ = 0;
    std::int64_t wait_us_ = 0;
};

}  // namespace keel
