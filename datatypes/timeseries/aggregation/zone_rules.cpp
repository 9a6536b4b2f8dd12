// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/aggregation/zone_rules.h"

#include <absl/time/civil_time.h>

#include <algorithm>
#include <limits>

#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

constexpr std::int64_t kMinEndYear = ZoneRules::kFirstYear + 28;  // invariant 2
constexpr std::int64_t kMaxOffsetSeconds = std::int64_t{24} * 3600;
// In the tz database, changes are almost a week apart at least.
constexpr std::int64_t kMinSecondsBetweenChanges = std::int64_t{24} * 3600;
constexpr std::size_t kMaxRulesTextBytes = std::size_t{16} * 1024;

std::size_t calendar_of(std::int64_t year) {
    const absl::CivilDay first{year, 1, 1};
    const bool is_leap = absl::CivilDay{year, 2, 29}.month() == 2;
    return 2 * static_cast<std::size_t>(absl::GetWeekday(first)) + (is_leap ? 1 : 0);
}

// Removes the number and the space after it.
std::optional<std::int64_t> take_number(Bytes& text, std::int64_t min, std::int64_t max) {
    const std::size_t size = std::min(text.find(' '), text.size());
    const auto number = parse_integer(text.substr(0, size));
    text.remove_prefix(std::min(size + 1, text.size()));
    return number && min <= *number && *number <= max ? number : std::nullopt;
}

}  // namespace

std::int64_t ZoneRules::start_of_year(std::int64_t year) { return absl::CivilSecond{year} - absl::CivilSecond{}; }

ZoneRules::ZoneRules(std::int64_t first_offset, std::vector<Change> changes)
    : first_offset_(first_offset), changes_(std::move(changes)) {
    std::array<std::vector<Change>, kCalendars> predicted;
    std::int64_t end_year = kMinEndYear;
    for (std::int64_t year = kFirstYear; year < kMaxEndYear; ++year) {
        std::vector<Change> actual = changes_within(year);
        std::vector<Change>& expected = predicted[calendar_of(year)];
        if (actual != expected) end_year = std::max(end_year, year + 1);
        expected = std::move(actual);
    }
    set_end_year(end_year);
    std::erase_if(changes_, [this](const Change& change) { return change.time >= end_time_; });
    changes_.shrink_to_fit();
}

// The offset at the start of the year, then its changes. Times count from that start.
std::vector<ZoneRules::Change> ZoneRules::changes_within(std::int64_t year) const {
    const std::int64_t start = start_of_year(year);
    const std::int64_t end = start_of_year(year + 1);
    std::vector<Change> within;
    for (std::int64_t time = start; time < end;) {
        const Span span = listed_span_at(time);
        within.push_back({time - start, span.offset});
        time = span.end;
    }
    return within;
}

void ZoneRules::set_end_year(std::int64_t year) {
    end_year_ = year;
    end_time_ = start_of_year(year);
    for (std::int64_t listed = kFirstYear; listed < year; ++listed) last_year_with_[calendar_of(listed)] = listed;
}

std::optional<ZoneRules> ZoneRules::parse(Bytes text) {
    if (text.size() > kMaxRulesTextBytes) return std::nullopt;
    const auto end_year = take_number(text, kMinEndYear, kMaxEndYear);
    const auto first_offset = take_number(text, -kMaxOffsetSeconds, kMaxOffsetSeconds);
    if (!end_year || !first_offset) return std::nullopt;
    ZoneRules rules;
    rules.first_offset_ = *first_offset;
    rules.set_end_year(*end_year);
    for (std::int64_t time = start_of_year(kFirstYear); !text.empty();) {
        const std::int64_t min_elapsed = rules.changes_.empty() ? 1 : kMinSecondsBetweenChanges;
        const auto elapsed = take_number(text, min_elapsed, rules.end_time_ - 1 - time);
        const auto offset = take_number(text, -kMaxOffsetSeconds, kMaxOffsetSeconds);
        if (!elapsed || !offset) return std::nullopt;
        time += *elapsed;
        rules.changes_.push_back({time, *offset});
    }
    return rules;
}

std::string ZoneRules::text() const {
    std::string out = integer_text(end_year_) + ' ' + integer_text(first_offset_);
    std::int64_t previous = start_of_year(kFirstYear);
    for (const Change& change : changes_) {
        out += ' ' + integer_text(change.time - previous) + ' ' + integer_text(change.offset);
        previous = change.time;
    }
    return out;
}

ZoneRules::Span ZoneRules::listed_span_at(std::int64_t time) const {
    const auto next = std::ranges::upper_bound(changes_, time, {}, &Change::time);
    return {next == changes_.begin() ? first_offset_ : std::prev(next)->offset,
            next == changes_.end() ? std::numeric_limits<std::int64_t>::max() : next->time};
}

ZoneRules::Span ZoneRules::span_at(std::int64_t time) const {
    if (changes_.empty()) return listed_span_at(time);
    if (time < end_time_) {
        const Span span = listed_span_at(time);
        return {span.offset, std::min(span.end, end_time_)};
    }
    const std::int64_t year = (absl::CivilSecond{} + time).year();
    const std::int64_t listed_year = last_year_with_[calendar_of(year)];
    const std::int64_t shift = start_of_year(year) - start_of_year(listed_year);
    const Span span = listed_span_at(time - shift);
    return {span.offset, std::min(span.end, start_of_year(listed_year + 1)) + shift};
}

std::int64_t ZoneRules::first_instant_of(std::int64_t local_seconds) const {
    for (std::int64_t time = local_seconds - kMaxOffsetSeconds;;) {
        const Span span = span_at(time);
        const std::int64_t instant = std::max(time, local_seconds - span.offset);
        if (instant < span.end) return instant;
        time = span.end;
    }
}

}  // namespace keel::timeseries
