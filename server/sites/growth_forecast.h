// SPDX-License-Identifier: BSD-3-Clause
//
// Estimates when a size reaches its limit, from its net growth in the last minute.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <vector>

namespace keel::sites {

class GrowthForecast {
  public:
    // Keeps one sample per second.
    void sample(std::int64_t now_us, std::uint64_t bytes) {
        if (!samples_.empty() && now_us - samples_.back().time_us < kSecondUs) return;
        std::erase_if(samples_, [now_us](const Sample& old) { return now_us - old.time_us > kWindowUs; });
        samples_.push_back({now_us, bytes});
    }

    // At least 1. Nothing if the size has not grown.
    [[nodiscard]] std::optional<std::int64_t> seconds_to_grow_by(std::uint64_t bytes) const {
        constexpr double kMaxSeconds = 1e9;
        if (samples_.empty() || samples_.back().bytes <= samples_.front().bytes) return std::nullopt;
        const auto growth = static_cast<double>(samples_.back().bytes - samples_.front().bytes);
        const double window_s = static_cast<double>(samples_.back().time_us - samples_.front().time_us) / kSecondUs;
        return std::llround(std::clamp(static_cast<double>(bytes) / growth * window_s, 1.0, kMaxSeconds));
    }
    // The same, but 0 if it already does.
    [[nodiscard]] std::optional<std::int64_t> seconds_to_exceed(std::uint64_t limit_bytes, std::uint64_t bytes) const {
        return bytes > limit_bytes ? 0 : seconds_to_grow_by(limit_bytes - bytes);
    }

  private:
    static constexpr std::int64_t kSecondUs = 1'000'000;
    static constexpr std::int64_t kWindowUs = 60 * kSecondUs;

    struct Sample {
        std::int64_t time_us;
        std::uint64_t bytes;
    };

    std::vector<Sample> samples_;  // the oldest first
};

}  // namespace keel::sites
