// SPDX-License-Identifier: BSD-3-Clause
//
// What retention keeps: every time of a recent period, and before that one time in each of some days, weeks and months.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "protocol/base/clock.h"

namespace keel::backup {

// As the user gave them. An omitted count comes from the archive (stored_policy.h).
struct RetentionOptions {
    std::int64_t keep_ms = 7 * 86'400'000;
    std::optional<std::int64_t> days;
    std::optional<std::int64_t> weeks;
    std::optional<std::int64_t> months;
};

struct RetentionPolicy {
    static constexpr std::int64_t kMaxCount = 750;  // keeps a retention record within the size of a header

    std::int64_t keep_ms = 0;
    std::int64_t days = 0;
    std::int64_t weeks = 0;
    std::int64_t months = 0;

    // How far the days, weeks and months reach back if each has a snapshot. 0 without them.
    [[nodiscard]] std::int64_t calendar_span_ms() const;
};

// A restorable time directly after a snapshot.
struct RestorePoint {
    UnixMs time = 0;
    std::int64_t replay_ms = 0;  // the writes that it needs: of the other shards, whose snapshots are older
};

struct RetainedPoint {
    UnixMs time = 0;
    UnixMs period_end = 0;  // of the longest period that it stands for; exclusive
};

// One point for each of the last days, weeks and months that have one. Periods are in UTC, and weeks begin on Monday.
// It is the point with the least replay on the period's first day, so the choice stays when the others are deleted.
[[nodiscard]] std::vector<RetainedPoint> select_points(std::vector<RestorePoint> points, const RetentionPolicy& policy);

}  // namespace keel::backup
