// SPDX-License-Identifier: BSD-3-Clause
//
// Sorted sets: union, intersection and difference of several, sets among them.
//
//     ZUNION ZINTER ZDIFF ZUNIONSTORE ZINTERSTORE ZDIFFSTORE ZINTERCARD
//
// Older servers don't know AGGREGATE COUNT: log and replicas get what it stored, as DEL and ZADD.
//
// A set's members have the score 1. Results are collected and then sorted once. Inputs of unions and intersections
// are taken from the smallest on: scores are added in that order, which shows in their last digits, and an intersection
// is never larger than its smallest input.
#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "datatypes/encodings/listpack_index.h"
#include "datatypes/zset/collector.h"
#include "datatypes/zset/families.h"
#include "datatypes/zset/store.h"

namespace keel::zset {

namespace {

enum class Kind : std::uint8_t { join, meet, differ };
enum class Aggregate : std::uint8_t { sum, min, max, count };

// What is combined: the value of a key, or nothing.
struct Input {
    std::optional<ValueRef> value{};
    double weight = 1;
    mutable ListpackIndex index{};  // of a sorted set in the listpack encoding

    [[nodiscard]] std::size_t size() const { return value ? type_ops(value->type).count(*value) : 0; }
    void each(MemberVisitor visit) const {
        if (value) type_ops(value->type).each(*value, visit);
    }
    // A member that a value has may be asked of itself without a look-up: the same key given twice.
    [[nodiscard]] bool same_as(const Input& other) const {
        return value && other.value && value->payload == other.value->payload;
    }
    // `score` may be null.
    [[nodiscard]] bool find(Bytes member, double* score) const {
        if (!value) return false;
        if (value->type != Type::zset || ZSetView{*value}.is_big())
            return type_ops(value->type).find(*value, member, score);
        const ListpackView list = ZSetView{*value}.pack();
        const packed::Place at = index.find(list, member, 1);
        if (at != nullptr && score != nullptr) *score = packed::score_of(list, at);
        return at != nullptr;
    }
    // The table of a sorted set in the skiplist encoding; otherwise null.
    [[nodiscard]] const Table<MemberTraits>* table() const {
        if (!value || value->type != Type::zset || !ZSetView{*value}.is_big()) return nullptr;
        return &ZSetView{*value}.big().table;
    }
};

struct Request {
    absl::InlinedVector<Input, 8> inputs;
    Aggregate aggregate = Aggregate::sum;
    bool with_scores = false;
    std::int64_t limit = 0;  // ZINTERCARD; 0: none
};

// Which options a command has.
struct CombineDialect {
    Kind kind;
    bool stores = false;
    bool counts = false;
};

// Nor is there a minus zero.
double no_nan(double score) { return std::isnan(score) ? 0 : score + 0.0; }

// What an input adds to the score of a member that it has. COUNT: its weight, whatever the score.
double contribution(Aggregate how, double score, double weight) {
    return how == Aggregate::count ? weight : score * weight;
}

double aggregated(Aggregate how, double a, double b) {
    switch (how) {
        case Aggregate::min: return b < a ? b : a;
        case Aggregate::max: return b > a ? b : a;
        case Aggregate::sum:
        case Aggregate::count: break;
    }
    return no_nan(a + b);  // of two infinities of opposite signs
}

// ---- Reading the request ----

Status read_inputs(Context& cx, Request& out) {
    const auto count = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    if (count < 1) return errors::needs_input_key(cx.command->name());
    if (static_cast<std::uint64_t>(count) > cx.args.left()) return errors::kSyntax;
    for (std::int64_t i = 0; i < count; ++i) {
        const Entry* entry = cx.read(cx.next_key());
        Input& input = out.inputs.emplace_back();
        if (entry == nullptr) continue;
        if (entry->type() != Type::zset && entry->type() != Type::set) return errors::kWrongType;
        input.value = entry->value();
        input.index = ListpackIndex{static_cast<std::size_t>(i)};
    }
    return {};
}

Status read_weights(Args& args, Request& out) {
    for (Input& input : out.inputs) {
        Args one{args.words().subspan(args.position(), 1), 0, args.logged()};
        args.skip(1);
        input.weight = one.next<double>();
        if (!one.done()) return errors::kWeightNotFloat;
    }
    return {};
}

Status read_aggregate(Args& args, Request& out) {
    if (args.accept("SUM"))
        out.aggregate = Aggregate::sum;
    else if (args.accept("MIN"))
        out.aggregate = Aggregate::min;
    else if (args.accept("MAX"))
        out.aggregate = Aggregate::max;
    else if (args.accept("COUNT"))
        out.aggregate = Aggregate::count;
    else
        return errors::kSyntax;
    return {};
}

Status read_limit(Args& args, Request& out) {
    out.limit = args.next<std::int64_t>();
    if (!args.checked() || out.limit < 0) return errors::kLimitNegative;
    return {};
}

Status read_options(Args& args, const CombineDialect& dialect, Request& out) {
    const bool weighs = dialect.kind != Kind::differ && !dialect.counts;
    while (args.more()) {
        if (weighs && args.left() > out.inputs.size() && args.accept("WEIGHTS")) {
            KEEL_TRY(read_weights(args, out));
        } else if (weighs && args.accept_with_value("AGGREGATE")) {
            KEEL_TRY(read_aggregate(args, out));
        } else if (!dialect.stores && !dialect.counts && args.accept("WITHSCORES")) {
            out.with_scores = true;
        } else if (dialect.counts && args.accept_with_value("LIMIT")) {
            KEEL_TRY(read_limit(args, out));
        } else {
            return errors::kSyntax;
        }
    }
    return {};
}

Result<Request> read_request(Context& cx, const CombineDialect& dialect) {
    Request out;
    KEEL_TRY(read_inputs(cx, out));
    KEEL_TRY(read_options(cx.args, dialect, out));
    if (dialect.kind != Kind::differ) {
        std::stable_sort(out.inputs.begin(), out.inputs.end(),
                         [](const Input& a, const Input& b) { return a.size() < b.size(); });
    }
    return out;
}

// ---- Combining ----

// A table with more members than this is unlikely to be in the cache.
constexpr std::size_t kPrefetchedAbove = 4096;

// input.each(visit) for a visitor that looks each member up in `table`. Members are visited in groups, after
// prefetching what their lookups read.
template <typename F>
void each_prefetched(const Input& input, const Table<MemberTraits>& table, F&& visit) {
    struct Pending {
        std::string member;  // a copy: the text of an integer member is temporary
        double score;
        std::uint64_t hash;
    };
    std::array<Pending, 16> group{};
    std::size_t waiting = 0;
    const auto visit_group = [&] {
        const std::span all{group.data(), std::exchange(waiting, 0)};
        for (const Pending& one : all) table.prefetch_line(one.hash);
        for (const Pending& one : all) table.prefetch_item(one.hash);
        return std::all_of(all.begin(), all.end(), [&](const Pending& one) { return visit(one.member, one.score); });
    };
    input.each([&](Bytes member, double score) {
        constexpr std::size_t kMaxCopiedBytes = 1024;
        if (member.size() > kMaxCopiedBytes) return visit_group() && visit(member, score);
        Pending& one = group[waiting++];
        one.member.assign(member);
        one.score = score;
        one.hash = hash_bytes(member);
        return waiting < group.size() || visit_group();
    });
    visit_group();
}

// input.each(visit) for a visitor that looks each member up in the other inputs, in their order.
template <typename F>
void each_looked_up_in(const Input& input, std::span<const Input> others, F&& visit) {
    const Table<MemberTraits>* table = others.empty() ? nullptr : others.front().table();
    if (table != nullptr && table->size() > kPrefetchedAbove)
        each_prefetched(input, *table, visit);
    else
        input.each(visit);
}

void join_all(std::span<const Input> inputs, Aggregate how, Collector& out) {
    for (const Input& input : inputs) {
        const auto join = [&](Bytes member, double score) {
            const double weighed = no_nan(contribution(how, score, input.weight));
            if (Member* present = out.find_or_add(member, hash_bytes(member), weighed))
                present->set_score(aggregated(how, present->score(), weighed));
            return true;
        };
        if (out.table().size() + input.size() > kPrefetchedAbove)
            each_prefetched(input, out.table(), join);
        else
            input.each(join);
    }
}

// visit(member, score) for each member that all inputs have, as long as it returns true.
template <typename F>
void each_common(const Request& request, F&& visit) {
    const Input& first = request.inputs[0];
    const auto others = std::span{request.inputs}.subspan(1);
    each_looked_up_in(first, others, [&](Bytes member, double score) {
        double all = no_nan(contribution(request.aggregate, score, first.weight));
        for (const Input& other : others) {
            double theirs = score;
            if (!other.same_as(first) && !other.find(member, &theirs)) return true;
            const double weighed = contribution(request.aggregate, theirs, other.weight);
            all = aggregated(request.aggregate, all, weighed);  // infinity * 0 stays NaN here, as in Redis and Valkey
        }
        return visit(member, all);
    });
}

// Copies the first input, and marks the members of the others in that copy. No stored score is NaN.
void differ_by_marking(const Input& first, std::span<const Input> others, Collector& out) {
    Collector copy;
    join_all({&first, 1}, Aggregate::min, copy);
    for (const Input& other : others) {
        other.each([&copy](Bytes member, double) {
            if (Member* const common = copy.table().find(member, hash_bytes(member))) common->set_score(std::nan(""));
            return true;
        });
    }
    first.each([&](Bytes member, double score) {
        if (!std::isnan(copy.table().find(member, hash_bytes(member))->score())) out.add(member, score);
        return true;
    });
}

// The first input without the members of the others. Its members are looked up in each of the others if that touches
// fewer than a walk of all inputs; it stops early, so it counts half. Otherwise the smaller side is copied.
void differ_all(const Request& request, Collector& out) {
    const Input& first = request.inputs[0];
    const auto others = std::span{request.inputs}.subspan(1);
    std::size_t sum = first.size();
    for (const Input& other : others) {
        if (other.same_as(first)) return;
        sum += other.size();
    }
    if (first.size() <= sum / request.inputs.size() * 2) {
        return each_looked_up_in(first, others, [&](Bytes member, double score) {
            const auto has_member = [&](const Input& other) { return other.find(member, nullptr); };
            if (std::none_of(others.begin(), others.end(), has_member)) out.add(member, score);
            return true;
        });
    }
    if (sum > 2 * first.size()) return differ_by_marking(first, others, out);
    Collector joined;
    join_all(others, Aggregate::min, joined);
    first.each([&](Bytes member, double score) {
        if (joined.table().find(member, hash_bytes(member)) == nullptr) out.add(member, score);
        return true;
    });
}

void combine(const Request& request, Kind kind, Collector& out) {
    switch (kind) {
        case Kind::join: join_all(request.inputs, request.aggregate, out); break;
        case Kind::differ: differ_all(request, out); break;
        case Kind::meet:
            each_common(request, [&out](Bytes member, double score) {
                out.add(member, score);
                return true;
            });
            break;
    }
}

// ---- Commands ----

Status combined(Context& cx, Kind kind) {
    KEEL_TRY(const Request request, read_request(cx, {.kind = kind}));
    Collector result;
    combine(request, kind, result);
    const std::span<Member* const> members = result.sorted();
    show_header(cx.reply(), members.size(), request.with_scores);
    for (const Member* member : members) show_member(cx.reply(), member->text(), member->score(), request.with_scores);
    return {};
}

Status stored(Context& cx, Kind kind, Event event) {
    const Key target = cx.next_key();
    KEEL_TRY(const Request request, read_request(cx, {.kind = kind, .stores = true}));
    Collector result;
    combine(request, kind, result);
    store_result(cx, target, std::move(result).finish(limits_of(cx.settings)), event);
    if (request.aggregate == Aggregate::count && cx.effects.dirty() != 0)
        replicate_result(cx, target.text, cx.db().peek(target));
    return {};
}

// ZUNION numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]
Status zunion(Context& cx) { return combined(cx, Kind::join); }

// ZINTER numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]
Status zinter(Context& cx) { return combined(cx, Kind::meet); }

// ZDIFF numkeys key [key ...] [WITHSCORES]
Status zdiff(Context& cx) { return combined(cx, Kind::differ); }

// ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT]
Status zunionstore(Context& cx) { return stored(cx, Kind::join, events::kZUnionStore); }

// ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT]
Status zinterstore(Context& cx) { return stored(cx, Kind::meet, events::kZInterStore); }

// ZDIFFSTORE destination numkeys key [key ...]
Status zdiffstore(Context& cx) { return stored(cx, Kind::differ, events::kZDiffStore); }

// ZINTERCARD numkeys key [key ...] [LIMIT limit]
Status zintercard(Context& cx) {
    KEEL_TRY(const Request request, read_request(cx, {.kind = Kind::meet, .counts = true}));
    std::int64_t common = 0;
    each_common(request, [&](Bytes, double) { return ++common != request.limit; });
    cx.reply().integer(common);
    return {};
}

// ---- Rows ----

constexpr Bytes kUnionComplexity =
    "O(N)+O(M*log(M)) where N is the sum of the sizes of all inputs and M the size of the result";
constexpr Bytes kInterComplexity =
    "O(N*K)+O(M*log(M)) where N is the size of the smallest input, K the number of inputs and M the size of the result";
constexpr Bytes kDiffComplexity =
    "O(L)+O(M*log(M)) where L is the sum of the sizes of all inputs and M the size of the result";

constexpr CommandSpec showing(Bytes name, Handler run, Bytes since, Bytes complexity, Bytes summary, Bytes syntax) {
    return {.name = name,
            .run = run,
            .arity = at_least(3),
            .flags = Flag::readonly | Flag::movablekeys,
            .categories = Category::sortedset,
            .keys = counted_keys(Use::read, 1),
            .group = Group::sorted_set,
            .since = since,
            .complexity = complexity,
            .summary = summary,
            .syntax = syntax};
}

constexpr CommandSpec storing(Bytes name, Handler run, Bytes since, Bytes complexity, Bytes summary, Bytes syntax) {
    return {.name = name,
            .run = run,
            .arity = at_least(4),
            .flags = Flag::write | Flag::denyoom | Flag::movablekeys,
            .categories = Category::sortedset,
            .keys = one_key(Use::ow | Use::update) + counted_keys(Use::read, 2),
            .group = Group::sorted_set,
            .since = since,
            .complexity = complexity,
            .summary = summary,
            .syntax = syntax};
}

constexpr CommandSpec kCombineRows[] = {
    showing(
        "zunion", zunion, "6.2.0", kUnionComplexity, "Returns the union of several sorted sets.",
        "numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] [AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)] "
        "[WITHSCORES]"),
    showing(
        "zinter", zinter, "6.2.0", kInterComplexity, "Returns the intersection of several sorted sets.",
        "numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] [AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)] "
        "[WITHSCORES]"),
    showing("zdiff", zdiff, "6.2.0", kDiffComplexity,
            "Returns the difference between the first sorted set and the "
            "others.",
            "numkeys key [key ...] [WITHSCORES]"),
    showing("zintercard", zintercard, "7.0.0", "O(N*K) where N is the size of the smallest input and K their number",
            "Returns the cardinality of the intersection of sorted sets.",
            "numkeys key [key ...] [LIMIT limit:integer]"),
    storing("zunionstore", zunionstore, "2.0.0", kUnionComplexity,
            "Stores the union of several sorted sets under a key.",
            "destination:key numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] "
            "[AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)]"),
    storing("zinterstore", zinterstore, "2.0.0", kInterComplexity,
            "Stores the intersection of several sorted sets under a key.",
            "destination:key numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] "
            "[AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)]"),
    storing("zdiffstore", zdiffstore, "6.2.0", kDiffComplexity,
            "Stores the difference between the first sorted set and the others in a key.",
            "destination:key numkeys key [key ...]"),
};

}  // namespace

const std::span<const CommandSpec> kCombineCommands{kCombineRows};

}  // namespace keel::zset
