// SPDX-License-Identifier: BSD-3-Clause
//
// TS.ADD, TS.MADD, TS.INCRBY, TS.DECRBY and TS.DEL.
//
// A command is replicated verbatim unless it depended on the clock or on a setting, partly failed, or could mean
// something else to the replica (replication.h).
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>

#include "datatypes/command/growth.h"
#include "datatypes/keyspace/feed_keys.h"
#include "datatypes/timeseries/creation.h"
#include "datatypes/timeseries/replication.h"
#include "datatypes/timeseries/rules/change.h"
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
    "ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current "
    "or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"};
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

// Redis reads a number that is too small for a double as 0.
std::optional<double> parse_underflow(const Context& cx, Bytes text) {
    if (!cx.caller->is_obeyed || text.empty()) return std::nullopt;
    const std::string terminated{text};
    char* end = nullptr;
    const double value = std::strtod(terminated.c_str(), &end);
    return value == 0 && end == terminated.c_str() + terminated.size() ? std::optional{value} : std::nullopt;
}

Result<double> parse_sample_value(const Context& cx, Bytes text) {
    if (const auto value = parse_short_decimal(text)) return *value;
    if (const auto value = parse_double(text); value && std::isfinite(*value) && !is_hexadecimal(text)) return *value;
    if (const auto value = parse_underflow(cx, text)) return *value;
    if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
    if (equal_nocase(text, "nan")) return std::numeric_limits<double>::quiet_NaN();
    return kInvalidValue;
}

Result<Sample> parse_sample(const Context& cx, Bytes time_text, Bytes value_text) {
    KEEL_TRY(const double value, parse_sample_value(cx, value_text));
    KEEL_TRY(const Timestamp time, parse_sample_time(cx, time_text));
    return Sample{time, value};
}

Result<double> resolve_duplicate(const Context& cx, DuplicatePolicy policy, double stored, double added) {
    if (policy == DuplicatePolicy::first) return stored;
    // In the first release, NaN replaced a number.
    if (policy == DuplicatePolicy::last) return std::isnan(added) && !replays_keel(cx) ? stored : added;
    if (policy == DuplicatePolicy::block || std::isnan(stored) != std::isnan(added)) return kDuplicateBlocked;
    if (policy == DuplicatePolicy::sum) return stored + added;
    return policy == DuplicatePolicy::min ? std::min(stored, added) : std::max(stored, added);
}

// Whether the sample is within the limits of IGNORE.
bool is_near_newest(const Series& series, Sample sample) {
    const Sample* const newest = series.last();
    return newest != nullptr && sample.time >= newest->time &&
           sample.time - newest->time <= series.options.ignore_time_ms &&
           std::abs(sample.value - newest->value) <= series.options.ignore_value;
}

// A policy with the same effect as LAST that IGNORE does not apply to, if there is one.
DuplicatePolicy policy_despite_ignore(Sample newest, Sample sample) {
    const bool is_equal = sample.time == newest.time && sample.value == newest.value;
    if (is_equal || !std::isfinite(sample.value)) return DuplicatePolicy::last;
    return sample.value > newest.value ? DuplicatePolicy::max : DuplicatePolicy::min;
}

// A keel primary replicates this step as a command of its own.
bool prepare_late_change(Context& cx, Series& series, Timestamp time) {
    return has_variance_rule(series) && !replays_keel(cx) && recompute_rounded_buckets(cx, series, time);
}

struct Added {
    Timestamp time;          // the reply
    DuplicatePolicy policy;  // for replicas
    bool has_changed = false;
    bool has_recomputed = false;

    [[nodiscard]] bool is_ordinary(DuplicatePolicy requested) const {
        return has_changed && !has_recomputed && policy == requested;
    }
};

Result<Added> add_sample(Context& cx, Series& series, Sample sample, DuplicatePolicy policy) {
    const Sample* const newest = series.last();
    Added added{sample.time, policy};
    if (policy == DuplicatePolicy::last && is_near_newest(series, sample)) {
        if (series.options.duplicate_policy == DuplicatePolicy::last && write_source(cx, series) == nullptr)
            return Added{newest->time, policy};
        added.policy = policy_despite_ignore(*newest, sample);
    }
    if (newest != nullptr && sample.time <= newest->time) {
        if (sample.time < series.retained_from()) return kOlderThanRetention;
        if (const auto stored = sample.time == newest->time ? newest->value : series.samples.find(sample.time)) {
            KEEL_TRY(sample.value, resolve_duplicate(cx, policy, *stored, sample.value));
            if (std::bit_cast<std::uint64_t>(sample.value) == std::bit_cast<std::uint64_t>(*stored)) return added;
        }
        added.has_recomputed = prepare_late_change(cx, series, sample.time);
    }
    store_sample(cx, series, sample);
    added.has_changed = true;
    return added;
}

