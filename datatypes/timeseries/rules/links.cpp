// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/links.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "datatypes/timeseries/replication.h"
#include "datatypes/timeseries/rules/chained_rule.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

constexpr ErrorText kHasSource{"ERR TSDB: the destination key already has a src rule"};
constexpr ErrorText kRuleCycle{"ERR TSDB: the rule would create a cycle"};
constexpr ErrorText kChainTooLong{"ERR TSDB: a chain has at most 8 rules"};
constexpr ErrorText kTooManyRules{"ERR TSDB: a series has at most 256 rules"};
constexpr ErrorText kChainedTwa{"ERR TSDB: only the first rule of a chain can use twa"};
constexpr ErrorText kBucketsDoNotNest{"ERR TSDB: each bucket of a rule must lie within one bucket of the next rule"};

Series* write_linked(Context& cx, Bytes key) { return write_series(cx, Key{key}).value_or(nullptr); }

bool has_source_named(const Series* series, Bytes key) { return series != nullptr && series->source_key() == key; }

template <typename SeriesType>
auto* find_rule(SeriesType& source, Bytes destination) {
    const auto rules = rules_of(source);
    const auto found =
        std::find_if(rules.begin(), rules.end(), [&](const Rule& rule) { return rule.destination == destination; });
    return found == rules.end() ? nullptr : &*found;
}

Status check_succession(const Rule& first, const Rule& second) {
    if (second.aggregator == Aggregator::twa) return kChainedTwa;
    if (!first.bucketing.nests_in(second.bucketing)) return kBucketsDoNotNest;
    return {};
}

// `length` rules lead to the series.
Status check_chain_length(Context& cx, const Series& series, std::size_t length) {
    if (length > kMaxChainRules) return kChainTooLong;
    for (const Rule& rule : rules_of(series)) {
        if (const Series* const next = write_destination(cx, series, rule)) {
            KEEL_TRY(check_chain_length(cx, *next, length + 1));
        }
    }
    return {};
}

// They could become valid again, without the checks of a new rule.
void drop_invalid_links(Context& cx, Series& series) {
    Links& links = series.edit_links();
    if (write_source(cx, series) == nullptr) links.source.reset();
    std::vector<std::string> invalid;
    for (const Rule& rule : links.rules)
        if (write_destination(cx, series, rule) == nullptr) invalid.push_back(rule.destination);
    for (const std::string& destination : invalid) remove_rule(series, destination);
}

struct OpenRollup {
    const Rule* rule;
    Rollup rollup;
};

std::optional<OpenRollup> open_rollup(const Series& destination, SeriesLookup lookup, std::size_t depth) {
    const auto source_key = destination.source_key();
    if (!source_key || depth == kMaxChainRules) return std::nullopt;
    const Series* const source = lookup(*source_key);
    const Rule* const rule = rule_between(source, &destination);
    if (rule == nullptr) return std::nullopt;
    std::optional<Bucket> bucket = rule->open;
    Summary summary = rule->state;
    if (const auto upstream = rule->is_chained() ? open_rollup(*source, lookup, depth + 1) : std::nullopt) {
        const Timestamp time = upstream->rollup.change.from;
        const Sample* const newest = rule->inputs.front().last();
        if (!bucket) bucket = rule->bucketing.bucket_of(time);
        if (bucket->contains(time) && (newest == nullptr || newest->time < time))
            summary.merge(chained_input(*rule, upstream->rule, upstream->rollup));
    }
    if (!bucket) return std::nullopt;
    return OpenRollup{rule, rollup_of(*rule, *bucket, summary)};
}

// Rules read expired samples, which must then be the same on all servers.
void drop_expired_before_link(Context& cx, Series& series) {
    const bool was_trim_deferred = std::exchange(series.is_trim_deferred, false);
    if (!series.is_standalone() || series.retained_from() == 0) return;
    // In the first release, a new rule saw the samples that were loaded, copied or kept by a deleted rule, unless a write
    // came in between.
    if (!was_trim_deferred && replays_keel(cx)) return;
    series.samples.trim_before(series.retained_from());
    cx.effects.before(cx.db().index(), {"TS.DEL", series.key(), "0", integer_text(series.retained_from() - 1)});
}

}  // namespace

