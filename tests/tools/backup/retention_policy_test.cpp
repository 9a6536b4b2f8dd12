// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/retention_policy.h"

#include <catch2/catch.hpp>

#include "tools/backup/time_text.h"

namespace keel::backup {

TEST_CASE("backup retention: pruning every day keeps the first snapshot of each of the last days, weeks and months") {
    const RetentionPolicy policy{.days = 2, .weeks = 3, .months = 3};
    const UnixMs start = parse_time("2027-11-20T01:00:00Z").value_or(0);
    std::vector<RestorePoint> points;
    for (UnixMs time = start; time_text(time) < "2028-03-03"; time += 86'400'000) {
        points.push_back({time + 3'600'000, 0});
        points.push_back({time, 0});
        const std::vector<RetainedPoint> selected = select_points(points, policy);
        points.clear();
        for (const RetainedPoint& point : selected) points.push_back({point.time, 0});
    }
    std::string kept;
    for (const RetainedPoint& point : select_points(points, policy))
        kept += time_text(point.time).substr(5, 8) + '-' + time_text(point.period_end).substr(5, 5) + ' ';
    CHECK(kept ==
          "01-01T01-02-01 02-01T01-03-01 02-14T01-02-21 02-21T01-02-28 02-28T01-03-06 03-01T01-04-01 03-02T01-03-03 ");
}

TEST_CASE("backup retention: of a day's times in a cluster, the one that needs the fewest writes is kept") {
    const auto selected = select_points({{1000, 86'000'000}, {3000, 2000}, {90'000'000, 0}}, {.weeks = 1});
    REQUIRE(selected.size() == 1);
    CHECK(selected[0].time == 3000);
}

}  // namespace keel::backup