bool follows_setting(const Series& series) { return series.options.duplicate_policy == DuplicatePolicy::unset; }

DuplicatePolicy policy_of(const Context& cx, const Series& series) {
    return follows_setting(series) ? cx.settings.timeseries.duplicate_policy : series.options.duplicate_policy;
}

void replicate_added(Context& cx, Bytes key, Bytes value, const Added& added) {
    if (added.has_recomputed) replicate_recomputation(cx, key, added.time);
    replicate_sample(cx, {key, added.time, value, added.policy});
}

// TS.ADD key timestamp value [options]
Status ts_add(Context& cx) {
    const Key key = cx.next_key();
    const auto time_text = cx.args.next<Bytes>();
    const auto value_text = cx.args.next<Bytes>();
    KEEL_TRY(const Sample sample, parse_sample(cx, time_text, value_text));
    WriteOptions options;
    KEEL_TRY(options.parse(cx, WriteCommand::add));

    const auto found = write_series(cx, key);
    if (!found) return kNotASeries;
    Series* series = *found;
    const bool is_explicit =
        series != nullptr && time_text != kCurrentTime && !follows_setting(*series) && !options.label_arguments;
    if (series == nullptr) {
        KEEL_TRY(series, create_series_with_rules(cx, key, options));
    } else {
        KEEL_TRY(require_destinations(cx, *series));
    }
    const DuplicatePolicy policy = options.on_duplicate.value_or(policy_of(cx, *series));
    KEEL_TRY(const Added added, add_sample(cx, *series, sample, policy));
    if (added.has_changed) {
        cx.changed(key.text, kSampleAdded);
        if (cx.effects.heard() && !(is_explicit && added.is_ordinary(policy) && is_portable_number(value_text)))
            replicate_added(cx, key.text, portable_number(cx, value_text, sample.value), added);
    }
    cx.reply().integer(added.time);
    return {};
}

struct MaddProgress {
    struct Stored {
        Bytes key;
        Bytes value;
        Added added;
    };
    std::vector<Stored> stored;
    bool is_verbatim = true;
    std::size_t counted_changes = 0;
    std::uint64_t change_bytes = 0;  // that those need until they have been reported
};

constexpr std::uint64_t kChangeBytes = 192;

// Through a tree of rules, one sample can change thousands of series. Each change may become an event in a feed, which is
// then in the stream, in the propagated XADD, and in the buffer of the AOF.
Status check_room_for_rollups(const Context& cx, MaddProgress& progress) {
    constexpr std::uint64_t kEventCopies = 4;
    const std::span<const Change> changes = cx.effects.changes();
    for (const Change& change : changes.subspan(progress.counted_changes)) {
        progress.change_bytes += kChangeBytes;
        if (const NamespaceSettings* const space = namespace_with_feed(cx.db(), change.key))
            progress.change_bytes += kEventCopies * (kChangeBytes + change.key.size() + space->feed_key.size());
    }
    progress.counted_changes = changes.size();
    return check_write_memory(cx, progress.change_bytes);
}

