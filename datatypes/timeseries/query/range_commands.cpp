// SPDX-License-Identifier: BSD-3-Clause
//
// The queries that name their keys: TS.GET, TS.RANGE, TS.REVRANGE, TS.NRANGE and TS.NREVRANGE.
#include <deque>

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/access.h"
#include "datatypes/timeseries/query/commands.h"
#include "datatypes/timeseries/query/hooks.h"
#include "datatypes/timeseries/query/range_scan.h"
#include "datatypes/timeseries/rules/link_access.h"

namespace keel::timeseries {

namespace {

// Each key holds a decoded segment during the query.
constexpr std::int64_t kMaxJoinedKeys = 4096;
constexpr ErrorText kBadJoinedKeyCount{"ERR TSDB: numkeys must be an integer from 1 to 4096"};
constexpr ErrorText kBadGetOption{"ERR TSDB: wrong 3rd argument"};

Result<const Series*> read_existing_series(Context& cx, const Key& key) {
    KEEL_TRY(const Series* const series, extension::read<Series>(cx, key));
    if (series == nullptr) return kNoSuchSeries;
    return series;
}

Status ts_get(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() > 1) return errors::wrong_arity(cx.command->name());
    const bool latest = cx.args.accept("LATEST");
    if (cx.args.more()) return kBadGetOption;
    KEEL_TRY(const Series* const series, read_existing_series(cx, key));
    const auto lookup = [&cx](Bytes source) { return peek_series(cx.db(), source); };
    if (latest) {
        KEEL_TRY(require_sources(cx.key_access(), *series, lookup));
    }
    const std::optional<Sample> open = latest ? open_bucket(*series, lookup) : std::nullopt;
    write_sample(cx.reply(), open && extends(*series, *open) ? &*open : series->last());
    return {};
}

template <Direction kDirection>
Status ts_range(Context& cx) {
    KEEL_TRY(const Series* const series, read_existing_series(cx, cx.next_key()));
    KEEL_TRY(QueryOptions options, parse_query(cx.args, {.has_range = true}));
    options.direction = kDirection;
    options.named = {series};
    return Query::run(cx, std::move(options), ReplyKind::array, write_named_range);
}

// The rows of one key of TS.NRANGE.
class JoinedKey : public BufferedScan {
  public:
    JoinedKey(Query& query, std::size_t index)
        : BufferedScan(query, query.options.named[index], index),
          width_(std::max<std::size_t>(query.options.aggregators_of(index).size(), 1)) {}

    [[nodiscard]] std::size_t width() const { return width_; }

    void write_values(Reply& out, Timestamp time) {
        const bool has_row = head() != nullptr && head()->time == time;
        for (std::size_t i = 0; i < width_; ++i)
            write_value(out, has_row ? take().value : std::numeric_limits<double>::quiet_NaN());
    }

