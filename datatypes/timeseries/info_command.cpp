// SPDX-License-Identifier: BSD-3-Clause
//
// TS.INFO. It shows only the samples within the retention period, and only valid links.
#include <algorithm>

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/rules/links.h"
#include "datatypes/timeseries/type.h"
#include "datatypes/timeseries/write_options.h"

namespace keel::timeseries {

namespace {

constexpr std::size_t kInfoFields = 14;
constexpr std::size_t kDebugFields = 2;
constexpr std::size_t kChunkFields = 5;
constexpr std::size_t kRuleFields = 3;
constexpr std::size_t kCalendarFields = 2;

// Writes the name of a field. Its value must follow.
Reply& info_field(Reply& reply, Bytes name) {
    reply.simple(name);
    return reply;
}

void info_count(Reply& reply, Bytes name, std::size_t count) {
    info_field(reply, name).integer(static_cast<std::int64_t>(count));
}

void reply_info_labels(Reply& reply, const Labels& labels) {
    if (reply.protocol() == 3)
        reply.map(labels.size());
    else
        reply.array(labels.size());
    for (const Label& label : labels) {
        if (reply.protocol() == 2) reply.array(2);
        reply.bulk(label.name);
        reply.bulk(label.value);
    }
}

// Clients expect an integer duration. For calendar buckets it is 0, and the duration and zone follow as text.
void reply_rule(Reply& reply, const Rule& rule) {
    const Bucketing& bucketing = rule.bucketing;
    const std::size_t fields = kRuleFields + (bucketing.is_calendar() ? kCalendarFields : 0);
    if (reply.protocol() == 2) reply.array(1 + fields);
    reply.bulk(rule.destination);
    if (reply.protocol() == 3) reply.array(fields);
    reply.integer(bucketing.is_calendar() ? 0 : static_cast<std::int64_t>(bucketing.length()));
    reply.simple(upper(aggregator_name(rule.aggregator)));
    reply.integer(bucketing.alignment());
    if (!bucketing.is_calendar()) return;
    reply.bulk(bucketing.duration_text());
    reply.bulk(bucketing.zone());
}

void reply_links(const Context& cx, const Series& series) {
    Reply& reply = cx.reply();
    const auto source = series.source_key();
    reply.simple("sourceKey");
    if (source && rule_between(peek_series(cx.db(), *source), &series) != nullptr)
        reply.bulk(*source);
    else
        reply.null();

    std::vector<const Rule*> valid;
    for (const Rule& rule : rules_of(series))
        if (rule_between(&series, peek_series(cx.db(), rule.destination)) != nullptr) valid.push_back(&rule);
    reply.simple("rules");
    if (reply.protocol() == 3)
        reply.map(valid.size());
    else
        reply.array(valid.size());
    for (const Rule* const rule : valid) reply_rule(reply, *rule);
}

void reply_chunk(Reply& reply, Timestamp first, Timestamp last, std::size_t count, std::size_t bytes) {
    reply.map(kChunkFields);
    info_field(reply, "startTimestamp").integer(first);
    info_field(reply, "endTimestamp").integer(last);
    info_count(reply, "samples", count);
    info_count(reply, "size", bytes);
    const double bytes_each = count == 0 ? 0 : static_cast<double>(bytes) / static_cast<double>(count);
    info_field(reply, "bytesPerSample").number(bytes_each);
}

// An empty series has one chunk in Redis.
std::size_t reported_chunks(const Series& series) { return std::max<std::size_t>(series.samples.chunks().size(), 1); }

void reply_debug_fields(Reply& reply, const Series& series) {
    info_field(reply, "keySelfName").bulk(series.key());
    info_field(reply, "Chunks").array(reported_chunks(series));
    if (series.last() == nullptr) reply_chunk(reply, 0, 0, 0, 0);
    for (const auto& [first, chunk] : series.samples.chunks())
        reply_chunk(reply, first, chunk.last().time, chunk.size(), chunk.buffer_bytes() + sizeof(Sample));
}

// TS.INFO key [DEBUG]
Status ts_info(Context& cx) {
    const Key key = cx.next_key();
    const bool is_debug = cx.args.accept("DEBUG");
    KEEL_TRY(cx.args.done());
    KEEL_TRY(const Series* const series, extension::read<Series>(cx, key));
    if (series == nullptr) return kNoSuchSeries;

    const SeriesOptions& options = series->options;
    const auto first = series->samples.first_in(series->retained_from(), kMaxTimestamp);
    Reply& reply = cx.reply();
    reply.map(kInfoFields + (is_debug ? kDebugFields : 0));
    info_count(reply, "totalSamples", series->samples.count_from(series->retained_from()));
    info_count(reply, "memoryUsage", series->memory());
    info_field(reply, "firstTimestamp").integer(first ? first->time : 0);
    info_field(reply, "lastTimestamp").integer(first ? series->last()->time : 0);
    info_field(reply, "retentionTime").integer(options.retention_ms);
    info_count(reply, "chunkCount", reported_chunks(*series));
    info_count(reply, "chunkSize", options.format.max_bytes);
    info_field(reply, "chunkType").simple(options.format.is_compressed ? "compressed" : "uncompressed");
    reply.simple("duplicatePolicy");
    if (options.duplicate_policy == DuplicatePolicy::unset)
        reply.null();
    else
        reply.simple(policy_name(options.duplicate_policy));
    reply_info_labels(info_field(reply, "labels"), series->labels());
    reply_links(cx, *series);
    info_field(reply, "ignoreMaxTimeDiff").integer(options.ignore_time_ms);
    info_field(reply, "ignoreMaxValDiff").number(options.ignore_value);
    if (is_debug) reply_debug_fields(reply, *series);
    return {};
}

constexpr CommandSpec kInfoRows[] = {
    {.name = "ts.info",
     .run = ts_info,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::timeseries,
     .keys = one_key(Use::read),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(1), or O(N) with DEBUG where N is the number of chunks",
     .summary = "Returns the options, labels, rules and statistics of a time series.",
     .syntax = "key [DEBUG]"},
};

}  // namespace

constinit const std::span<const CommandSpec> kInfoCommands{kInfoRows};

}  // namespace keel::timeseries
