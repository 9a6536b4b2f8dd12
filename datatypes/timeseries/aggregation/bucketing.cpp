// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/aggregation/bucketing.h"

#include <absl/time/civil_time.h>

#include <algorithm>
#include <array>

#include "datatypes/timeseries/aggregation/time_zones.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

constexpr ErrorText kUnparsableDuration{"ERR TSDB: Couldn't parse AGGREGATION"};
constexpr ErrorText kDurationNotPositive{"ERR TSDB: bucketDuration must be greater than zero"};
constexpr ErrorText kCalendarTooLong{"ERR TSDB: a calendar bucket has at most 10000 days, weeks, months or years"};
constexpr ErrorText kZoneNeedsCalendar{"ERR TSDB: TIMEZONE requires a calendar bucket such as 1d, 1w, 1mo or 1y"};
constexpr ErrorText kBadCalendarAlignment{
    "ERR TSDB: calendar buckets must be aligned to a whole second, and months and years to a day from 1 to 28"};

struct UnitDefinition {
    Bytes suffix;
    std::int64_t periods;
};
constexpr auto kBucketUnits = std::to_array<UnitDefinition>({{"", 1}, {"d", 1}, {"w", 7}, {"mo", 1}, {"y", 12}});

constexpr std::uint64_t kMaxCalendarLength = 10000;
constexpr std::int64_t kMsPerSecond = 1000;
constexpr std::int64_t kSecondsPerDay = 86400;
constexpr std::int64_t kDaysInEveryMonth = 28;
constexpr std::int64_t kFirstMonday = 4;
// Many zones had odd offsets before the first year. After the second one, the rules only repeat.
constexpr int kFirstCheckedYear = 2000;
constexpr int kLastCheckedYear = 2040;

std::int64_t floor_divide(std::int64_t value, std::int64_t divisor) {
    return value / divisor - (value % divisor < 0 ? 1 : 0);
}

absl::CivilSecond local_time(const ZoneRules& rules, Timestamp time) {
    const std::int64_t seconds = floor_divide(time, kMsPerSecond);
    return absl::CivilSecond{} + (seconds + rules.span_at(seconds).offset);
}

absl::CivilSecond start_of_period(std::int64_t period, bool is_month) {
    if (is_month) return absl::CivilMonth{} + period;
    return absl::CivilDay{} + period;
}

}  // namespace

Result<Bucketing> Bucketing::make(BucketUnit unit, std::uint64_t length, Timestamp alignment, Bytes zone,
                                  Bytes zone_rules) {
    if (unit > BucketUnit::year || length > std::uint64_t{kMaxTimestamp} || alignment < 0) return kUnparsableDuration;
    if (length == 0) return kDurationNotPositive;
    Bucketing made;
    made.unit_ = unit;
    made.length_ = static_cast<std::int64_t>(length);
    made.alignment_ = alignment;
    if (!made.is_calendar()) {
        if (!zone.empty()) return kZoneNeedsCalendar;
        return made;
    }
    if (length > kMaxCalendarLength) return kCalendarTooLong;
    KEEL_TRY(made.zone_, find_time_zone(zone.empty() ? kUtcName : zone, zone_rules));
    KEEL_TRY(made.align_calendar());
    return made;
}

Result<Bucketing> Bucketing::parse(Bytes duration, Timestamp alignment, Bytes zone, Bytes zone_rules) {
    const std::size_t digits = std::min(duration.find_first_not_of("-0123456789"), duration.size());
    const auto length = parse_integer(duration.substr(0, digits));
    if (!length) return kUnparsableDuration;
    if (*length <= 0) return kDurationNotPositive;
    for (std::size_t unit = 0; unit < kBucketUnits.size(); ++unit) {
        if (equal_nocase(duration.substr(digits), kBucketUnits[unit].suffix))
            return make(static_cast<BucketUnit>(unit), static_cast<std::uint64_t>(*length), alignment, zone,
                        zone_rules);
    }
    return kUnparsableDuration;
}

Status Bucketing::align_calendar() {
    if (alignment_ == 0) {
        first_period_ = unit_ == BucketUnit::week ? kFirstMonday : 0;
        return {};
    }
    first_period_ = period_of(alignment_);
    const absl::CivilSecond local = local_time(zone_->rules, alignment_);
    offset_seconds_ = static_cast<std::int32_t>(local - start_of_period(first_period_, counts_months()));
    if (alignment_ % kMsPerSecond != 0 || offset_seconds_ >= kDaysInEveryMonth * kSecondsPerDay)
        return kBadCalendarAlignment;
    return {};
}

