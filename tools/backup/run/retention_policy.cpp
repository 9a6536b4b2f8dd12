// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/retention_policy.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <tuple>

namespace keel::backup {

namespace {

constexpr std::int64_t kDayMs = 86'400'000;

// Days are counted from 1970-01-01, a Thursday. Each function returns the first day of the next period.
std::int64_t next_day(std::int64_t day) { return day + 1; }
std::int64_t next_week(std::int64_t day) { return day + 7 - (day + 3) % 7; }
std::int64_t next_month(std::int64_t day) {
    const std::chrono::year_month_day date{std::chrono::sys_days{std::chrono::days{day}}};
    return std::chrono::sys_days{(date.year() / date.month() + std::chrono::months{1}) / 1}.time_since_epoch().count();
}

}  // namespace

std::int64_t RetentionPolicy::calendar_span_ms() const { return std::max({days, 7 * weeks, 31 * months}) * kDayMs; }

std::vector<RetainedPoint> select_points(std::vector<RestorePoint> points, const RetentionPolicy& policy) {
    std::ranges::sort(points, {}, [](const RestorePoint& one) {
        return std::tuple{one.time / kDayMs, one.replay_ms, one.time};
    });
    std::map<UnixMs, UnixMs> period_ends;
    const auto select = [&](std::int64_t count, std::int64_t (*next_period)(std::int64_t)) {
        std::map<std::int64_t, UnixMs> firsts;
        for (const RestorePoint& point : points) firsts.emplace(next_period(point.time / kDayMs), point.time);
        for (auto period = firsts.rbegin(); period != firsts.rend() && count > 0; ++period, --count)
            period_ends[period->second] = std::max(period_ends[period->second], period->first * kDayMs);
    };
    select(policy.days, next_day);
    select(policy.weeks, next_week);
    select(policy.months, next_month);
    std::vector<RetainedPoint> selected;
    selected.reserve(period_ends.size());
    for (const auto& [time, end] : period_ends) selected.push_back({time, end});
    return selected;
}

}  // namespace keel::backup
