// SPDX-License-Identifier: BSD-3-Clause
//
// Measures the rate of a counter against a clock, although the process can be preempted between any two readings. The
// result is used for as long as the server runs, and time limits depend on it.
#pragma once

#include <cstdint>
#include <optional>

namespace keel {

// Returns the nanoseconds per tick in 32.32 fixed point, or nothing if the counter does not advance. Takes about 2 ms.
template <typename ReadTicks, typename ReadNs>
[[nodiscard]] std::optional<std::uint64_t> measure_tick_scale(ReadTicks read_ticks, ReadNs read_ns) {
    struct Sample {
        std::uint64_t ticks = 0;
        std::uint64_t ns = 0;
        std::uint64_t uncertainty = UINT64_MAX;  // in ticks
    };
    // A preemption shows as a wide interval between the two readings of the counter.
    const auto take_sample = [&] {
        constexpr int kAttempts = 16;
        Sample best;
        for (int i = 0; i < kAttempts; ++i) {
            const std::uint64_t before = read_ticks();
            const std::uint64_t ns = read_ns();
            const std::uint64_t width = read_ticks() - before;
            if (width < best.uncertainty) best = {before + width / 2, ns, width};
        }
        return best;
    };
    constexpr std::uint64_t kMeasureNs = 2'000'000;
    const Sample start = take_sample();
    while (read_ns() - start.ns < kMeasureNs) {
    }
    const Sample end = take_sample();
    if (end.ticks <= start.ticks) return std::nullopt;
    __extension__ using Wide = unsigned __int128;
    return static_cast<std::uint64_t>((Wide{end.ns - start.ns} << 32) / (end.ticks - start.ticks));
}

}  // namespace keel
