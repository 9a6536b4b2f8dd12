// SPDX-License-Identifier: BSD-3-Clause
//
// Sorted sets: members in order, by rank, by score or by their bytes; counting them; storing them.
//
//     ZRANGE ZRANGESTORE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX ZREVRANGEBYLEX ZREVRANGE ZCOUNT ZLEXCOUNT
//
// All of the family read the same words; what a command fixes by its name (its RangeDialect) cannot be said by an
// option.
#include <optional>

#include "datatypes/command/precomputation.h"
#include "datatypes/command/slicer.h"
#include "datatypes/zset/collector.h"
#include "datatypes/zset/families.h"
#include "datatypes/zset/store.h"
#include "protocol/base/number.h"

namespace keel::zset {

namespace {

enum class By : std::uint8_t { rank, score, text };

struct RangeDialect {
    std::optional<By> by{};
    std::optional<bool> backwards{};
    bool stores = false;
};

// What a request asks for.
struct RangeQuery {
    By by = By::rank;
    bool backwards = false;
    bool with_scores = false;
    Limit limit{};
    std::int64_t start = 0;  // by rank
    std::int64_t stop = 0;
    ScoreRange scores{};
    TextRange texts{};
};

Status read_options(Args& args, const RangeDialect& dialect, RangeQuery& query) {
    std::optional<By> by = dialect.by;
    std::optional<bool> backwards = dialect.backwards;
    while (args.more()) {
        if (!dialect.stores && args.accept("WITHSCORES")) {
            query.with_scores = true;
        } else if (args.left() >= 3 && args.accept("LIMIT")) {
            query.limit.offset = args.next<std::int64_t>();
            query.limit.count = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
        } else if (!backwards && args.accept("REV")) {
            backwards = true;
        } else if (!by && args.accept("BYLEX")) {
            by = By::text;
        } else if (!by && args.accept("BYSCORE")) {
            by = By::score;
        } else {
            return errors::kSyntax;
        }
    }
    query.by = by.value_or(By::rank);
    query.backwards = backwards.value_or(false);
    if (query.by == By::rank && query.limit.count != -1) return errors::kLimitByRank;
    if (query.by == By::text && query.with_scores) return errors::kScoresByLex;
    return {};
}

Status read_bounds(Bytes first, Bytes second, bool logged, RangeQuery& query) {
    if (query.by == By::rank) {
        const auto start = parse_integer(first);
        const auto stop = parse_integer(second);
        if (!start || !stop) return errors::kNotInteger;
        query.start = *start;
        query.stop = *stop;
        return {};
    }
    if (query.backwards) std::swap(first, second);
    if (query.by == By::score) {
        KEEL_TRY(query.scores, parse_score_range(first, second, logged));
    } else {
        KEEL_TRY(query.texts, parse_text_range(first, second));
    }
    return {};
}

// The words behind the key.
[[gnu::always_inline]] inline Status read_query(Args& args, const RangeDialect& dialect, RangeQuery& query) {
    const auto first = args.next<Bytes>();
    const auto second = args.next<Bytes>();
    KEEL_TRY(read_options(args, dialect, query));
    return read_bounds(first, second, args.logged(), query);
}

[[gnu::always_inline]] inline Run run_of(const ZSetView& set, const RangeQuery& query) {
    switch (query.by) {
        case By::score: return set.by_score(query.scores, query.backwards, query.limit);
        case By::text: return set.by_text(query.texts, query.backwards, query.limit);
        case By::rank: break;
    }
    return set.by_rank(ranks_between(query.start, query.stop, set.size()), query.backwards);
}

Status range(Context& cx, const RangeDialect& dialect) {
    const Key key = cx.next_key();
    RangeQuery query;
    KEEL_TRY(read_query(cx.args, dialect, query));
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::zset));
    const ZSetView set = entry == nullptr ? ZSetView{} : ZSetView{entry->value()};
    const Run run = run_of(set, query);
    if (set.is_big() && is_long_reply(cx, *entry, run.count, set.size())) {
        return cx.slicer->reply(cx, ReplyKind::array, entry, [&](SlicedOutput& out) {
            out.length = query.with_scores && out.reply.protocol() == 2 ? 2 * run.count : run.count;
            return each_in_steps(set, run, [&out, with_scores = query.with_scores](Bytes member, double score) {
                show_member(out.reply, member, score, with_scores);
            });
        });
    }
    show(cx.reply(), set, run, query.with_scores);
    return {};
}

// ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
Status zrange(Context& cx) { return range(cx, {}); }

// ZREVRANGE key start stop [WITHSCORES]
Status zrevrange(Context& cx) { return range(cx, {.by = By::rank, .backwards = true}); }

// ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]
Status zrangebyscore(Context& cx) { return range(cx, {.by = By::score, .backwards = false}); }

// ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]
Status zrevrangebyscore(Context& cx) { return range(cx, {.by = By::score, .backwards = true}); }

// ZRANGEBYLEX key min max [LIMIT offset count]
Status zrangebylex(Context& cx) { return range(cx, {.by = By::text, .backwards = false}); }

// ZREVRANGEBYLEX key max min [LIMIT offset count]
Status zrevrangebylex(Context& cx) { return range(cx, {.by = By::text, .backwards = true}); }

class RangeCopy final : public Precomputation {
  public:
    RangeCopy(const Context& cx, const ZSetView& set, const Run& run)
        : members(0, ResultMeter{cx, ResultMeter::Pace::sliced}), set_(set), run_(run), limits_(limits_of(cx.settings)) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kCopiedNs = 80;
        return kCopiedNs * run_.count;
    }
    Steps compute() override {
        members.reserve(run_.count);
        Steps walk = each_in_steps(set_, run_, [this](Bytes member, double score) { members.add(member, score); });
        while (walk.step() && !members.meter().has_refused()) co_await kEndOfStep;
        if (!members.meter().has_refused()) KEEL_AWAIT(members.build(limits_));
    }

    Collector members;

  private:
    const ZSetView set_;
    const Run run_;
    const Limits limits_;
};

std::unique_ptr<Precomputation> plan_range_store(Context& cx, PrecomputationInputs& inputs) {
    cx.args.skip(1);
    const Entry* const entry = inputs.read(cx.next_key());
    RangeQuery query;
    if (!read_query(cx.args, {.stores = true}, query) || entry == nullptr || entry->type() != Type::zset) return nullptr;
    const ZSetView set{entry->value()};
    return set.is_big() ? std::make_unique<RangeCopy>(cx, set, run_of(set, query)) : nullptr;
}

Status store_range(Context& cx, const Key& target, Collector& members) {
    KEEL_TRY(members.meter().status());
    store_result(cx, target, std::move(members).finish(limits_of(cx.settings)), events::kZRangeStore);
    return {};
}

// ZRANGESTORE dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]
Status zrangestore(Context& cx) {
    const Key target = cx.next_key();
    const Key source = cx.next_key();
    RangeQuery query;
    KEEL_TRY(read_query(cx.args, {.stores = true}, query));
    KEEL_TRY(const ZSetView set, read_set(cx, source));
    if (const auto copy = take_precomputed<RangeCopy>(cx)) return store_range(cx, target, copy->members);
    const Run run = run_of(set, query);
    Collector taken{run.count, ResultMeter{cx}};
    set.each(run, [&taken](Bytes member, double score) {
        taken.add(member, score);
        return !taken.meter().has_refused();
    });
    return store_range(cx, target, taken);
}

// ZCOUNT key min max
Status zcount(Context& cx) {
    const Key key = cx.next_key();
    const auto min = cx.args.next<Bytes>();
    const auto max = cx.args.next<Bytes>();
    KEEL_TRY(const ScoreRange range, parse_score_range(min, max, cx.args.logged()));
    KEEL_TRY(const ZSetView set, read_set(cx, key));
    cx.reply().integer(static_cast<std::int64_t>(set.ranks(range).count));
    return {};
}

// ZLEXCOUNT key min max
Status zlexcount(Context& cx) {
    const Key key = cx.next_key();
    const auto min = cx.args.next<Bytes>();
    const auto max = cx.args.next<Bytes>();
    KEEL_TRY(const TextRange range, parse_text_range(min, max));
    KEEL_TRY(const ZSetView set, read_set(cx, key));
    cx.reply().integer(static_cast<std::int64_t>(set.ranks(range).count));
    return {};
}