Bytes Bucketing::zone() const { return zone_ == nullptr ? Bytes{} : Bytes{zone_->name}; }

Bytes Bucketing::zone_rules() const {
    return zone_ == nullptr || follows_system_zone_ ? Bytes{} : Bytes{zone_->rules_text};
}

std::string Bucketing::duration_text() const {
    return integer_text(length_).append(kBucketUnits[static_cast<std::size_t>(unit_)].suffix);
}

std::int64_t Bucketing::periods_per_bucket() const {
    return length_ * kBucketUnits[static_cast<std::size_t>(unit_)].periods;
}

std::int64_t Bucketing::period_of(Timestamp time) const {
    const absl::CivilSecond local = local_time(zone_->rules, time);
    return counts_months() ? absl::CivilMonth{local} - absl::CivilMonth{} : absl::CivilDay{local} - absl::CivilDay{};
}

std::int64_t Bucketing::start_seconds(std::int64_t index) const {
    const absl::CivilSecond period = start_of_period(first_period_ + index * periods_per_bucket(), counts_months());
    return zone_->rules.first_instant_of(period - absl::CivilSecond{} + offset_seconds_);
}

std::int64_t Bucketing::index_of(Timestamp time) const {
    if (!is_calendar()) return floor_divide(time - alignment_, length_);
    // The local date is only an estimate: there is the offset, and clocks may be set back across midnight.
    std::int64_t index = floor_divide(period_of(time) - first_period_, periods_per_bucket());
    while (start_seconds(index) > time / kMsPerSecond) --index;
    while (start_seconds(index + 1) <= time / kMsPerSecond) ++index;
    return index;
}

Bucket Bucketing::bucket_of(Timestamp time) const {
    if (!is_calendar()) {
        const std::int64_t remainder = (time - alignment_) % length_;
        const Timestamp start = time - (remainder < 0 ? remainder + length_ : remainder);
        return {std::max<Timestamp>(start, 0), add_checked(start, length_ - 1).value_or(kMaxTimestamp)};
    }
    const std::int64_t index = index_of(time);
    const auto end = mul_checked(start_seconds(index + 1), kMsPerSecond);
    return {std::max<Timestamp>(start_seconds(index), 0) * kMsPerSecond, end ? *end - 1 : kMaxTimestamp};
}

std::uint64_t Bucketing::count_between(Timestamp from, Timestamp to) const {
    return static_cast<std::uint64_t>(index_of(to) - index_of(from)) + 1;
}

bool Bucketing::nests_in(const Bucketing& outer) const {
    if (!is_calendar()) {
        if (outer.is_calendar()) return fixed_nests_in_calendar(outer);
        return outer.length_ % length_ == 0 && (outer.alignment_ - alignment_) % length_ == 0;
    }
    if (zone() != outer.zone()) return false;
    if (unit_ == BucketUnit::day && length_ == 1) return outer.offset_seconds_ % kSecondsPerDay == offset_seconds_;
    return counts_months() == outer.counts_months() && offset_seconds_ == outer.offset_seconds_ &&
           outer.periods_per_bucket() % periods_per_bucket() == 0 &&
           (outer.first_period_ - first_period_) % periods_per_bucket() == 0;
}

// Between two clock changes, calendar buckets start whole days apart. So it suffices to check those around each change.
bool Bucketing::fixed_nests_in_calendar(const Bucketing& outer) const {
    if (kSecondsPerDay * kMsPerSecond % length_ != 0) return false;
    const auto is_boundary = [this](Timestamp time) { return bucket_of(time).start == time; };
    const ZoneRules& rules = outer.zone_->rules;
    const std::int64_t end = ZoneRules::start_of_year(kLastCheckedYear + 1);
    std::int64_t time = rules.first_instant_of(ZoneRules::start_of_year(kFirstCheckedYear));
    for (; time < end; time = rules.span_at(time).end) {
        const Bucket bucket = outer.bucket_of(time * kMsPerSecond);
        if (!is_boundary(bucket.start) || !is_boundary(bucket.end())) return false;
    }
    return true;
}

}  // namespace keel::timeseries
