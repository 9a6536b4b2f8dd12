// SPDX-License-Identifier: BSD-3-Clause
//
// TS.ADD, TS.MADD, TS.INCRBY, TS.DECRBY and TS.DEL.
//
// A command is replicated verbatim unless it depended on the clock or on a setting, or partly failed.
#include <algorithm>
#include <bit>
#include <cmath>

#include "datatypes/timeseries/creation.h"
#include "datatypes/timeseries/rules/compaction.h"
#include "datatypes/timeseries/rules/link_access.h"
#include "datatypes/timeseries/rules/links.h"
#include "datatypes/timeseries/type.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

constexpr Event kSampleAdded{kNotifyModule, "ts.add"};
constexpr Event kIncremented{kNotifyModule, "ts.incrby"};
constexpr Event kDecremented{kNotifyModule, "ts.decrby"};
constexpr Event kSamplesDeleted{kNotifyModule, "ts.del"};

constexpr ErrorText kInvalidValue{"ERR TSDB: invalid value"};
constexpr ErrorText kInvalidTime{"ERR TSDB: invalid timestamp"};
constexpr ErrorText kNegativeTime{"ERR TSDB: invalid timestamp, must be a nonnegative integer"};
constexpr ErrorText kNotASeries{"ERR TSDB: the key is not a TSDB key"};
constexpr ErrorText kOlderThanRetention{"ERR TSDB: Timestamp is older than retention"};
constexpr ErrorText kDuplicateBlocked{
    "ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode"};
constexpr ErrorText kDuplicateNan{"ERR TSDB: Error at upsert, MIN, MAX and SUM cannot combine NaN with a number"};
constexpr ErrorText kInvalidIncrement{"ERR TSDB: invalid increase/decrease value"};
constexpr ErrorText kIncrementOfNan{"ERR TSDB: cannot increment/decrement NaN value"};
constexpr ErrorText kIncrementInThePast{
    "TSDB: timestamp must be equal to or higher than the maximum existing timestamp"};
constexpr ErrorText kInvalidDeleteFrom{"ERR TSDB: wrong fromTimestamp"};
constexpr ErrorText kInvalidDeleteTo{"ERR TSDB: wrong toTimestamp"};
constexpr ErrorText kDeleteBeyondRetention{
    "ERR TSDB: When a series has compactions, deleting samples or compaction buckets beyond the series retention "
    "period is not possible"};

constexpr Bytes kCurrentTime = "*";
constexpr std::size_t kArgumentsPerSample = 3;

Result<Timestamp> parse_sample_time(const Context& cx, Bytes text) {
    if (text == kCurrentTime) return cx.now();
    const auto time = parse_integer(text);
    if (!time) return kInvalidTime;
    if (*time < 0) return kNegativeTime;
    return *time;
}

Result<double> parse_sample_value(Bytes text) {
    if (const auto value = parse_short_decimal(text)) return *value;
    if (const auto value = parse_double(text); value && std::isfinite(*value) && !is_hexadecimal(text)) return *value;
    if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
    if (equal_nocase(text, "nan")) return std::numeric_limits<double>::quiet_NaN();
    return kInvalidValue;
}

Result<Sample> parse_sample(const Context& cx, Bytes time_text, Bytes value_text) {
    KEEL_TRY(const double value, parse_sample_value(value_text));
    KEEL_TRY(const Timestamp time, parse_sample_time(cx, time_text));
    return Sample{time, value};
}

Result<double> resolve_duplicate(DuplicatePolicy policy, double stored, double added) {
    if (policy == DuplicatePolicy::first) return stored;
    if (policy == DuplicatePolicy::last) return added;
    if (policy == DuplicatePolicy::block) return kDuplicateBlocked;
    if (std::isnan(stored) != std::isnan(added)) return kDuplicateNan;
    if (policy == DuplicatePolicy::sum) return stored + added;
    return policy == DuplicatePolicy::min ? std::min(stored, added) : std::max(stored, added);
}

bool is_ignored(Context& cx, const Series& series, Sample newest, Sample sample) {
    const SeriesOptions& options = series.options;
    return options.duplicate_policy == DuplicatePolicy::last && sample.time >= newest.time &&
           sample.time - newest.time <= options.ignore_time_ms &&
           std::abs(sample.value - newest.value) <= options.ignore_value && write_source(cx, series) == nullptr;
}

struct Added {
    Timestamp time;  // the reply
    bool has_changed;
};

Result<Added> add_sample(Context& cx, Series& series, Sample sample, DuplicatePolicy policy) {
    const Sample* const newest = series.last();
    if (newest != nullptr && policy == DuplicatePolicy::last && is_ignored(cx, series, *newest, sample))
        return Added{newest->time, false};
    if (newest != nullptr && sample.time <= newest->time) {
        if (sample.time < series.retained_from()) return kOlderThanRetention;
        if (const auto stored = sample.time == newest->time ? newest->value : series.samples.find(sample.time)) {
            KEEL_TRY(sample.value, resolve_duplicate(policy, *stored, sample.value));
            if (std::bit_cast<std::uint64_t>(sample.value) == std::bit_cast<std::uint64_t>(*stored))
                return Added{sample.time, false};
        }
    }
    store_sample(cx, series, sample);
    return Added{sample.time, true};
}

