// SPDX-License-Identifier: BSD-3-Clause
//
// A series in an RDB file. (u: number, d: double, s: string)
//
//     s key; u retention, chunk bytes, encoding, last time; d last value; u samples, duplicate policy;
//     u has source [s key]; u ignore time, d ignore value (since 8); u labels, each s s; u rules, each rule; chunks
//
//     rule   s destination; u bucket length, alignment, aggregator, start of the open bucket or -1,
//            has samples (since 9); the state (redis_rules.h)
//
// A series with a rule that Redis cannot represent is saved as keel-TSDB. That is TSDB-TYPE 9 with another state:
//
//     u bucket unit; s time zone; s its rules (since 2); [4 d PackedState, if it has samples]; u is chained [u settled
//     before; the chunks of each input column]
//
// A series is saved in the oldest version that holds it, so that older releases of Redis and keel can load it.
#include <algorithm>
#include <cmath>
#include <set>

#include "conf/settings/timeseries.h"
#include "datatypes/timeseries/rdb/fields.h"
#include "datatypes/timeseries/rdb/redis_chunks.h"
#include "datatypes/timeseries/rdb/redis_rules.h"
#include "datatypes/timeseries/rules/links.h"
#include "datatypes/timeseries/rules/packed_state.h"
#include "datatypes/timeseries/type.h"

namespace keel::timeseries {

namespace {

constexpr unsigned kOldestVersion = 7;
constexpr unsigned kVersionWithIgnore = 8;
constexpr unsigned kVersionWithNan = 9;
constexpr unsigned kOldestOwnVersion = 1;
constexpr unsigned kOwnVersionWithZoneRules = 2;
constexpr std::uint64_t kPlainEncoding = 1;
constexpr std::uint64_t kCompressedEncoding = 2;
constexpr Timestamp kNoOpenBucket = -1;

struct Layout {
    unsigned version;          // of the fields that both formats have
    unsigned own_version = 0;  // 0: Redis' format

