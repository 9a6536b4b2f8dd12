// SPDX-License-Identifier: BSD-3-Clause
//
// Sorted sets: taking members from either end, at once or when some come.
//
//     ZPOPMIN ZPOPMAX ZMPOP BZPOPMIN BZPOPMAX BZMPOP
//
// What several keys and waiting decide is replicated in plain words: ZPOPMIN or ZPOPMAX of the key that had members.
#include <limits>
#include <optional>

#include "datatypes/command/result_meter.h"
#include "datatypes/zset/families.h"
#include "datatypes/zset/range_removal.h"
#include "datatypes/zset/store.h"
#include "protocol/base/number.h"

namespace keel::zset {

namespace {

enum class End : std::uint8_t { min, max };

// What a reply looks like.
enum class Shape : std::uint8_t {
    flat,      // member score ...
    pairs,     // [member score] ...
    with_key,  // key member score
    of_key,    // key [[member score] ...]
};

bool has_pairs(Shape shape) { return shape == Shape::pairs || shape == Shape::of_key; }

void show_popped_member(Reply& reply, Bytes member, double score, bool in_pairs) {
    if (in_pairs) reply.array(2);
    reply.bulk(member);
    reply.number(score);
}

void begin_popped(Reply& reply, Bytes key, const Run& run, Shape shape) {
    switch (shape) {
        case Shape::flat: reply.array(2 * run.count); break;
        case Shape::pairs: reply.array(run.count); break;
        case Shape::with_key:
            reply.array(2 * run.count + 1);
            reply.bulk(key);
            break;
        case Shape::of_key:
            reply.array(2);
            reply.bulk(key);
            reply.array(run.count);
            break;
    }
}

void show_popped(Reply& reply, Bytes key, const ZSetView& set, const Run& run, Shape shape) {
    begin_popped(reply, key, run, shape);
    const bool in_pairs = has_pairs(shape);
    set.each(run, [&](Bytes member, double score) {
        show_popped_member(reply, member, score, in_pairs);
        return true;
    });
}

// A pop of many members from a set in the skiplist encoding.
class LongPop final : public Precomputation {
  public:
    LongPop(const Context& cx, const ZSetView& set, End end, std::uint64_t count, Shape shape)
        : reply_(cx),
          meter_(cx, ResultMeter::Pace::sliced),
          set_(set),
          run_(set.by_rank({0, std::min<std::size_t>(count, set.size())}, end == End::max)),
          ranks_{run_.backwards ? set.size() - run_.count : 0, run_.count},
          shape_(shape) {
        if (RangeRemoval::is_worthwhile(set, ranks_)) removal_.emplace(set.big(), ranks_);
    }

    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kPoppedNs = 120;
        return kPoppedNs * run_.count;
    }
    Steps compute() override {
        const auto show = [this](Bytes member, double score) {
            if (meter_.add(member.size())) show_popped_member(reply_.reply(), member, score, has_pairs(shape_));
        };
        if (!reply_.reply().muted()) KEEL_AWAIT(each_in_steps(set_, run_, show));
        if (removal_ && !meter_.has_refused()) KEEL_AWAIT(removal_->compute());
    }
    [[nodiscard]] std::uint64_t garbage_bytes() const override { return removal_ ? removal_->garbage_bytes() : 0; }

    // Returns the number of members.
    Result<std::size_t> apply(Context& cx, const Key& key, Entry* entry) {
        KEEL_TRY(meter_.status());
        const Event event = run_.backwards ? events::kZPopMax : events::kZPopMin;
        begin_popped(cx.reply(), key.text, run_, shape_);
        reply_.send(cx.reply());
        if (removal_) {
            removal_->apply(*static_cast<Big*>(entry->payload()));
            cx.changed(key.text, event);
        } else if (run_.count == set_.size()) {
            cx.changed(key.text, event);
            cx.db().erase(key, entry, true);
            cx.effects.also_changed(cx.db().index(), key.text, events::kDel);
        } else {
            ZSet set = ZSet::open(entry, limits_of(cx.settings));
            set.erase(ranks_);
            settle(cx, key, entry, std::move(set), event);
        }
        cx.effects.count(run_.count - 1);
        return run_.count;
    }

