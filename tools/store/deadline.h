// SPDX-License-Identifier: BSD-3-Clause
//
// A time limit on the monotonic clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <climits>

namespace keel::connector {

class Deadline {
  public:
    explicit Deadline(std::int64_t from_now_ms)
        : end_(std::chrono::steady_clock::now() + std::chrono::milliseconds{from_now_ms}) {}

    [[nodiscard]] int remaining_ms() const {
        const auto rest = std::chrono::ceil<std::chrono::milliseconds>(end_ - std::chrono::steady_clock::now());
        return static_cast<int>(std::clamp<std::int64_t>(rest.count(), 0, INT_MAX));
    }
    [[nodiscard]] bool has_passed() const { return remaining_ms() == 0; }

  private:
    std::chrono::steady_clock::time_point end_;
};

}  // namespace keel::connector
