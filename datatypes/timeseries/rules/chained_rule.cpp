// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/chained_rule.h"

#include <algorithm>

#include "datatypes/timeseries/rules/packed_state.h"
#include "datatypes/timeseries/rules/summarize.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

void recompute_from_inputs(Rule& rule, const Bucket& bucket, Rollups& out) {
    const Summary summary = summarize_bucket(rule, {}, bucket);
    if (rule.is_open(bucket))
        rule.state = summary;
    else
        out.push_back(rollup_of(rule, bucket, summary));
}

void put_input(Rule& rule, Timestamp time, const Summary& input, Rollups& out) {
    if (time < rule.settled_before) return;
    const Sample* const newest = rule.inputs.front().last();
    const bool is_newest = newest == nullptr || time > newest->time;
    const PackedState numbers = pack_state(rule.aggregator, input);
    for (std::size_t i = 0; i < rule.inputs.size(); ++i) rule.inputs[i].put({time, numbers[i]}, {});
    rule.cache.invalidate(time, time);
    if (!rule.open || time > rule.open->last) open_next_bucket(rule, time, out);
    if (is_newest && rule.open && rule.open->contains(time))
        rule.state.merge(unpack_state(rule.aggregator, numbers));
    else
        recompute_from_inputs(rule, rule.bucketing.bucket_of(time), out);
}

void erase_inputs(Rule& rule, Timestamp from, Timestamp to, Rollups& out) {
    const auto deletion = narrow_deletion(rule.inputs.front(), std::max(from, rule.settled_before), to);
    if (!deletion) return;
    for (Samples& column : rule.inputs) column.erase(deletion->from, deletion->to, {});
    rule.cache.invalidate(deletion->from, deletion->to);
    delete_inner_buckets(rule, *deletion, out);
    const Bucket first = rule.bucketing.bucket_of(deletion->from);
    recompute_from_inputs(rule, first, out);
    if (!first.contains(deletion->to)) recompute_from_inputs(rule, rule.bucketing.bucket_of(deletion->to), out);
}

Summary summary_of_one(Sample sample) {
    Summary summary;
    summary.add(sample);
    return summary;
}

}  // namespace

void make_chained(Rule& rule, const Samples& source) {
    if (rule.is_chained()) return;
    rule.inputs.resize(packed_size(rule.aggregator));
    rule.cache = {};
    rule.state = {};
    if (!rule.open) {
        if (source.last() != nullptr) rule.settled_before = add_checked(source.last()->time, 1).value_or(kMaxTimestamp);
        return;
    }
    rule.settled_before = rule.open->start;
    Rollups none;
    for (auto cursor = source.range(rule.open->start, rule.open->last); const Sample* sample = cursor.next();)
        change_input(rule, {sample->time, sample->time}, summary_of_one(*sample), none);
}

Summary chained_input(const Rule& rule, const Rule* upstream, const Rollup& rollup) {
    if (!rollup.change.value) return {};
    if (upstream != nullptr && upstream->aggregator == rule.aggregator) return rollup.summary;
    return summary_of_one({rollup.change.from, *rollup.change.value});
}

void change_input(Rule& rule, const SampleChange& change, const Summary& input, Rollups& out) {
    if (input.has_value(rule.aggregator))
        put_input(rule, change.from, input, out);
    else
        erase_inputs(rule, change.from, change.to, out);
}

void follow_upstream(Rule& rule, Timestamp time, Rollups& out) {
    if (const Sample* const newest = rule.inputs.front().last()) time = std::max(time, newest->time);
    rule.settled_before = std::min(rule.settled_before, time);
    if (!rule.open || time > rule.open->last) return open_next_bucket(rule, time, out);
    if (time >= rule.open->start) return;
    // The newest raw samples were deleted.
    const Bucket reopened = rule.bucketing.bucket_of(time);
    rule.open = reopened;
    recompute_from_inputs(rule, reopened, out);
    if (rule.state.has_value(rule.aggregator)) out.push_back(rollup_of(rule, reopened, {}));
}

void settle_inputs(Rule& rule, Timestamp time) {
    if (time <= rule.settled_before) return;
    rule.settled_before = time;
    const Sample* const newest = rule.inputs.front().last();
    if (newest == nullptr) return;
    // The last bucket with inputs stays: a sample with a wrong date may have closed it, and may be deleted again.
    const Timestamp needed_from = rule.bucketing.bucket_of(std::min(time, newest->time)).start;
    for (Samples& column : rule.inputs) column.trim_before(needed_from);
    rule.cache.invalidate(0, needed_from - 1);
}

}  // namespace keel::timeseries
