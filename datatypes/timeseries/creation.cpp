// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/creation.h"

#include "conf/compaction_policy.h"
#include "conf/settings/timeseries.h"
#include "datatypes/extension/extension.h"
#include "datatypes/keyspace/slot.h"
#include "datatypes/timeseries/replication.h"
#include "datatypes/timeseries/rules/links.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

SeriesOptions default_options(const TimeSeriesSettings& settings) {
    return {settings.retention_ms, settings.ignore_time_ms, parse_double(settings.ignore_value).value_or(0),
            ChunkFormat{settings.chunk_bytes}, settings.duplicate_policy};
}

Series* insert_series(Context& cx, const Key& key, const SeriesOptions& options, Labels labels) {
    auto made = std::make_unique<Series>();
    made->options = options;
    made->set_labels(std::move(labels));
    Series* const series = extension::create(cx, key, std::move(made));
    replicate_creation(cx, *series);
    return series;
}

// Null if the destination would belong to another slot.
std::optional<std::string> default_destination(const Context& cx, Bytes source, const DefaultRule& wanted) {
    std::string name = std::string{source} + '_' + wanted.aggregator + '_' + integer_text(wanted.bucket_ms);
    if (wanted.alignment_ms != 0) name += '_' + integer_text(wanted.alignment_ms);
    if (cx.settings.cluster_enabled && slot_of(name) != slot_of(source)) return std::nullopt;
    return name;
}

// Does nothing if the destination exists, or belongs to another slot.
void add_default_rule(Context& cx, Series& source, const DefaultRule& wanted) {
    std::optional<std::string> name = default_destination(cx, source.key(), wanted);
    if (!name) return;
    const Key key{cx.effects.keep(*name)};
    if (cx.write(key) != nullptr) return;
    const std::string duration = integer_text(wanted.bucket_ms);
    const std::string alignment = integer_text(wanted.alignment_ms);

    SeriesOptions options = default_options(cx.settings.timeseries);
    options.retention_ms = wanted.retention_ms;
    options.format = {options.format.max_bytes, cx.settings.timeseries.compress_destinations};
    Labels labels = source.labels();
    labels.push_back({"aggregation", wanted.aggregator});
    labels.push_back({"time_bucket", duration});
    Series* const destination = insert_series(cx, key, options, std::move(labels));
    cx.changed(key.text, kSeriesCreated);

    const auto aggregator = parse_aggregator(wanted.aggregator);
    const auto bucketing = Bucketing::parse(duration, wanted.alignment_ms);
    KEEL_CHECK(aggregator && bucketing);
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): checked above
    add_rule(cx, source, *destination, {*std::move(name), *aggregator, *bucketing});
    cx.effects.replicate_as(cx.db().index(), {"TS.CREATERULE", source.key(), key.text, "AGGREGATION", wanted.aggregator,
                                              duration, alignment});
}

}  // namespace

Result<Series*> create_series(Context& cx, const Key& key, const WriteOptions& options) {
    KEEL_TRY(Labels labels, options.labels(cx.caller->is_obeyed));
    return insert_series(cx, key, options.applied_to(default_options(cx.settings.timeseries)), std::move(labels));
}

Result<Series*> create_series_with_rules(Context& cx, const Key& key, const WriteOptions& options) {
    KEEL_TRY(const auto rules, parse_compaction_policy(cx.settings.timeseries.compaction_policy));
    for (const DefaultRule& rule : rules) {
        if (const auto destination = default_destination(cx, key.text, rule)) {
            KEEL_TRY(cx.key_access().require(*destination, Use::insert));
            if (cx.keyspace.shared.contains(cx.db().index(), *destination))
                return Error{"NOMERGE ts-compaction-policy would create a key that is shared between sites"};
        }
    }
    KEEL_TRY(Series* const series, create_series(cx, key, options));
    for (const DefaultRule& rule : rules) add_default_rule(cx, *series, rule);
    return series;
}

}  // namespace keel::timeseries