    [[nodiscard]] bool is_own() const { return own_version != 0; }
};

Layout oldest_layout(const Series& series, bool has_nan) {
    const bool has_ignore = series.options.ignore_time_ms != 0 || series.options.ignore_value != 0;
    Layout layout{has_nan ? kVersionWithNan : has_ignore ? kVersionWithIgnore : kOldestVersion};
    for (const Rule& rule : rules_of(series)) {
        if (!rule.bucketing.zone_rules().empty()) return {kVersionWithNan, kOwnVersionWithZoneRules};
        if (!fits_redis_format(rule)) layout = {kVersionWithNan, kOldestOwnVersion};
        if (rule.aggregator >= Aggregator::count_nan || (rule.open && !rule.state.has_value(rule.aggregator)))
            layout.version = kVersionWithNan;
    }
    return layout;
}

void save_header(const Series& series, Layout layout, ModuleSaver& out) {
    const SeriesOptions& options = series.options;
    const Sample last = series.last() == nullptr ? Sample{} : *series.last();
    const auto source = series.source_key();
    save_fields(out, series.key(), options.retention_ms, options.format.max_bytes,
                options.format.is_compressed ? kCompressedEncoding : kPlainEncoding, last.time, last.value,
                series.samples.count_from(0), options.duplicate_policy, source.has_value());
    if (source) out.string(*source);
    if (layout.version >= kVersionWithIgnore) save_fields(out, options.ignore_time_ms, options.ignore_value);
    out.number(series.labels().size());
    for (const Label& label : series.labels()) save_fields(out, label.name, label.value);
}

void save_rule(const Rule& rule, Layout layout, ModuleSaver& out) {
    const bool has_samples = rule.state.has_value(rule.aggregator);
    save_fields(out, rule.destination, rule.bucketing.length(), rule.bucketing.alignment(), rule.aggregator,
                rule.open ? rule.open->start : kNoOpenBucket);
    if (layout.version >= kVersionWithNan) save_fields(out, has_samples);
    if (!layout.is_own()) return save_redis_state(rule, out);
    save_fields(out, rule.bucketing.unit(), rule.bucketing.zone());
    if (layout.own_version >= kOwnVersionWithZoneRules) out.string(rule.bucketing.zone_rules());
    if (has_samples)
        for (const double number : pack_state(rule.aggregator, rule.state)) out.real(number);
    save_fields(out, rule.is_chained());
    if (rule.is_chained()) save_fields(out, rule.settled_before);
}

Status load_header(ModuleLoader& in, Layout layout, Series& series) {
    KEEL_TRY(const Bytes key, in.string());
    series.set_key(key);
    SeriesOptions& options = series.options;
    std::uint64_t chunk_bytes = 0;
    std::uint64_t encoding = 0;
    Sample last;
    std::uint64_t sample_count = 0;
    bool has_source = false;
    KEEL_TRY(load_fields(in, options.retention_ms, chunk_bytes, encoding, last.time, last.value, sample_count,
                         options.duplicate_policy, has_source));
    if (has_source) {
        KEEL_TRY(series.edit_links().source, in.string());
    }
    if (layout.version >= kVersionWithIgnore) {
        KEEL_TRY(load_fields(in, options.ignore_time_ms, options.ignore_value));
        if (options.ignore_value == 0) options.ignore_value = 0;  // -0 would not be saved again
    }
    if (options.retention_ms < 0 || options.duplicate_policy > DuplicatePolicy::sum) return kCorruptSeries;
    // Old releases of Redis accepted any chunk size.
    chunk_bytes = std::clamp<std::uint64_t>(chunk_bytes, kMinChunkBytes, kMaxChunkBytes);
    options.format = {static_cast<std::uint32_t>(chunk_bytes - chunk_bytes % kChunkBytesStep),
                      (encoding & kPlainEncoding) == 0};
    return {};
}

Status load_labels(ModuleLoader& in, Series& series) {
    KEEL_TRY(const std::uint64_t count, in.count(2 * kMinPartBytes));
    Labels labels;
    while (labels.size() < count) {
        Label& label = labels.emplace_back();
        KEEL_TRY(load_fields(in, label.name, label.value));
    }
    series.set_labels(std::move(labels));
    return {};
}

bool have_same_times(const Samples& a, const Samples& b) {
    if (a.stored_count() != b.stored_count()) return false;
    auto other = b.range(0, kMaxTimestamp);
    for (auto cursor = a.range(0, kMaxTimestamp); const Sample* sample = cursor.next();)
        if (sample->time != other.next()->time) return false;
    return true;
}

Status load_own_state(ModuleLoader& in, bool has_samples, Rule& rule) {
    if (has_samples) {
        PackedState numbers{};
        for (double& number : numbers) KEEL_TRY(load_field(in, number));
        rule.state = unpack_state(rule.aggregator, numbers);
    }
    KEEL_TRY(const std::uint64_t is_chained, in.number());
    if (is_chained == 0) return {};
    KEEL_TRY(load_field(in, rule.settled_before));
    if (rule.settled_before < 0 || rule.aggregator == Aggregator::twa) return kCorruptSeries;
    rule.inputs.resize(packed_size(rule.aggregator));
    for (Samples& column : rule.inputs) {
        KEEL_TRY(load_chunks(in, {}, column));
        if (!have_same_times(column, rule.inputs.front())) return kCorruptSeries;
    }
    return {};
}

Status load_rule(ModuleLoader& in, Layout layout, Rule& rule) {
    std::uint64_t length = 0;
    Timestamp alignment = 0;
    Timestamp open_start = 0;
    KEEL_TRY(load_fields(in, rule.destination, length, alignment, rule.aggregator, open_start));
    if (rule.aggregator < Aggregator::min || rule.aggregator > Aggregator::count_all) return kCorruptSeries;
    bool has_samples = true;
    if (layout.version >= kVersionWithNan) {
        KEEL_TRY(load_field(in, has_samples));
    }
    BucketUnit unit = BucketUnit::millisecond;
    std::string zone;
    std::string zone_rules;
    if (layout.is_own()) {
        KEEL_TRY(load_fields(in, unit, zone));
        if (layout.own_version >= kOwnVersionWithZoneRules) {
            KEEL_TRY(load_field(in, zone_rules));
        }
        KEEL_TRY(load_own_state(in, has_samples, rule));
    } else {
        KEEL_TRY(rule.state, load_redis_state(rule.aggregator, in));
    }
    KEEL_TRY(rule.bucketing, Bucketing::make(unit, length, alignment, zone, zone_rules));
    if (zone_rules.empty()) rule.bucketing.follow_system_zone();
    // An aligned first bucket can start before 1970.
    if (open_start != kNoOpenBucket) rule.open = rule.bucketing.bucket_of(std::max<Timestamp>(open_start, 0));
    if (!rule.open || !has_samples || !rule.state.has_value(rule.aggregator)) rule.state = {};
    return {};
}

Status load_rules(ModuleLoader& in, Layout layout, Series& series) {
    KEEL_TRY(const std::uint64_t count, in.count(kMinPartBytes));
    std::set<std::string> destinations;
    for (std::uint64_t i = 0; i < count; ++i) {
        Rule& rule = series.edit_links().rules.emplace_back();
        KEEL_TRY(load_rule(in, layout, rule));
        if (!destinations.insert(rule.destination).second) return kCorruptSeries;
    }
    return {};
}

}  // namespace

Steps Series::save(Saver& out) const {
    ChunkSurvey survey;
    for (Steps steps = survey_chunks(samples, options.format, survey); steps.step();) co_await kEndOfStep;
    const Layout layout = oldest_layout(*this, survey.has_nan);
    ModuleSaver saver{out, layout.is_own() ? kOwnTypeName : kRedisTypeName,
                      layout.is_own() ? layout.own_version : layout.version};
    save_header(*this, layout, saver);
    saver.number(rules_of(*this).size());
    for (const Rule& rule : rules_of(*this)) {
        save_rule(rule, layout, saver);
        for (const Samples& column : rule.inputs) {
            ChunkSurvey inputs;
            for (Steps steps = survey_chunks(column, {}, inputs); steps.step();) co_await kEndOfStep;
            for (Steps steps = save_chunks(column, {}, inputs, saver); steps.step();) co_await kEndOfStep;
        }
    }
    for (Steps steps = save_chunks(samples, options.format, survey, saver); steps.step();) co_await kEndOfStep;
    saver.end();
}

Result<std::unique_ptr<Series>> Series::load(ModuleLoader& in) {
    const bool is_own = in.name() == kOwnTypeName;
    if (in.version() < (is_own ? kOldestOwnVersion : kOldestVersion) ||
        in.version() > (is_own ? kOwnVersionWithZoneRules : kVersionWithNan))
        return in.unsupported_version();
    const Layout layout = is_own ? Layout{kVersionWithNan, in.version()} : Layout{in.version()};
    auto series = std::make_unique<Series>();
    KEEL_TRY(load_header(in, layout, *series));
    KEEL_TRY(load_labels(in, *series));
    KEEL_TRY(load_rules(in, layout, *series));
    KEEL_TRY(load_chunks(in, series->options.format, series->samples));
    // The limit keeps loading linear in the size of the input.
    if (!is_own && rules_of(*series).size() <= kMaxRulesPerSeries)
        for (Rule& rule : rules_of(*series)) rebuild_variance(rule, series->samples);
    return series;
}

}  // namespace keel::timeseries
