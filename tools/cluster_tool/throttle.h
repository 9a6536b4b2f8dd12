// SPDX-License-Identifier: BSD-3-Clause
//
// Paces a migration by the latency of its source and target. A move is split into batches, each of which is one atomic
// slot migration. After a batch with high latency, the next is half as large, and follows a pause that doubles each
// time.
#pragma once

#include <algorithm>
#include <vector>

namespace keel::cluster_tool {

// The value below which this fraction of the samples lies; 0 if there are none.
[[nodiscard]] inline double quantile(std::vector<double> samples, double fraction) {
    if (samples.empty()) return 0;
    std::sort(samples.begin(), samples.end());
    return samples[static_cast<std::size_t>(fraction * static_cast<double>(samples.size() - 1))];
}

class Throttle {
  public:
    static constexpr double kMinBatchBytes = 4 << 20;
    static constexpr double kFirstBatchBytes = 16 << 20;
    static constexpr double kMaxBatchBytes = 256 << 20;
    static constexpr double kMinPauseSeconds = 0.25;
    static constexpr double kMaxPauseSeconds = 4;

    explicit Throttle(double max_rise_ms) : max_rise_ms_(max_rise_ms) {}

    // `rise_ms` is the latency during the batch, minus the latency before the move.
    void record_batch(double rise_ms) {
        const bool is_slow = rise_ms > max_rise_ms_;
        batch_bytes_ = std::clamp(is_slow ? batch_bytes_ / 2 : batch_bytes_ * 2, kMinBatchBytes, kMaxBatchBytes);
        pause_s_ = is_slow ? std::clamp(pause_s_ * 2, kMinPauseSeconds, kMaxPauseSeconds) : 0;
    }
    [[nodiscard]] double batch_bytes() const { return batch_bytes_; }
    [[nodiscard]] double pause_s() const { return pause_s_; }

  private:
    double max_rise_ms_;
    double batch_bytes_ = kFirstBatchBytes;
    double pause_s_ = 0;
};

}  // namespace keel::cluster_tool
