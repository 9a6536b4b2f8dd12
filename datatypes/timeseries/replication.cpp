// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/replication.h"

#include <algorithm>
#include <cmath>

#include "datatypes/command/result_meter.h"
#include "datatypes/command/value_replication.h"
#include "datatypes/timeseries/write_options.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

// For more samples, the whole series is sent.
constexpr std::size_t kMaxResentSamples = 512;

struct SeriesCommand {
    std::vector<std::string> arguments;

    void add(std::initializer_list<Bytes> more) {
        for (const Bytes argument : more) arguments.emplace_back(argument);
    }

    void add_alterable_options(const SeriesOptions& options) {
        add({"RETENTION", integer_text(options.retention_ms), "CHUNK_SIZE", integer_text(options.format.max_bytes)});
        if (options.duplicate_policy != DuplicatePolicy::unset)
            add({"DUPLICATE_POLICY", policy_name(options.duplicate_policy)});
        add({"IGNORE", integer_text(options.ignore_time_ms), double_text(options.ignore_value)});
    }

    void add_labels(const Labels& labels) {
        add({"LABELS"});
        for (const Label& label : labels) add({label.name, label.value});
    }
};

bool fits_add_commands(Samples::Cursor cursor) {
    for (std::size_t count = 1; const Sample* sample = cursor.next(); ++count)
        if (count > kMaxResentSamples || !std::isfinite(sample->value)) return false;
    return true;
}

}  // namespace

bool is_portable_number(Bytes text) {
    if (text == "nan") return true;
    if (text.starts_with('-')) text.remove_prefix(1);
    const auto has_digit_at = [text](std::size_t at) { return at < text.size() && text[at] >= '0' && text[at] <= '9'; };
    std::size_t end = 0;
    while (has_digit_at(end)) ++end;
    if (end == 0 || (end > 1 && text.front() == '0')) return false;
    return end == text.size() || (text[end] == '.' ? has_digit_at(end + 1) : text[end] == 'e');
}

Bytes portable_number(Context& cx, Bytes text, double value) {
    return !cx.effects.heard() || is_portable_number(text) ? text : cx.effects.keep(double_text(value));
}

void replicate_sample(Context& cx, const StoredSample& sample) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(cx.db().index(), {"TS.ADD", sample.key, integer_text(sample.time), sample.value,
                                              "ON_DUPLICATE", policy_name(sample.policy)});
}

void replicate_recomputation(Context& cx, Bytes key, Timestamp time) {
    cx.effects.replicate_as(cx.db().index(), {"TS.ALTER", key, kRecomputeOption, integer_text(time)});
}

void replicate_creation(Context& cx, const Series& series) {
    if (!cx.effects.heard()) return;
    SeriesCommand command;
    command.add({"TS.CREATE", series.key()});
    command.add_alterable_options(series.options);
    command.add({"ENCODING", series.options.format.is_compressed ? "COMPRESSED" : "UNCOMPRESSED"});
    if (!series.labels().empty()) command.add_labels(series.labels());
    cx.effects.replicate_as(cx.db().index(), std::move(command.arguments));
}

void replicate_alteration(Context& cx, const Series& series, bool has_new_labels, bool keeps_expired) {
    if (!cx.effects.heard()) return;
    SeriesCommand command;
    command.add({"TS.ALTER", series.key()});
    command.add_alterable_options(series.options);
    if (keeps_expired) command.add({kKeepExpiredOption});
    if (has_new_labels) command.add_labels(series.labels());
    cx.effects.replicate_as(cx.db().index(), std::move(command.arguments));
}

Status check_unexpired(const Context& cx, const Series& series) {
    constexpr std::size_t kCopies = 2 + kPropagatedCopies;  // the payload, and its decoded form on a replica
    static constexpr ErrorText kTooLarge{
        "OOM Expired samples would become visible again, and sending them to the AOF and the replicas does not fit in "
        "'memory-limit'"};
    if (!cx.effects.heard() || !series.is_standalone() || cx.caller->is_obeyed || series.retained_from() <= 0)
        return {};
    const Timestamp to = series.retained_from() - 1;
    std::size_t count = 0;
    for (auto cursor = series.samples.range(0, to, Direction::forward);
         cursor.next() != nullptr && count <= kMaxResentSamples;)
        ++count;
    const bool sends_series = !fits_add_commands(series.samples.range(0, to, Direction::forward));
    const std::size_t bytes = sends_series ? series.memory() + series.key().size() : count * series.key().size();
    return kCopies * bytes <= PoolRoom::free_bytes_for_write() ? Status{} : Status{kTooLarge};
}

void replicate_unexpired(Context& cx, const Series& series, Timestamp retained_before) {
    if (!cx.effects.heard() || !series.is_standalone() || series.retained_from() >= retained_before) return;
    const Timestamp to = retained_before - 1;
    const Entry* const entry = cx.db().peek(series.key());
    if (entry != nullptr && !fits_add_commands(series.range(0, to)) && replicate_value(cx, cx.db(), *entry)) return;
    cx.effects.replicate_as(cx.db().index(), {"TS.DEL", series.key(), "0", integer_text(to)});
    // Unlike LAST, this policy is not subject to IGNORE.
    for (auto cursor = series.range(0, to); const Sample* sample = cursor.next();)
        replicate_sample(cx, {series.key(), sample->time, double_text(sample->value), DuplicatePolicy::first});
}

}  // namespace keel::timeseries
