// SPDX-License-Identifier: BSD-3-Clause
//
// The slowest recent requests, by RequestTrace::active_ns. Unlike in a log of the latest ones, a flood of slightly slow
// or sampled requests does not displace an outlier.
//
// Invariants:
//   1. Time is divided into windows, each of which keeps its kCapacity slowest requests in a heap.
//   2. The result covers the current window and the one before it.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "server/metrics/request_trace.h"

namespace keel {

class SlowestRequests {
  public:
    static constexpr std::size_t kCapacity = 128;
    static constexpr std::int64_t kWindowUs = 600'000'000;

    // Whether add() would keep such a request. Times are Unix times.
    [[nodiscard]] bool accepts(std::uint64_t active_ns, std::int64_t now_us) const;
    void add(const RequestTrace& trace, std::int64_t now_us);
    // The slowest first. The pointers are valid until the next change.
    [[nodiscard]] std::vector<const RequestTrace*> list(std::size_t count, std::int64_t now_us) const;
    void clear() { windows_ = {}; }

  private:
    struct Window {
        std::int64_t number = 0;
        std::vector<RequestTrace> heap;  // the fastest at the front
    };
    std::array<Window, 2> windows_;  // by the parity of their number
};

}  // namespace keel