  private:
    PrecomputedReply reply_;
    ResultMeter meter_;
    const ZSetView set_;
    const Run run_;
    const Ranks ranks_;
    const Shape shape_;
    std::optional<RangeRemoval> removal_;
};

std::unique_ptr<Precomputation> plan_pop(const Context& cx, const Entry* entry, End end, std::int64_t count,
                                         Shape shape) {
    if (entry == nullptr || entry->type() != Type::zset || count < kMinLongCount) return nullptr;
    const ZSetView set{entry->value()};
    return set.is_big() ? std::make_unique<LongPop>(cx, set, end, static_cast<std::uint64_t>(count), shape) : nullptr;
}

std::shared_ptr<LongPop> take_long_pop(Context& cx, std::int64_t count) {
    return count >= kMinLongCount ? take_precomputed<LongPop>(cx) : nullptr;
}

// Takes up to `count` members from an end of a set that has some. Returns how many.
std::size_t pop(Context& cx, const Key& key, Entry* entry, End end, std::uint64_t count, Shape shape) {
    const bool from_max = end == End::max;
    const ZSetView view{entry->value()};
    const std::size_t size = view.size();
    const auto taken = static_cast<std::size_t>(std::min<std::uint64_t>(count, size));
    show_popped(cx.reply(), key.text, view, view.by_rank({0, taken}, from_max), shape);
    ZSet set = ZSet::open(entry, limits_of(cx.settings));
    set.erase(Ranks{from_max ? size - taken : 0, taken});
    settle(cx, key, entry, std::move(set), from_max ? events::kZPopMax : events::kZPopMin);
    cx.effects.count(taken - 1);
    return taken;
}

PopOrder order_of(End end) { return end == End::max ? PopOrder::last : PopOrder::first; }

Bytes name_of(End end) { return end == End::max ? "ZPOPMAX" : "ZPOPMIN"; }

// ---- One key, at once ----

template <End kEnd>
std::unique_ptr<Precomputation> plan_pop_now(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    const auto count = cx.args.next<std::int64_t>();
    if (!cx.args.done()) return nullptr;
    return plan_pop(cx, entry, kEnd, count, cx.reply().protocol() == 3 ? Shape::pairs : Shape::flat);
}

Status pop_now(Context& cx, End end) {
    const Key key = cx.next_key();
    if (cx.args.left() > 1) return errors::kSyntax;
    std::optional<std::int64_t> count;
    if (cx.args.more()) {
        count = parse_integer(cx.args.next<Bytes>());
        if (!count || *count < 0) return errors::kMustBePositive;
    }
    const auto long_pop = take_long_pop(cx, count.value_or(1));
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::zset));
    if (entry == nullptr || count == 0) {
        cx.reply().empty_array();
        return {};
    }
    if (long_pop) {
        KEEL_TRY(long_pop->apply(cx, key, entry));
        return {};
    }
    KEEL_TRY(check_pop(cx, *entry, count.value_or(1), order_of(end)));
    const bool in_pairs = count.has_value() && cx.reply().protocol() == 3;
    pop(cx, key, entry, end, static_cast<std::uint64_t>(count.value_or(1)), in_pairs ? Shape::pairs : Shape::flat);
    return {};
}

// ZPOPMIN key [count]
Status zpopmin(Context& cx) { return pop_now(cx, End::min); }

// ZPOPMAX key [count]
Status zpopmax(Context& cx) { return pop_now(cx, End::max); }

// ---- The first of several keys that has members ----

struct FirstFound {
    std::size_t word = 0;  // of the key
    Entry* entry = nullptr;
};

// Words [first, first + count) are keys. WRONGTYPE if one before the first sorted set is of another type.
Result<FirstFound> first_set(Context& cx, std::size_t first, std::size_t count) {
    for (std::size_t at = first; at < first + count; ++at) {
        Entry* entry = cx.write(Key{cx.args.words()[at]});
        if (entry == nullptr) continue;
        KEEL_TRY(expect_type(entry, Type::zset));
        return FirstFound{at, entry};
    }
    return FirstFound{};
}

