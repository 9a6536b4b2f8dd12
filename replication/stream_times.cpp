// SPDX-License-Identifier: BSD-3-Clause
#include "replication/stream_times.h"

#include <algorithm>
#include <cstddef>

namespace keel::repl {

void StreamTimes::note(std::uint64_t offset, std::int64_t now_us) {
    constexpr std::int64_t kResolutionUs = 1000;
    constexpr std::size_t kMaxSamples = 1024;
    while (!samples_.empty() && samples_.back().offset >= offset) samples_.pop_back();  // after a full resync
    if (!samples_.empty() && now_us - samples_.back().time_us < kResolutionUs) return;
    if (samples_.size() == kMaxSamples) {  // drops every second sample of the older half
        constexpr std::ptrdiff_t kHalf = kMaxSamples / 2;
        for (std::size_t i = 0; i < kMaxSamples / 4; ++i) samples_[i] = samples_[2 * i];
        samples_.erase(samples_.begin() + kHalf / 2, samples_.begin() + kHalf);
    }
    samples_.push_back({offset, now_us});
}

std::optional<std::int64_t> StreamTimes::time_of(std::uint64_t end) const {
    const auto after =
        std::partition_point(samples_.begin(), samples_.end(), [end](const Sample& one) { return one.offset < end; });
    if (after == samples_.begin()) return std::nullopt;
    return std::prev(after)->time_us;
}

}  // namespace keel::repl
