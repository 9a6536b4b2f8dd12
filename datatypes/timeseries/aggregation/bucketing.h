// SPDX-License-Identifier: BSD-3-Clause
//
// A division of time into buckets: of a fixed duration, or of calendar days, weeks, months or years in a time zone.
//
// A bucket starts at the alignment. For calendar buckets, the alignment 0 stands for local midnight at the start of
// 1970 (for weeks: of its first Monday), and all buckets start at the same local time of day. If a clock change skips
// that time, the bucket starts at the change; if it repeats it, at the first occurrence.
//
// Invariant: every timestamp lies in exactly one bucket.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "datatypes/timeseries/sample.h"
#include "protocol/base/result.h"

namespace keel::timeseries {

struct NamedZone;

// Both bounds are inclusive, and are clamped to the range of timestamps.
struct Bucket {
    Timestamp start = 0;
    Timestamp last = 0;

    [[nodiscard]] bool contains(Timestamp time) const { return start <= time && time <= last; }
    // The start of the next bucket, if there is one.
    [[nodiscard]] Timestamp end() const { return last == kMaxTimestamp ? last : last + 1; }
};

// The numbers are saved.
enum class BucketUnit : std::uint8_t { millisecond, day, week, month, year };

class Bucketing {
  public:
    // Validates all arguments. An empty zone means UTC; fixed buckets must have an empty zone. Without
    // `zone_rules`, the zone comes from the system's database.
    static Result<Bucketing> make(BucketUnit unit, std::uint64_t length, Timestamp alignment, Bytes zone = {},
                                  Bytes zone_rules = {});
    // `duration` is a number of milliseconds, or a number with the suffix d, w, mo or y.
    static Result<Bucketing> parse(Bytes duration, Timestamp alignment, Bytes zone = {}, Bytes zone_rules = {});

    [[nodiscard]] bool is_calendar() const { return unit_ != BucketUnit::millisecond; }
    [[nodiscard]] BucketUnit unit() const { return unit_; }
    [[nodiscard]] std::uint64_t length() const { return static_cast<std::uint64_t>(length_); }
    [[nodiscard]] Timestamp alignment() const { return alignment_; }
    // Empty for fixed buckets.
    [[nodiscard]] Bytes zone() const;
    // As ZoneRules::text(). Empty for fixed buckets, for UTC, and after follow_system_zone().
    [[nodiscard]] Bytes zone_rules() const;
    // For a rule from version 0.1.0, which could not load it again with zone rules. Each host then uses its own database.
    void follow_system_zone() { follows_system_zone_ = true; }
    // As parse() accepts it.
    [[nodiscard]] std::string duration_text() const;

    // Calendar buckets take several time zone lookups: keep the result while it contains the next timestamp.
    [[nodiscard]] Bucket bucket_of(Timestamp time) const;
    // The number of buckets from that of `from` to that of `to`, which must not be earlier.
    [[nodiscard]] std::uint64_t count_between(Timestamp from, Timestamp to) const;
    // Whether each of these buckets lies within one bucket of `outer`. UTC offsets from before 2000 are ignored.
    [[nodiscard]] bool nests_in(const Bucketing& outer) const;

  private:
    // Calendar buckets consist of periods: local days or months, numbered from 1970.
    [[nodiscard]] bool counts_months() const { return unit_ >= BucketUnit::month; }
    [[nodiscard]] std::int64_t periods_per_bucket() const;
    [[nodiscard]] std::int64_t period_of(Timestamp time) const;
    [[nodiscard]] std::int64_t start_seconds(std::int64_t index) const;
    [[nodiscard]] std::int64_t index_of(Timestamp time) const;
    Status align_calendar();
    [[nodiscard]] bool fixed_nests_in_calendar(const Bucketing& outer) const;

    std::int64_t length_ = 1;
    Timestamp alignment_ = 0;
    std::shared_ptr<const NamedZone> zone_;
    std::int64_t first_period_ = 0;    // of the bucket with index 0
    std::int32_t offset_seconds_ = 0;  // from the start of a period to the start of a bucket, in local time
    BucketUnit unit_ = BucketUnit::millisecond;
    bool follows_system_zone_ = false;
};

}  // namespace keel::timeseries
