// SPDX-License-Identifier: BSD-3-Clause
//
// ZoneRules: the UTC offset of a time zone at every instant from 1969 on, in a form that can be saved and replicated.
//
// The clock changes are listed up to an end year. A later year has those of the last listed year with the same calendar:
// the same length and first weekday. As text, with all times and offsets in seconds:
//
//     end-year first-offset { time-since-the-previous-change offset }        the first time counts from 1969
//
// Invariants:
//   1. The changes are at least a day apart, which bounds the cost of a lookup, and before the end year.
//   2. The listed years include all 14 calendars.
//
// Not here: names and the system's database (time_zones.h).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::timeseries {

class ZoneRules {
  public:
    static constexpr std::int64_t kFirstYear = 1969;
    // Far enough after the last irregular change that the tz database predicts.
    static constexpr std::int64_t kMaxEndYear = 2200;

    // Times are Unix seconds.
    struct Change {
        std::int64_t time;
        std::int64_t offset;

        bool operator==(const Change&) const = default;
    };
    // An offset, and a later time until which it applies at least.
    struct Span {
        std::int64_t offset;
        std::int64_t end;
    };

    // `changes` are all those from kFirstYear until kMaxEndYear. Only the ones that no earlier year predicts are kept.
    ZoneRules(std::int64_t first_offset, std::vector<Change> changes);
    // Accepts any input.
    [[nodiscard]] static std::optional<ZoneRules> parse(Bytes text);
    [[nodiscard]] std::string text() const;

    [[nodiscard]] Span span_at(std::int64_t time) const;
    // The first instant at which the clocks show `local_seconds` since 1970, or skip that time.
    [[nodiscard]] std::int64_t first_instant_of(std::int64_t local_seconds) const;

    // The Unix time of January 1, in UTC.
    [[nodiscard]] static std::int64_t start_of_year(std::int64_t year);

  private:
    static constexpr std::size_t kCalendars = 14;

    ZoneRules() = default;
    [[nodiscard]] std::vector<Change> changes_within(std::int64_t year) const;
    void set_end_year(std::int64_t year);
    [[nodiscard]] Span listed_span_at(std::int64_t time) const;

    std::int64_t first_offset_ = 0;
    std::vector<Change> changes_;
    std::int64_t end_year_ = 0;
    std::int64_t end_time_ = 0;
    std::array<std::int64_t, kCalendars> last_year_with_{};  // by calendar
};

}  // namespace keel::timeseries