std::optional<Sample> open_bucket(const Series& destination, SeriesLookup lookup) {
    const auto open = open_rollup(destination, lookup, 0);
    if (!open) return std::nullopt;
    const SampleChange& change = open->rollup.change;
    return change.value ? std::optional{Sample{change.from, *change.value}} : std::nullopt;
}

const Rule* rule_between(const Series* source, const Series* destination) {
    if (source == nullptr || source == destination || !has_source_named(destination, source->key())) return nullptr;
    return find_rule(*source, destination->key());
}

Series* write_source(Context& cx, const Series& series) {
    const auto key = series.source_key();
    Series* const source = key ? write_linked(cx, *key) : nullptr;
    return rule_between(source, &series) == nullptr ? nullptr : source;
}

Series* write_destination(Context& cx, const Series& source, const Rule& rule) {
    Series* const destination = write_linked(cx, rule.destination);
    return destination != &source && has_source_named(destination, source.key()) ? destination : nullptr;
}

Status check_new_rule(Context& cx, const Series& source, const Series& destination, const Rule& rule) {
    if (write_source(cx, destination) != nullptr) return kHasSource;
    std::size_t length = 0;
    for (const Series* at = &source; at != nullptr && length <= kMaxChainRules; at = write_source(cx, *at), ++length)
        if (at == &destination) return kRuleCycle;
    KEEL_TRY(check_chain_length(cx, destination, length));
    if (const Rule* const previous = rule_between(write_source(cx, source), &source)) {
        KEEL_TRY(check_succession(*previous, rule));
    }
    for (const Rule& next : rules_of(destination)) {
        if (write_destination(cx, destination, next) == nullptr) continue;
        KEEL_TRY(check_succession(rule, next));
    }
    std::size_t siblings = 0;
    for (const Rule& other : rules_of(source))
        if (write_destination(cx, source, other) != nullptr) ++siblings;
    if (siblings >= kMaxRulesPerSeries && !cx.caller->is_obeyed) return kTooManyRules;
    return {};
}

void add_rule(Context& cx, Series& source, Series& destination, Rule rule) {
    drop_expired_before_link(cx, source);
    drop_expired_before_link(cx, destination);
    drop_invalid_links(cx, source);
    drop_invalid_links(cx, destination);
    if (source.source_key()) make_chained(rule, source.samples);
    for (Rule& next : rules_of(destination)) make_chained(next, destination.samples);
    source.edit_links().rules.push_back(std::move(rule));
    destination.edit_links().source = source.key();
}

bool update_zone_rules(const Context& cx, Series& source, const Series& destination, const Rule& rule) {
    const Bucketing& wanted = rule.bucketing;
    if (wanted.zone_rules().empty() || rule_between(&source, &destination) == nullptr) return false;
    Rule& active = *find_rule(source, destination.key());
    const Bucketing& current = active.bucketing;
    if (active.aggregator != rule.aggregator || current.duration_text() != wanted.duration_text() ||
        current.alignment() != wanted.alignment() || current.zone() != wanted.zone())
        return false;
    if (current.zone_rules() == wanted.zone_rules() && !cx.caller->is_obeyed) return false;
    active.bucketing = wanted;
    if (active.open) active.open = wanted.bucket_of(std::midpoint(active.open->start, active.open->last));
    active.cache = {};
    return true;
}

bool remove_rule(Series& source, Bytes destination) {
    const auto matches = [&](const Rule& rule) { return rule.destination == destination; };
    return source.links() != nullptr && std::erase_if(source.edit_links().rules, matches) != 0;
}

void relink_after_rename(Context& cx, Entry& entry, Bytes old_key) {
    Series& series = *write_linked(cx, entry.key());
    series.follow_rename();
    // An invalid link would become valid if the new name is that of its destination's source.
    std::vector<std::string> invalid;
    for (const Rule& rule : rules_of(series)) {
        Series* const destination = write_linked(cx, rule.destination);
        if (has_source_named(destination, old_key))
            destination->edit_links().source = series.key();
        else
            invalid.push_back(rule.destination);
    }
    for (const std::string& destination : invalid) remove_rule(series, destination);
    const auto source_key = series.source_key();
    Series* const source = source_key ? write_linked(cx, *source_key) : nullptr;
    if (source == nullptr) return;
    // The series may have replaced another destination of its source.
    remove_rule(*source, series.key());
    if (Rule* const rule = find_rule(*source, old_key)) rule->destination = series.key();
}

}  // namespace keel::timeseries
