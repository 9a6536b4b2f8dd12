// SPDX-License-Identifier: BSD-3-Clause
//
// TS.CREATE, TS.ALTER, TS.CREATERULE and TS.DELETERULE.
#include "datatypes/timeseries/creation.h"
#include "datatypes/timeseries/query/hooks.h"
#include "datatypes/timeseries/replication.h"
#include "datatypes/timeseries/rules/compaction.h"
#include "datatypes/timeseries/rules/link_access.h"
#include "datatypes/timeseries/rules/links.h"
#include "datatypes/timeseries/type.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

constexpr Event kSeriesAltered{kNotifyModule, "ts.alter"};
constexpr Event kSourceLinked{kNotifyModule, "ts.createrule:src"};
constexpr Event kDestinationLinked{kNotifyModule, "ts.createrule:dest"};
constexpr Event kSourceUnlinked{kNotifyModule, "ts.deleterule:src"};
constexpr Event kDestinationUnlinked{kNotifyModule, "ts.deleterule:dest"};

constexpr ErrorText kSeriesExists{"ERR TSDB: key already exists"};
constexpr ErrorText kRuleToItself{"ERR TSDB: the source key and destination key should be different"};
constexpr ErrorText kUnknownRuleAggregator{"ERR TSDB: Unknown aggregation type"};
constexpr ErrorText kBadRuleAlignment{"ERR TSDB: Couldn't parse alignTimestamp"};
constexpr ErrorText kNoSuchRule{"ERR TSDB: compaction rule does not exist"};

// TS.CREATE key [options]
Status ts_create(Context& cx) {
    const Key key = cx.next_key();
    WriteOptions options;
    KEEL_TRY(options.parse(cx, WriteCommand::create));
    if (cx.write(key) != nullptr) return kSeriesExists;
    KEEL_TRY(create_series(cx, key, options));
    cx.changed(key.text, kSeriesCreated);
    cx.reply().ok();
    return {};
}

// Expired samples stay until later writes delete them, so a shorter retention can be undone.
void set_options(Context& cx, Series& series, const SeriesOptions& options, bool keeps_expired) {
    if (!keeps_expired)
        apply_retention(cx, series);
    else if (options.retention_ms != series.options.retention_ms)
        settle_trimmed_buckets(cx, series);
    series.options = options;
    if (!keeps_expired) apply_retention(cx, series);
}

Status recompute_bucket(Context& cx, const Key& key, Series& series, Timestamp time) {
    KEEL_TRY(require_destinations(cx, series));
    if (!recompute_rounded_buckets(cx, series, time)) return {};
    cx.changed(key.text, kSeriesAltered);
    replicate_recomputation(cx, key.text, time);
    return {};
}

// TS.ALTER key [options]
Status ts_alter(Context& cx) {
    const Key key = cx.next_key();
    WriteOptions options;
    KEEL_TRY(options.parse(cx, WriteCommand::alter));
    KEEL_TRY(Labels labels, options.labels(cx.caller->is_obeyed));
    KEEL_TRY(Series* const series, write_existing_series(cx, key));
    if (options.recomputed_time) {
        KEEL_TRY(recompute_bucket(cx, key, *series, *options.recomputed_time));
    }

    const SeriesOptions altered = options.applied_to(series->options);
    const bool has_new_options = altered != series->options;
    const bool has_new_labels = options.label_arguments && labels != series->labels();
    const bool keeps_expired = !has_new_options || options.keeps_expired || !replays_keel(cx);
    const Timestamp retained_before = series->retained_from();
    if (altered.retention_ms == 0 || altered.retention_ms > series->options.retention_ms) {
        KEEL_TRY(check_unexpired(cx, *series));
    }
    if (has_new_options) set_options(cx, *series, altered, keeps_expired);
    if (has_new_labels) {
        before_relabel(cx.db(), *series);
        series->set_labels(std::move(labels));
        after_relabel(cx.db(), *series);
    }
    if (has_new_options || has_new_labels) {
        cx.changed(key.text, kSeriesAltered);
        replicate_alteration(cx, *series, has_new_labels, keeps_expired);
        replicate_unexpired(cx, *series, retained_before);
    }
    cx.reply().ok();
    return {};
}

// AGGREGATION aggregator bucketDuration [alignTimestamp] [TIMEZONE zone [ZONERULES text]]
Result<Rule> parse_rule(Args& args, Bytes destination, bool is_replayed) {
    if (!args.accept("AGGREGATION") || args.left() < 2) return errors::wrong_arity("ts.createrule");
    const auto aggregator = parse_aggregator(args.next<Bytes>());
    if (!aggregator) return kUnknownRuleAggregator;
    const auto duration = args.next<Bytes>();
    const bool has_alignment = args.more() && !equal_nocase(args.peek(), "TIMEZONE");
    const Timestamp alignment = has_alignment ? parse_integer(args.next<Bytes>()).value_or(-1) : 0;
    if (alignment < 0) return kBadRuleAlignment;
    const Bytes zone = args.accept("TIMEZONE") ? args.next<Bytes>() : Bytes{};
    const Bytes zone_rules = !zone.empty() && args.accept(kZoneRulesOption) ? args.next<Bytes>() : Bytes{};
    KEEL_TRY(args.done());
    KEEL_TRY(Bucketing bucketing, Bucketing::parse(duration, alignment, zone, zone_rules));
    if (is_replayed && zone_rules.empty()) bucketing.follow_system_zone();
    return Rule{std::string{destination}, *aggregator, bucketing};
}

