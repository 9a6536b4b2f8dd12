// SPDX-License-Identifier: BSD-3-Clause
//
// The queries that find series by their labels: TS.MGET, TS.MRANGE, TS.MREVRANGE, TS.QUERYINDEX and TS.QUERYLABELS.
// They name no keys, so in cluster mode they cover the local shard, unless they fan out.
#include "datatypes/timeseries/query/cluster_merge.h"
#include "datatypes/timeseries/query/commands.h"
#include "datatypes/timeseries/query/grouping.h"
#include "datatypes/timeseries/query/range_scan.h"
#include "datatypes/timeseries/query/selection.h"

namespace keel::timeseries {

namespace {

// As WITHLABELS or SELECTED_LABELS ask.
Steps write_series_labels(Query& query, SeriesId id) {
    const QueryOptions& options = query.options;
    const std::size_t label_count = query.view.series(id).labels().size();
    begin_labels(query.reply, options.with_labels ? label_count : options.selected_labels.size());
    if (options.with_labels) {
        for (const auto& label : query.view.series(id).labels()) write_label(query, label.name, label.value);
    }
    for (const std::string& name : options.selected_labels) {
        write_label(query, name, find_label(query.view.series(id), name));
        if (query.spend(label_count)) co_await kEndOfStep;
    }
}

Steps write_last_sample(Query& query, const Match& match) {
    begin_element(query, match.key, 2);
    for (Steps labels = write_series_labels(query, match.id); labels.step();) co_await kEndOfStep;
    const std::optional<Sample> latest = query.view.latest_sample(match.id);
    write_sample(query.reply, latest ? &*latest : query.view.series(match.id).last());
}

Steps write_series_range(Query& query, const Match& match) {
    std::size_t rows = 0;
    for (Steps scan = write_range(query, match.id, query.nested, rows); scan.step();) co_await kEndOfStep;
    if (rows == 0 && query.options.excludes_empty_series) co_return;
    const bool is_resp3 = query.reply.protocol() == 3;
    begin_element(query, match.key, is_resp3 ? 3 : 2);
    for (Steps labels = write_series_labels(query, match.id); labels.step();) co_await kEndOfStep;
    if (is_resp3) {
        const auto aggregators = query.options.aggregators_of(0);
        begin_metadata(query.reply, "aggregators", aggregators.size());
        for (const Aggregator aggregator : aggregators) query.reply.bulk(aggregator_name(aggregator));
    }
    query.end_nested(rows);
}

Steps write_series_key(Query& query, const Match& match) {
    query.reply.bulk(match.key);
    ++query.length;
    return {};
}

Steps for_each_match(Query& query, Unreadable unreadable, std::function<Steps(Query&, const Match&)> visit) {
    Matches matches;
    for (Steps search = select_series(query, unreadable, matches); search.step();) co_await kEndOfStep;
    for (; !matches.empty(); matches.erase(matches.begin())) {
        for (Steps steps = visit(query, *matches.begin()); steps.step();) co_await kEndOfStep;
        if (query.spend(kSeriesCost)) co_await kEndOfStep;
    }
}

// The values of the selected label, or without one, the names of all labels.
Steps write_distinct_labels(Query& query) {
    const std::vector<std::string>& selected = query.options.selected_labels;
    std::set<std::string> texts;
    const auto collect = [&](Query&, const Match& match) {
        for (const auto& label : query.view.series(match.id).labels()) {
            if (selected.empty())
                texts.emplace(label.name);
            else if (label.name == selected.front())
                texts.emplace(label.value);
            query.spend(kValueCost);
        }
        return Steps{};
    };
    for (Steps search = for_each_match(query, Unreadable::is_skipped, collect); search.step();) co_await kEndOfStep;
    for (query.length = texts.size(); !texts.empty(); texts.erase(texts.begin())) {
        query.reply.bulk(*texts.begin());
        if (query.spend(kValueCost + texts.begin()->size() / kTextBytesPerCost)) co_await kEndOfStep;
    }
}

struct LabelQuery {
    QueryOptions options;
    ReplyKind kind;
    Query::Body body;
};

ReplyKind kind_by_series(const Context& cx) { return cx.reply().protocol() == 3 ? ReplyKind::map : ReplyKind::array; }

Result<LabelQuery> parse_mget(Context& cx) {
    KEEL_TRY(QueryOptions options, parse_query(cx.args, {.has_filter = true}));
    return LabelQuery{std::move(options), kind_by_series(cx),
                      [](Query& query) { return for_each_match(query, Unreadable::fails, write_last_sample); }};
}

template <Direction kDirection>
Result<LabelQuery> parse_mrange(Context& cx) {
    KEEL_TRY(QueryOptions options, parse_query(cx.args, {.has_range = true, .has_filter = true}));
    options.direction = kDirection;
    if (options.reducer) return LabelQuery{std::move(options), kind_by_series(cx), write_groups};
    return LabelQuery{std::move(options), kind_by_series(cx),
                      [](Query& query) { return for_each_match(query, Unreadable::fails, write_series_range); }};
}

Result<LabelQuery> parse_queryindex(Context& cx) {
    QueryOptions options;
    KEEL_TRY(options.filter, LabelFilter::parse(cx.args.rest()));
    return LabelQuery{std::move(options), ReplyKind::set,
                      [](Query& query) { return for_each_match(query, Unreadable::is_skipped, write_series_key); }};
}

Result<LabelQuery> parse_querylabels(Context& cx) {
    QueryOptions options;
    if (cx.args.accept("VALUES"))
        options.selected_labels.emplace_back(cx.args.next<Bytes>());
    else if (!cx.args.accept("LABELS"))
        return errors::kSyntax;
    if (cx.args.accept("FILTER")) {
        KEEL_TRY(options.filter, LabelFilter::parse(cx.args.rest()));
    }
    KEEL_TRY(cx.args.done());
    return LabelQuery{std::move(options), ReplyKind::set, write_distinct_labels};
}

using LabelQueryParser = Result<LabelQuery> (*)(Context&);

Status coordinate_label_query(Context& cx, LabelQueryParser parse) {
    KEEL_TRY(LabelQuery query, parse(cx));
    if (query.kind == ReplyKind::set) return cx.shards->coordinate(cx, merge_names);
    if (!query.options.reducer) return cx.shards->coordinate(cx, merge_series);
    return cx.shards->coordinate(cx, [options = std::move(query.options)](Coordinator& coordinator) {
        return merge_groups(coordinator, options);
    });
}

Status run_label_query(Context& cx, LabelQueryParser parse) {
    if (fans_out_queries(cx) && must_fan_out(cx)) return coordinate_label_query(cx, parse);
    KEEL_TRY(LabelQuery query, parse(cx));
    KEEL_TRY(query.options.selected_keys, select_keys(cx));
    query.options.is_for_coordinator = shard_request(cx) != nullptr;
    if (query.options.is_for_coordinator && query.options.reducer) query.kind = ReplyKind::array;
    return Query::run(cx, std::move(query.options), query.kind, query.body);
}

template <LabelQueryParser kParse>
Status label_query(Context& cx) {
    return run_label_query(cx, kParse);
}

template <LabelQueryParser kParse>
Status label_query_of_cluster(Context& cx) {
    return coordinate_label_query(cx, kParse);
}

constexpr Bytes kOnEveryShard[] = {"request_policy:all_shards", "dont_cache"};
// Groups and distinct labels from several shards cannot simply be concatenated.
constexpr Bytes kMergedFromShards[] = {"request_policy:all_shards", "response_policy:special", "dont_cache"};
constexpr Bytes kByFilter = "O(N log N) where N is the number of series that match the most selective expression";
constexpr Bytes kByFilterAndRange =
    "O(N log N + M) where N is the number of matching series and M that of samples read";
constexpr Bytes kMultiRangeSyntax =
    KEEL_TS_RANGE_SYNTAX "[WITHLABELS|SELECTED_LABELS label [label ...]] " KEEL_TS_AGGREGATION_SYNTAX(
        "aggregators") " FILTER expression [expression ...] [GROUPBY label REDUCE reducer] [EXCLUDEEMPTY]";

constexpr CommandSpec kLabelQueryCommands[] = {
    {.name = "ts.mget",
     .run = label_query<parse_mget>,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::may_fan_out,
     .categories = Category::timeseries,
     .fan_out = label_query_of_cluster<parse_mget>,
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByFilter,
     .summary = "Returns the last sample of each time series that matches a filter.",
     .syntax = "[LATEST] [WITHLABELS|SELECTED_LABELS label [label ...]] FILTER expression [expression ...]",
     .tips = kOnEveryShard},
    {.name = "ts.mrange",
     .run = label_query<parse_mrange<Direction::forward>>,
     .arity = at_least(5),
     .flags = Flag::readonly | Flag::may_fan_out,
     .categories = Category::timeseries,
     .fan_out = label_query_of_cluster<parse_mrange<Direction::forward>>,
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByFilterAndRange,
     .summary = "Returns a range of each time series that matches a filter.",
     .syntax = kMultiRangeSyntax,
     .tips = kMergedFromShards},
    {.name = "ts.mrevrange",
     .run = label_query<parse_mrange<Direction::reverse>>,
     .arity = at_least(5),
     .flags = Flag::readonly | Flag::may_fan_out,
     .categories = Category::timeseries,
     .fan_out = label_query_of_cluster<parse_mrange<Direction::reverse>>,
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByFilterAndRange,
     .summary = "Returns a range of each time series that matches a filter, newest first.",
     .syntax = kMultiRangeSyntax,
     .tips = kMergedFromShards},
    {.name = "ts.queryindex",
     .run = label_query<parse_queryindex>,
     .arity = at_least(2),
     .flags = Flag::readonly | Flag::may_fan_out,
     .categories = Category::timeseries,
     .fan_out = label_query_of_cluster<parse_queryindex>,
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByFilter,
     .summary = "Returns the keys of the time series that match a filter.",
     .syntax = "expression [expression ...]",
     .tips = kOnEveryShard},
    {.name = "ts.querylabels",
     .run = label_query<parse_querylabels>,
     .arity = at_least(2),
     .flags = Flag::readonly | Flag::may_fan_out,
     .categories = Category::timeseries,
     .fan_out = label_query_of_cluster<parse_querylabels>,
     .group = Group::timeseries,
     .since = "8.10.0",
     .complexity = kByFilter,
     .summary = "Returns the label names of time series, or the values of one label.",
     .syntax = "(LABELS|VALUES label) [FILTER expression [expression ...]]",
     .tips = kMergedFromShards},
};

}  // namespace

void add_label_commands(Registry& registry) { registry.add(kLabelQueryCommands); }

}  // namespace keel::timeseries
