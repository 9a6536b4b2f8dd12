// SPDX-License-Identifier: BSD-3-Clause
//
// Sorted sets: removing members, by name and by range.
//
//     ZREM ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX
#include "datatypes/zset/families.h"
#include "datatypes/zset/range_removal.h"
#include "datatypes/zset/store.h"

namespace keel::zset {

namespace {

// ZREM key member [member ...]
Status zrem(Context& cx) {
    const Key key = cx.next_key();
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::zset));
    std::uint64_t removed = 0;
    if (entry != nullptr) {
        ZSet set = ZSet::open(entry, limits_of(cx.settings));
        while (cx.args.more() && !set.empty()) removed += set.erase(cx.args.next<Bytes>()) ? 1 : 0;
        if (removed == 0) {
            write_back(cx, key, entry, std::move(set));
        } else {
            settle(cx, key, entry, std::move(set), events::kZRem);
            cx.effects.count(removed - 1);
        }
    }
    cx.reply().integer(static_cast<std::int64_t>(removed));
    return {};
}

// The kinds of range: each reads its bounds, and finds their ranks.

// ZREMRANGEBYRANK key start stop
struct RankBounds {
    static constexpr Event kEvent = events::kZRemRangeByRank;
    std::int64_t start;
    std::int64_t stop;

    static Result<RankBounds> read(Args& args) {
        const RankBounds bounds{args.next<std::int64_t>(), args.next<std::int64_t>()};
        KEEL_TRY(args.done());
        return bounds;
    }
    [[nodiscard]] Ranks in(const ZSetView& set) const { return ranks_between(start, stop, set.size()); }
};

// ZREMRANGEBYSCORE key min max
struct ScoreBounds {
    static constexpr Event kEvent = events::kZRemRangeByScore;
    ScoreRange range;

    static Result<ScoreBounds> read(Args& args) {
        const auto min = args.next<Bytes>();
        KEEL_TRY(const ScoreRange range, parse_score_range(min, args.next<Bytes>(), args.logged()));
        return ScoreBounds{range};
    }
    [[nodiscard]] Ranks in(const ZSetView& set) const { return set.ranks(range); }
};

// ZREMRANGEBYLEX key min max
struct LexBounds {
    static constexpr Event kEvent = events::kZRemRangeByLex;
    TextRange range;

    static Result<LexBounds> read(Args& args) {
        const auto min = args.next<Bytes>();
        KEEL_TRY(const TextRange range, parse_text_range(min, args.next<Bytes>()));
        return LexBounds{range};
    }
    [[nodiscard]] Ranks in(const ZSetView& set) const { return set.ranks(range); }
};

template <typename Bounds>
std::unique_ptr<Precomputation> plan_removal(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    const Result<Bounds> bounds = Bounds::read(cx.args);
    if (!bounds || entry == nullptr || entry->type() != Type::zset) return nullptr;
    const ZSetView set{entry->value()};
    const Ranks ranks = bounds->in(set);
    return RangeRemoval::is_worthwhile(set, ranks) ? std::make_unique<RangeRemoval>(set.big(), ranks) : nullptr;
}

template <typename Bounds>
Status remove_range(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Bounds bounds, Bounds::read(cx.args));
    const auto removal = take_precomputed<RangeRemoval>(cx);
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::zset));
    const ZSetView view = entry == nullptr ? ZSetView{} : ZSetView{entry->value()};
    const Ranks ranks = bounds.in(view);
    cx.reply().integer(static_cast<std::int64_t>(ranks.count));
    if (ranks.count == 0) return {};
    if (removal) {
        removal->apply(*static_cast<Big*>(entry->payload()));
        cx.changed(key.text, Bounds::kEvent);
    } else if (ranks.count == view.size()) {
        cx.changed(key.text, Bounds::kEvent);
        cx.db().erase(key, entry, cx.keyspace.lazy_overwrite);
        cx.effects.also_changed(cx.db().index(), key.text, events::kDel);
    } else {
        ZSet set = ZSet::open(entry, limits_of(cx.settings));
        set.erase(ranks);
        settle(cx, key, entry, std::move(set), Bounds::kEvent);
    }
    cx.effects.count(ranks.count - 1);
    return {};
}

constexpr Bytes kRangeRemovalComplexity =
    "O(log(N)+M) where N is the size of the sorted set and M the number of members removed";

constexpr CommandSpec kRemoveRows[] = {
    {.name = "zrem",
     .run = zrem,
     .arity = at_least(3),
     .flags = Flag::write | Flag::fast,
     .categories = Category::sortedset,
     .keys = one_key(Use::rw | Use::erase),
     .group = Group::sorted_set,
     .since = "1.2.0",
     .complexity = "O(M*log(N)) where N is the size of the sorted set and M the number of members named",
     .summary = "Removes members from a sorted set. Deletes the key if no member remains.",
     .syntax = "key member [member ...]"},
    {.name = "zremrangebyrank",
     .run = remove_range<RankBounds>,
     .arity = exactly(4),
     .flags = Flag::write,
     .categories = Category::sortedset,
     .keys = one_key(Use::rw | Use::erase),
     .precompute = plan_removal<RankBounds>,
     .group = Group::sorted_set,
     .since = "2.0.0",
     .complexity = kRangeRemovalComplexity,
     .summary = "Removes the members of a sorted set whose ranks lie in a range.",
     .syntax = "key start:integer stop:integer"},
    {.name = "zremrangebyscore",
     .run = remove_range<ScoreBounds>,
     .arity = exactly(4),
     .flags = Flag::write,
     .categories = Category::sortedset,
     .keys = one_key(Use::rw | Use::erase),
     .precompute = plan_removal<ScoreBounds>,
     .group = Group::sorted_set,
     .since = "1.2.0",
     .complexity = kRangeRemovalComplexity,
     .summary = "Removes the members of a sorted set whose scores lie in a range.",
     .syntax = "key min:double max:double"},
    {.name = "zremrangebylex",
     .run = remove_range<LexBounds>,
     .arity = exactly(4),
     .flags = Flag::write,
     .categories = Category::sortedset,
     .keys = one_key(Use::rw | Use::erase),
     .precompute = plan_removal<LexBounds>,
     .group = Group::sorted_set,
     .since = "2.8.9",
     .complexity = kRangeRemovalComplexity,
     .summary = "Removes the members of a sorted set in a lexicographic range.",
     .syntax = "key min max"},
};

}  // namespace

const std::span<const CommandSpec> kRemoveCommands{kRemoveRows};

}  // namespace keel::zset