// BZPOPMIN key [key ...] timeout
Status pop_or_wait(Context& cx, End end) {
    const std::span<const Bytes> words = cx.args.words();
    KEEL_TRY(const std::int64_t timeout_ms, parse_timeout_seconds(words.back()));
    const std::size_t keys = words.size() - 2;
    KEEL_TRY(const FirstFound found, first_set(cx, 1, keys));
    if (found.entry == nullptr) {
        return cx.wait({.keys = words.subspan(1, keys), .type = Type::zset, .timeout_ms = timeout_ms});
    }
    const Key key{words[found.word]};
    pop(cx, key, found.entry, end, 1, Shape::with_key);
    cx.effects.replicate_as(cx.db().index(), {name_of(end), key.text});
    return {};
}

Status bzpopmin(Context& cx) { return pop_or_wait(cx, End::min); }

// BZPOPMAX key [key ...] timeout
Status bzpopmax(Context& cx) { return pop_or_wait(cx, End::max); }

// ---- The same with a count ----

struct ManyPop {
    std::size_t first = 0;  // word of the first key
    std::size_t keys = 0;
    End end = End::min;
    std::int64_t count = 1;
};

Result<ManyPop> read_many_pop(Args& args) {
    ManyPop out;
    const auto keys = parse_integer(args.next<Bytes>());
    if (!keys || *keys < 1) return errors::kNumkeysNotPositive;
    if (static_cast<std::uint64_t>(*keys) >= args.left()) return errors::kSyntax;
    out.first = args.position();
    out.keys = static_cast<std::size_t>(*keys);
    args.skip(out.keys);
    if (args.accept("MAX"))
        out.end = End::max;
    else if (!args.accept("MIN"))
        return errors::kSyntax;
    bool counted = false;
    while (args.more()) {
        if (counted || !args.accept_with_value("COUNT")) return errors::kSyntax;
        const auto count = parse_integer(args.next<Bytes>());
        if (!count || *count < 1) return errors::kCountNotPositive;
        out.count = *count;
        counted = true;
    }
    return out;
}

// `kSkipped` is the number of arguments before numkeys.
template <std::size_t kSkipped>
std::unique_ptr<Precomputation> plan_many_pop(Context& cx, PrecomputationInputs& inputs) {
    cx.args.skip(kSkipped);
    const Result<ManyPop> wanted = read_many_pop(cx.args);
    if (!wanted) return nullptr;
    for (const Bytes key : cx.args.words().subspan(wanted->first, wanted->keys)) {
        if (const Entry* const entry = inputs.read(Key{key}))
            return plan_pop(cx, entry, wanted->end, wanted->count, Shape::of_key);
    }
    return nullptr;
}

Status pop_many(Context& cx, const ManyPop& wanted, const FirstFound& found, LongPop* long_pop) {
    const Key key{cx.args.words()[found.word]};
    std::size_t taken = 0;
    if (long_pop != nullptr) {
        KEEL_TRY(taken, long_pop->apply(cx, key, found.entry));
    } else {
        KEEL_TRY(check_pop(cx, *found.entry, wanted.count, order_of(wanted.end)));
        taken = pop(cx, key, found.entry, wanted.end, static_cast<std::uint64_t>(wanted.count), Shape::of_key);
    }
    char digits[kIntegerChars];
    cx.effects.replicate_as(cx.db().index(),
                            {name_of(wanted.end), key.text, Bytes{digits, write_unsigned(digits, taken)}});
    return {};
}

// ZMPOP numkeys key [key ...] MIN | MAX [COUNT count]
Status zmpop(Context& cx) {
    KEEL_TRY(const ManyPop wanted, read_many_pop(cx.args));
    const auto long_pop = take_long_pop(cx, wanted.count);
    KEEL_TRY(const FirstFound found, first_set(cx, wanted.first, wanted.keys));
    if (found.entry != nullptr) return pop_many(cx, wanted, found, long_pop.get());
    cx.reply().null_array();
    return {};
}

// BZMPOP timeout numkeys key [key ...] MIN | MAX [COUNT count]
Status bzmpop(Context& cx) {
    const auto timeout = cx.args.next<Bytes>();
    KEEL_TRY(const ManyPop wanted, read_many_pop(cx.args));
    KEEL_TRY(const std::int64_t timeout_ms, parse_timeout_seconds(timeout));
    const auto long_pop = take_long_pop(cx, wanted.count);
    KEEL_TRY(const FirstFound found, first_set(cx, wanted.first, wanted.keys));
    if (found.entry == nullptr) {
        return cx.wait(
            {.keys = cx.args.words().subspan(wanted.first, wanted.keys), .type = Type::zset, .timeout_ms = timeout_ms});
    }
    return pop_many(cx, wanted, found, long_pop.get());
}