  private:
    std::size_t width_;
};

Steps write_joined_ranges(Query& query) {
    std::deque<JoinedKey> keys;
    std::size_t width = 0;
    while (keys.size() < query.options.named.size()) {
        width += keys.emplace_back(query, keys.size()).width();
        if (query.spend(kSeriesCost)) co_await kEndOfStep;
    }
    for (; query.length < query.options.count; ++query.length) {
        const Sample* next = nullptr;
        for (JoinedKey& key : keys) {
            while (query.spend(1) || !key.prepare()) co_await kEndOfStep;
            if (key.head() == nullptr) continue;
            if (next == nullptr || (key.head()->time < next->time) == query.options.is_forward()) next = key.head();
        }
        if (next == nullptr) break;
        const Timestamp time = next->time;
        query.reply.array(2);
        query.reply.integer(time);
        query.reply.array(width);
        for (JoinedKey& key : keys) {
            key.write_values(query.reply, time);
            if (query.spend(kValueCost * key.width())) co_await kEndOfStep;
        }
    }
}

template <Direction kDirection>
Status ts_nrange(Context& cx) {
    const std::int64_t numkeys = parse_integer(cx.args.next<Bytes>()).value_or(0);
    if (numkeys <= 0 || numkeys > kMaxJoinedKeys) return kBadJoinedKeyCount;
    const auto key_count = static_cast<std::size_t>(numkeys);
    if (cx.args.left() < key_count + 2) return errors::wrong_arity(cx.command->name());
    const auto keys = cx.args.words().subspan(cx.args.position(), key_count);
    cx.args.skip(key_count);
    KEEL_TRY(QueryOptions options, parse_query(cx.args, {.has_range = true, .aggregator_lists = key_count}));
    options.direction = kDirection;
    for (const Bytes key : keys) {
        KEEL_TRY(const Series* const series, read_existing_series(cx, key));
        options.named.push_back(series);
    }
    return Query::run(cx, std::move(options), ReplyKind::array, write_joined_ranges);
}

// LATEST reads the sources of the key. So a STRONG read or a lease read must also wait for writes to other keys.
constexpr Flag kReadsSources = Flag::readonly | Flag::touches_arbitrary_keys;
constexpr Bytes kByRange = "O(log N + M) where N is the number of chunks and M that of samples read";
constexpr Bytes kByKeysAndRange = "O(K * M) where K is the number of keys and M that of distinct timestamps read";
constexpr Bytes kRangeSyntax = "key " KEEL_TS_RANGE_SYNTAX KEEL_TS_AGGREGATION_SYNTAX("aggregators");
constexpr Bytes kJoinedRangeSyntax =
    "numkeys key [key ...] " KEEL_TS_RANGE_SYNTAX KEEL_TS_AGGREGATION_SYNTAX("aggregators [aggregators ...]");

constexpr CommandSpec kRangeQueryCommands[] = {
    {.name = "ts.get",
     .run = ts_get,
     .arity = at_least(2),
     .flags = kReadsSources | Flag::fast,
     .categories = Category::timeseries,
     .keys = one_key(Use::read),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the last sample of a time series.",
     .syntax = "key [LATEST]"},
    {.name = "ts.range",
     .run = ts_range<Direction::forward>,
     .arity = at_least(4),
     .flags = kReadsSources,
     .categories = Category::timeseries,
     .keys = one_key(Use::read),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByRange,
     .summary = "Returns a range of samples or aggregated buckets.",
     .syntax = kRangeSyntax},
    {.name = "ts.revrange",
     .run = ts_range<Direction::reverse>,
     .arity = at_least(4),
     .flags = kReadsSources,
     .categories = Category::timeseries,
     .keys = one_key(Use::read),
     .group = Group::timeseries,
     .since = "8.0.0",
     .complexity = kByRange,
     .summary = "Returns a range of samples or aggregated buckets, newest first.",
     .syntax = kRangeSyntax},
    {.name = "ts.nrange",
     .run = ts_nrange<Direction::forward>,
     .arity = at_least(5),
     .flags = kReadsSources | Flag::movablekeys,
     .categories = Category::timeseries,
     .keys = counted_keys(Use::read, 1),
     .group = Group::timeseries,
     .since = "8.10.0",
     .complexity = kByKeysAndRange,
     .summary = "Returns a range of several time series, joined by timestamp.",
     .syntax = kJoinedRangeSyntax},
    {.name = "ts.nrevrange",
     .run = ts_nrange<Direction::reverse>,
     .arity = at_least(5),
     .flags = kReadsSources | Flag::movablekeys,
     .categories = Category::timeseries,
     .keys = counted_keys(Use::read, 1),
     .group = Group::timeseries,
     .since = "8.10.0",
     .complexity = kByKeysAndRange,
     .summary = "Returns a range of several time series, joined by timestamp, newest first.",
     .syntax = kJoinedRangeSyntax},
};

}  // namespace

void add_query_commands(Registry& registry) {
    registry.add(kRangeQueryCommands);
    add_label_commands(registry);
    add_read_command(registry);
}

}  // namespace keel::timeseries