bool follows_setting(const Series& series) { return series.options.duplicate_policy == DuplicatePolicy::unset; }

DuplicatePolicy policy_of(const Context& cx, const Series& series) {
    return follows_setting(series) ? cx.settings.timeseries.duplicate_policy : series.options.duplicate_policy;
}

struct StoredSample {
    Bytes key;
    Timestamp time;
    Bytes value;
    DuplicatePolicy policy;
};

void replicate_sample(Context& cx, const StoredSample& sample) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(cx.db().index(), {"TS.ADD", sample.key, integer_text(sample.time), sample.value,
                                              "ON_DUPLICATE", policy_name(sample.policy)});
}

// TS.ADD key timestamp value [options]
Status ts_add(Context& cx) {
    const Key key = cx.next_key();
    const auto time_text = cx.args.next<Bytes>();
    const auto value_text = cx.args.next<Bytes>();
    KEEL_TRY(const Sample sample, parse_sample(cx, time_text, value_text));
    WriteOptions options;
    KEEL_TRY(options.parse(cx.args, WriteCommand::add, cx.caller->is_obeyed));

    const auto found = write_series(cx, key);
    if (!found) return kNotASeries;
    Series* series = *found;
    const bool is_verbatim = series != nullptr && time_text != kCurrentTime && !follows_setting(*series);
    if (series == nullptr) {
        KEEL_TRY(series, create_series_with_rules(cx, key, options));
    } else {
        KEEL_TRY(require_destinations(cx, *series));
    }
    const DuplicatePolicy policy = options.on_duplicate.value_or(policy_of(cx, *series));
    KEEL_TRY(const Added added, add_sample(cx, *series, sample, policy));
    if (added.has_changed) {
        cx.changed(key.text, kSampleAdded);
        if (!is_verbatim) replicate_sample(cx, {key.text, sample.time, value_text, policy});
    }
    cx.reply().integer(added.time);
    return {};
}

struct MaddProgress {
    std::vector<StoredSample> stored;
    bool is_verbatim = true;
};

Result<Timestamp> add_next_sample(Context& cx, MaddProgress& progress) {
    const Key key = cx.next_key();
    const auto time_text = cx.args.next<Bytes>();
    const auto value_text = cx.args.next<Bytes>();
    KEEL_TRY(const Sample sample, parse_sample(cx, time_text, value_text));
    Series* const series = write_series(cx, key).value_or(nullptr);
    if (series == nullptr) return kNotASeries;
    if (time_text == kCurrentTime || follows_setting(*series)) progress.is_verbatim = false;
    const DuplicatePolicy policy = policy_of(cx, *series);
    KEEL_TRY(const Added added, add_sample(cx, *series, sample, policy));
    if (added.has_changed) {
        cx.changed(key.text, kSampleAdded);
        if (cx.effects.heard()) progress.stored.push_back({key.text, sample.time, value_text, policy});
    }
    return added.time;
}

Status require_madd_destinations(const Context& cx) {
    const KeyAccess access = cx.key_access();
    if (!access.is_restricted()) return {};
    const std::span<const Bytes> arguments = cx.args.words();
    for (std::size_t i = 1; i < arguments.size(); i += kArgumentsPerSample) {
        if (const Series* const series = peek_series(cx.db(), arguments[i])) {
            KEEL_TRY(require_destinations(access, cx.db(), *series));
        }
    }
    return {};
}

// TS.MADD key timestamp value [key timestamp value ...]
Status ts_madd(Context& cx) {
    if (cx.args.left() % kArgumentsPerSample != 0) return errors::wrong_arity("ts.madd");
    KEEL_TRY(require_madd_destinations(cx));
    cx.reply().array(cx.args.left() / kArgumentsPerSample);
    MaddProgress progress;
    while (cx.args.more()) {
        const Result<Timestamp> time = add_next_sample(cx, progress);
        if (!time) progress.is_verbatim = false;
        // Redis also replicates the samples that failed, and an error reply would stop the replica.
        if (time)
            cx.reply().integer(*time);
        else if (cx.caller->is_obeyed)
            cx.reply().null();
        else
            cx.reply().error(time.error());
    }
    if (!progress.is_verbatim)
        for (const StoredSample& sample : progress.stored) replicate_sample(cx, sample);
    return {};
}