// ---- Rows ----

constexpr Use kTakes = Use::rw | Use::access | Use::erase;
constexpr Bytes kManyComplexity =
    "O(K) + O(M*log(N)) where K is the number of keys, N the size of the sorted set and M the number of members taken";

constexpr CommandSpec kPopRows[] = {
    {.name = "zpopmin",
     .run = zpopmin,
     .arity = at_least(2),
     .flags = Flag::write | Flag::fast,
     .categories = Category::sortedset,
     .keys = one_key(kTakes),
     .precompute = plan_pop_now<End::min>,
     .may_be_long = ends_with_long_count,
     .group = Group::sorted_set,
     .since = "5.0.0",
     .complexity = "O(M*log(N)) where N is the size of the sorted set and M the number of members taken",
     .summary = "Removes and returns the lowest-scoring members of a sorted set.",
     .syntax = "key [count:integer]"},
    {.name = "zpopmax",
     .run = zpopmax,
     .arity = at_least(2),
     .flags = Flag::write | Flag::fast,
     .categories = Category::sortedset,
     .keys = one_key(kTakes),
     .precompute = plan_pop_now<End::max>,
     .may_be_long = ends_with_long_count,
     .group = Group::sorted_set,
     .since = "5.0.0",
     .complexity = "O(M*log(N)) where N is the size of the sorted set and M the number of members taken",
     .summary = "Removes and returns the highest-scoring members of a sorted set.",
     .syntax = "key [count:integer]"},
    {.name = "zmpop",
     .run = zmpop,
     .arity = at_least(4),
     .flags = Flag::write | Flag::movablekeys,
     .categories = Category::sortedset,
     .keys = counted_keys(kTakes, 1),
     .precompute = plan_many_pop<0>,
     .may_be_long = ends_with_long_count,
     .group = Group::sorted_set,
     .since = "7.0.0",
     .complexity = kManyComplexity,
     .summary = "Pops the lowest- or highest-scoring members of the first non-empty sorted set.",
     .syntax = "numkeys key [key ...] where=(MIN|MAX) [COUNT count:integer]"},
    {.name = "bzpopmin",
     .run = bzpopmin,
     .arity = at_least(3),
     .flags = Flag::write | Flag::blocking | Flag::fast,
     .categories = Category::sortedset,
     .keys = key_range(kTakes, 1, -2),
     .group = Group::sorted_set,
     .since = "5.0.0",
     .complexity = "O(log(N)) where N is the size of the sorted set",
     .summary = "Pops the lowest-scoring member of the first non-empty sorted set. Blocks while all are empty.",
     .syntax = "key [key ...] timeout:double"},
    {.name = "bzpopmax",
     .run = bzpopmax,
     .arity = at_least(3),
     .flags = Flag::write | Flag::blocking | Flag::fast,
     .categories = Category::sortedset,
     .keys = key_range(kTakes, 1, -2),
     .group = Group::sorted_set,
     .since = "5.0.0",
     .complexity = "O(log(N)) where N is the size of the sorted set",
     .summary = "Pops the highest-scoring member of the first non-empty sorted set. Blocks while all are empty.",
     .syntax = "key [key ...] timeout:double"},
    {.name = "bzmpop",
     .run = bzmpop,
     .arity = at_least(5),
     .flags = Flag::write | Flag::blocking | Flag::movablekeys,
     .categories = Category::sortedset,
     .keys = counted_keys(kTakes, 2),
     .precompute = plan_many_pop<1>,
     .may_be_long = ends_with_long_count,
     .group = Group::sorted_set,
     .since = "7.0.0",
     .complexity = kManyComplexity,
     .summary = "Pops members from the first non-empty sorted set. Blocks while all are empty.",
     .syntax = "timeout:double numkeys key [key ...] where=(MIN|MAX) [COUNT count:integer]"},
};

}  // namespace

const std::span<const CommandSpec> kPopCommands{kPopRows};

}  // namespace keel::zset