// ---- Rows ----

constexpr Bytes kRangeComplexity =
    "O(log(N)+M) where N is the size of the sorted set and M the number of members returned; members that LIMIT leaves "
    "out cost nothing";
constexpr Bytes kCountComplexity = "O(log(N)) where N is the size of the sorted set";

constexpr CommandSpec reading(Bytes name, Handler run, Bytes since, Bytes summary, Bytes syntax,
                              Bytes replaced_by = {}) {
    return {.name = name,
            .run = run,
            .arity = at_least(4),
            .flags = Flag::readonly,
            .categories = Category::sortedset,
            .keys = one_key(Use::read),
            .group = Group::sorted_set,
            .since = since,
            .complexity = kRangeComplexity,
            .summary = summary,
            .syntax = syntax,
            .deprecated_since = replaced_by.empty() ? Bytes{} : Bytes{"6.2.0"},
            .replaced_by = replaced_by};
}

constexpr CommandSpec kRangeRows[] = {
    reading("zrange", zrange, "1.2.0", "Returns the members of a sorted set in a rank, score or lexicographic range.",
            "key start stop sortby=[BYSCORE|BYLEX] [REV] [LIMIT offset:integer count:integer] [WITHSCORES]"),
    reading("zrevrange", zrevrange, "1.2.0",
            "Returns the members of a sorted set in a range of ranks, in descending order.",
            "key start:integer stop:integer [WITHSCORES]", "`ZRANGE` with the `REV` argument"),
    reading("zrangebyscore", zrangebyscore, "1.0.5", "Returns the members of a sorted set in a range of scores.",
            "key min:double max:double [WITHSCORES] [LIMIT offset:integer count:integer]",
            "`ZRANGE` with the `BYSCORE` argument"),
    reading("zrevrangebyscore", zrevrangebyscore, "2.2.0",
            "Returns the members of a sorted set in a range of scores, in descending order.",
            "key max:double min:double [WITHSCORES] [LIMIT offset:integer count:integer]",
            "`ZRANGE` with the `REV` and `BYSCORE` arguments"),
    reading("zrangebylex", zrangebylex, "2.8.9", "Returns the members of a sorted set in a lexicographic range.",
            "key min max [LIMIT offset:integer count:integer]", "`ZRANGE` with the `BYLEX` argument"),
    reading("zrevrangebylex", zrevrangebylex, "2.8.9",
            "Returns the members of a sorted set in a lexicographic range, in descending order.",
            "key max min [LIMIT offset:integer count:integer]", "`ZRANGE` with the `REV` and `BYLEX` arguments"),
    {.name = "zrangestore",
     .run = zrangestore,
     .arity = at_least(5),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::sortedset,
     .keys = one_key(Use::ow | Use::update, 1) + one_key(Use::read, 2),
     .precompute = plan_range_store,
     .group = Group::sorted_set,
     .since = "6.2.0",
     .complexity = "O(log(N)+M*log(M)) where N is the size of the source and M the number of members stored",
     .summary = "Stores a rank, score or lexicographic range of a sorted set in another key.",
     .syntax = "dst:key src:key min max sortby=[BYSCORE|BYLEX] [REV] [LIMIT offset:integer count:integer]"},
    {.name = "zcount",
     .run = zcount,
     .arity = exactly(4),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::sortedset,
     .keys = one_key(Use::read),
     .group = Group::sorted_set,
     .since = "2.0.0",
     .complexity = kCountComplexity,
     .summary = "Counts the members of a sorted set whose scores lie in a range.",
     .syntax = "key min:double max:double"},
    {.name = "zlexcount",
     .run = zlexcount,
     .arity = exactly(4),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::sortedset,
     .keys = one_key(Use::read),
     .group = Group::sorted_set,
     .since = "2.8.9",
     .complexity = kCountComplexity,
     .summary = "Counts the members of a sorted set in a lexicographic range.",
     .syntax = "key min max"},
};

}  // namespace

const std::span<const CommandSpec> kRangeCommands{kRangeRows};

}  // namespace keel::zset