// TS.INCRBY and TS.DECRBY key amount [TIMESTAMP timestamp] [options]
Status increment_last(Context& cx, double sign, Event event) {
    const Key key = cx.next_key();
    const auto amount_text = cx.args.next<Bytes>();
    const auto amount = parse_double(amount_text);
    if (!amount || (!std::isfinite(*amount) && !cx.caller->is_obeyed)) return kInvalidIncrement;
    WriteOptions options;
    KEEL_TRY(options.parse(cx.args, WriteCommand::increment, cx.caller->is_obeyed));
    const Bytes time_text = options.timestamp.value_or(kCurrentTime);
    KEEL_TRY(Timestamp time, parse_sample_time(cx, time_text));

    KEEL_TRY(Series * series, write_series(cx, key));
    const Sample newest = series == nullptr || series->last() == nullptr ? Sample{} : *series->last();
    // Redis does not replicate its time, and its clock may be ahead.
    if (cx.caller->is_obeyed) time = std::max(time, newest.time);
    if (time < newest.time) return kIncrementInThePast;
    if (std::isnan(newest.value)) return kIncrementOfNan;
    if (series == nullptr) {
        KEEL_TRY(series, create_series_with_rules(cx, key, options));
    } else {
        KEEL_TRY(require_destinations(cx, *series));
    }
    const Sample sample{time, newest.value + sign * *amount};
    KEEL_TRY(const Added added, add_sample(cx, *series, sample, DuplicatePolicy::last));
    if (added.has_changed) {
        cx.changed(key.text, event);
        cx.effects.replicate_as(cx.db().index(), {sign > 0 ? "TS.INCRBY" : "TS.DECRBY", key.text, amount_text,
                                                  "TIMESTAMP", integer_text(time)});
    }
    cx.reply().integer(added.time);
    return {};
}

Status ts_incrby(Context& cx) { return increment_last(cx, 1, kIncremented); }
Status ts_decrby(Context& cx) { return increment_last(cx, -1, kDecremented); }

// TS.DEL key fromTimestamp toTimestamp
Status ts_del(Context& cx) {
    const Key key = cx.next_key();
    const Timestamp from = cx.args.accept("-") ? 0 : parse_integer(cx.args.next<Bytes>()).value_or(-1);
    const Timestamp to = cx.args.accept("+") ? kMaxTimestamp : parse_integer(cx.args.next<Bytes>()).value_or(-1);
    if (from < 0) return kInvalidDeleteFrom;
    if (to < 0) return kInvalidDeleteTo;
    KEEL_TRY(Series* const series, write_existing_series(cx, key));
    KEEL_TRY(require_destinations(cx, *series));
    if (from < series->retained_from() && !cx.caller->is_obeyed) {
        for (const Rule& rule : rules_of(*series))
            if (write_destination(cx, *series, rule) != nullptr) return kDeleteBeyondRetention;
    }
    const std::size_t count = delete_samples(cx, *series, from, to);
    if (count > 0) cx.changed(key.text, kSamplesDeleted);
    cx.reply().integer(static_cast<std::int64_t>(count));
    return {};
}

constexpr Bytes kIncrementSyntax =
    "key value:double [TIMESTAMP timestamp] [ENCODING encoding=(COMPRESSED|UNCOMPRESSED)] [RETENTION "
    "milliseconds:integer] [CHUNK_SIZE bytes:integer] [DUPLICATE_POLICY policy=(BLOCK|FIRST|LAST|MIN|MAX|SUM)] [IGNORE "
    "max-time-diff:integer max-value-diff:double] [LABELS label value [label value ...]]";

constexpr CommandSpec kSampleRows[] = {
    {.name = "ts.add",
     .run = ts_add,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = one_key(Use::rw | Use::update),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(M) where M is the number of compaction rules",
     .summary = "Adds a sample to a time series. Creates the key if it does not exist.",
     .syntax = "key timestamp value:double [ENCODING encoding=(COMPRESSED|UNCOMPRESSED)] [RETENTION "
               "milliseconds:integer] [CHUNK_SIZE bytes:integer] [DUPLICATE_POLICY "
               "policy=(BLOCK|FIRST|LAST|MIN|MAX|SUM)] [IGNORE max-time-diff:integer max-value-diff:double] "
               "[ON_DUPLICATE override=(BLOCK|FIRST|LAST|MIN|MAX|SUM)] [LABELS label value [label value ...]]"},
    {.name = "ts.madd",
     .run = ts_madd,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = key_range(Use::rw | Use::update, 1, -1, kArgumentsPerSample),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(N*M) where N is the number of samples and M the number of compaction rules",
     .summary = "Adds samples to one or more existing time series.",
     .syntax = "key timestamp value:double [key timestamp value:double ...]"},
    {.name = "ts.incrby",
     .run = ts_incrby,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = one_key(Use::change),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(M) where M is the number of compaction rules",
     .summary = "Stores the last value of a time series plus a number as its newest sample.",
     .syntax = kIncrementSyntax},
    {.name = "ts.decrby",
     .run = ts_decrby,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = one_key(Use::change),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(M) where M is the number of compaction rules",
     .summary = "Stores the last value of a time series minus a number as its newest sample.",
     .syntax = kIncrementSyntax},
    {.name = "ts.del",
     .run = ts_del,
     .arity = exactly(4),
     .flags = Flag::write,
     .categories = Category::timeseries,
     .keys = one_key(Use::rw | Use::erase),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of deleted samples",
     .summary = "Deletes the samples of a time series between two timestamps.",
     .syntax = "key from-timestamp to-timestamp"},
};

}  // namespace

constinit const std::span<const CommandSpec> kSampleCommands{kSampleRows};

}  // namespace keel::timeseries