Result<Timestamp> add_next_sample(Context& cx, MaddProgress& progress) {
    const Key key = cx.next_key();
    const auto time_text = cx.args.next<Bytes>();
    const auto value_text = cx.args.next<Bytes>();
    KEEL_TRY(const Sample sample, parse_sample(cx, time_text, value_text));
    Series* const series = write_series(cx, key).value_or(nullptr);
    if (series == nullptr) return kNotASeries;
    if (series->links() != nullptr) {
        KEEL_TRY(check_room_for_rollups(cx, progress));
    }
    if (time_text == kCurrentTime || follows_setting(*series)) progress.is_verbatim = false;
    const DuplicatePolicy policy = policy_of(cx, *series);
    KEEL_TRY(const Added added, add_sample(cx, *series, sample, policy));
    if (added.has_changed) cx.changed(key.text, kSampleAdded);
    if (!cx.effects.heard()) return added.time;
    if (!added.is_ordinary(policy) || !is_portable_number(value_text)) progress.is_verbatim = false;
    if (added.has_changed) progress.stored.push_back({key.text, portable_number(cx, value_text, sample.value), added});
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

// Each sample adds a change for its series and for each of its rules, and may be propagated as a command of its own.
Status check_madd_memory(const Context& cx) {
    constexpr std::uint64_t kPropagatedBytes = 512;
    const std::span<const Bytes> arguments = cx.args.words();
    if (arguments.size() < kManyArguments) return {};
    std::uint64_t bytes = 0;
    for (std::size_t i = 1; i < arguments.size(); i += kArgumentsPerSample) {
        const Series* const series = peek_series(cx.db(), arguments[i]);
        const std::size_t rules = series != nullptr && series->links() != nullptr ? series->links()->rules.size() : 0;
        bytes += (1 + rules) * kChangeBytes + (cx.effects.heard() ? kPropagatedBytes : 0);
    }
    return check_write_memory(cx, bytes);
}

// TS.MADD key timestamp value [key timestamp value ...]
Status ts_madd(Context& cx) {
    if (cx.args.left() % kArgumentsPerSample != 0) return errors::wrong_arity("ts.madd");
    KEEL_TRY(require_madd_destinations(cx));
    KEEL_TRY(check_madd_memory(cx));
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
        for (const auto& [key, value, added] : progress.stored) replicate_added(cx, key, value, added);
    return {};
}

Result<Timestamp> parse_increment_time(const Context& cx, Bytes text) {
    const auto time = cx.caller->is_obeyed ? parse_integer(text) : std::nullopt;
    if (time) return from_redis_time(static_cast<std::uint64_t>(*time));
    return parse_sample_time(cx, text);
}

// Redis applies IGNORE to an increment whatever the policy of the series is.
bool is_ignored_by_peer(Context& cx, const Series& series, Sample sample) {
    return is_near_newest(series, sample) && replays_peer(cx) && write_source(cx, series) == nullptr;
}

// TS.INCRBY and TS.DECRBY key amount [TIMESTAMP timestamp] [options]
Status increment_last(Context& cx, double sign, Event event) {
    const Key key = cx.next_key();
    const auto amount_text = cx.args.next<Bytes>();
    auto amount = parse_double(amount_text);
    if (!amount) amount = parse_underflow(cx, amount_text);
    if (!amount || (!std::isfinite(*amount) && !cx.caller->is_obeyed)) return kInvalidIncrement;
    WriteOptions options;
    KEEL_TRY(options.parse(cx, WriteCommand::increment));
    KEEL_TRY(Timestamp time, parse_increment_time(cx, options.timestamp.value_or(kCurrentTime)));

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
    Added added{newest.time, DuplicatePolicy::last};
    if (!is_ignored_by_peer(cx, *series, sample)) {
        KEEL_TRY(added, add_sample(cx, *series, sample, DuplicatePolicy::last));
    }
    cx.reply().integer(added.time);
    if (!added.has_changed) return {};
    cx.changed(key.text, event);
    if (added.policy != DuplicatePolicy::last) {
        replicate_added(cx, key.text, double_text(sample.value), added);
        return {};
    }
    if (added.has_recomputed) replicate_recomputation(cx, key.text, time);
    cx.effects.replicate_as(cx.db().index(),
                            {sign > 0 ? "TS.INCRBY" : "TS.DECRBY", key.text, portable_number(cx, amount_text, *amount),
                             "TIMESTAMP", integer_text(time)});
    return {};
}

Status ts_incrby(Context& cx) { return increment_last(cx, 1, kIncremented); }
Status ts_decrby(Context& cx) { return increment_last(cx, -1, kDecremented); }

// A deletion corrects the buckets at its two ends, and may reopen the one before.
void prepare_deletion(Context& cx, Series& series, Timestamp from, Timestamp to) {
    if (!has_variance_rule(series)) return;
    const auto deletion = narrow_deletion(series.samples, std::max(from, series.retained_from()), to);
    if (!deletion) return;
    const auto previous = series.samples.first_in(0, deletion->from - 1, Direction::reverse);
    const bool reopens = previous && deletion->to == series.last()->time;
    for (const Timestamp time : {reopens ? previous->time : deletion->from, deletion->from, deletion->to})
        if (prepare_late_change(cx, series, time)) replicate_recomputation(cx, series.key(), time);
}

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
    const Timestamp retained_before = series->retained_from();
    if (const auto last = series->last(); last && from <= last->time && last->time <= to) {
        KEEL_TRY(check_unexpired(cx, *series));
    }
    prepare_deletion(cx, *series, from, to);
    const std::size_t count = delete_samples(cx, *series, from, to);
    if (count > 0) cx.changed(key.text, kSamplesDeleted);
    // Expired samples that were deleted must not return on a replica either.
    if (count > 0 || (series->is_standalone() && from < retained_before)) {
        cx.effects.replicate_as(cx.db().index(), {"TS.DEL", key.text, integer_text(from), integer_text(to)});
        replicate_unexpired(cx, *series, retained_before);
    }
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