void replicate_zone_rules(Context& cx, Bytes source, const Rule& rule) {
    const Bucketing& buckets = rule.bucketing;
    if (buckets.zone_rules().empty()) return;
    cx.effects.replicate_as(cx.db().index(),
                            {"TS.CREATERULE", source, rule.destination, "AGGREGATION", aggregator_name(rule.aggregator),
                             buckets.duration_text(), integer_text(buckets.alignment()), "TIMEZONE", buckets.zone(),
                             kZoneRulesOption, buckets.zone_rules()});
}

// TS.CREATERULE source destination AGGREGATION aggregator duration [alignment] [TIMEZONE zone [ZONERULES text]]
// Version 0.1.0 does not know the ZONERULES that are propagated with a time zone.
Release release_for_rule(std::span<const Bytes> arguments) {
    constexpr std::size_t kFirstOption = 6;
    for (std::size_t i = kFirstOption; i + 1 < arguments.size(); ++i) {
        if (!equal_nocase(arguments[i], "TIMEZONE")) continue;
        const Bytes zone = arguments[i + 1];
        return (!zone.empty() && zone != "UTC") || i + 2 < arguments.size() ? Release::v0_2 : Release::v0_1;
    }
    return Release::v0_1;
}

// TS.CREATERULE sourceKey destKey AGGREGATION ...
Status ts_createrule(Context& cx) {
    const Key source_key = cx.next_key();
    const Key destination_key = cx.next_key();
    KEEL_TRY(const Rule rule, parse_rule(cx.args, destination_key.text, cx.caller->is_obeyed));
    if (source_key.text == destination_key.text) return kRuleToItself;
    KEEL_TRY(Series* const source, write_existing_series(cx, source_key));
    KEEL_TRY(Series* const destination, write_existing_series(cx, destination_key));
    if (!update_zone_rules(cx, *source, *destination, rule)) {
        KEEL_TRY(check_new_rule(cx, *source, *destination, rule));
        add_rule(cx, *source, *destination, rule);
    }
    replicate_zone_rules(cx, source_key.text, rule);
    cx.changed(source_key.text, kSourceLinked);
    cx.changed(destination_key.text, kDestinationLinked);
    cx.reply().ok();
    return {};
}

// TS.DELETERULE sourceKey destKey
Status ts_deleterule(Context& cx) {
    const Key source_key = cx.next_key();
    const Key destination_key = cx.next_key();
    KEEL_TRY(Series* const source, write_existing_series(cx, source_key));
    Series* const destination = write_series(cx, destination_key).value_or(nullptr);
    const bool is_linked = rule_between(source, destination) != nullptr;

    if (!remove_rule(*source, destination_key.text)) return kNoSuchRule;
    cx.changed(source_key.text, kSourceUnlinked);
    if (is_linked) {
        destination->edit_links().source.reset();
        cx.changed(destination_key.text, kDestinationUnlinked);
    }
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kSeriesRows[] = {
    {.name = "ts.create",
     .run = ts_create,
     .arity = at_least(2),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Creates a time series.",
     .syntax = "key [ENCODING encoding=(COMPRESSED|UNCOMPRESSED)] [RETENTION milliseconds:integer] [CHUNK_SIZE "
               "bytes:integer] [DUPLICATE_POLICY policy=(BLOCK|FIRST|LAST|MIN|MAX|SUM)] [IGNORE max-time-diff:integer "
               "max-value-diff:double] [LABELS label value [label value ...]]"},
    {.name = "ts.alter",
     .run = ts_alter,
     .arity = at_least(2),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::timeseries,
     .keys = one_key(Use::rw | Use::update),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of labels",
     .summary = "Changes the options or labels of a time series.",
     .syntax = "key [RETENTION milliseconds:integer] [CHUNK_SIZE bytes:integer] [DUPLICATE_POLICY "
               "policy=(BLOCK|FIRST|LAST|MIN|MAX|SUM)] [IGNORE max-time-diff:integer max-value-diff:double] [LABELS "
               "label value [label value ...]]"},
    {.name = "ts.createrule",
     .run = ts_createrule,
     .arity = at_least(6),
     .flags = Flag::write | Flag::fast,
     .categories = Category::timeseries,
     .keys = one_key(Use::change) + one_key(Use::rw | Use::update, 2),
     .find_release = release_for_rule,
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(M) where M is the number of compaction rules of both series",
     .summary = "Creates a compaction rule, which aggregates one time series into another.",
     .syntax =
         "source:key destination:key AGGREGATION aggregator bucket-duration [align-timestamp:integer] [TIMEZONE zone]"},
    {.name = "ts.deleterule",
     .run = ts_deleterule,
     .arity = exactly(3),
     .flags = Flag::write,
     .categories = Category::timeseries,
     .keys = one_key(Use::rw | Use::update) + one_key(Use::rw | Use::update, 2),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(M) where M is the number of compaction rules",
     .summary = "Deletes a compaction rule.",
     .syntax = "source:key destination:key"},
};

}  // namespace

constinit const std::span<const CommandSpec> kSeriesCommands{kSeriesRows};

}  // namespace keel::timeseries
