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

#include "datatypes/command/precomputation.h"
#include "datatypes/command/precomputed_commands.h"
#include "datatypes/core/lookups_in_steps.h"
#include "datatypes/encodings/listpack_index.h"
#include "datatypes/keyspace/pool_room.h"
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
    Steps each_in_steps(MemberVisitor visit) const {
        return value ? type_ops(value->type).each_in_steps(*value, visit) : Steps{};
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

Status read_inputs(Context& cx, KeyReader read, Request& out) {
    const auto count = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    if (count < 1) return errors::needs_input_key(cx.command->name());
    if (static_cast<std::uint64_t>(count) > cx.args.left()) return errors::kSyntax;
    constexpr std::uint64_t kBytesPerInput = 512;  // with the index of a small set
    if (static_cast<std::uint64_t>(count) * kBytesPerInput > PoolRoom::free_bytes_for_write() && !cx.caller->is_obeyed)
        return Error{"OOM So many input keys do not fit in 'memory-limit'"};
    for (std::int64_t i = 0; i < count; ++i) {
        const Entry* entry = read(cx.next_key());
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

Result<Request> read_request(Context& cx, const CombineDialect& dialect, KeyReader read) {
    Request out;
    KEEL_TRY(read_inputs(cx, read, out));
    KEEL_TRY(read_options(cx.args, dialect, out));
    if (dialect.kind != Kind::differ) {
        std::stable_sort(out.inputs.begin(), out.inputs.end(),
                         [](const Input& a, const Input& b) { return a.size() < b.size(); });
    }
    return out;
}

Result<Request> read_request(Context& cx, const CombineDialect& dialect) {
    return read_request(cx, dialect, [&cx](const Key& key) { return cx.read(key); });
}

// ---- Combining ----

// A table with more members than this is unlikely to be in the cache.
constexpr std::size_t kPrefetchedAbove = 4096;

// input.each_in_steps(visit) for a visitor that looks each member up in `table`. Members are visited in groups, after
// prefetching what their lookups read.
Steps each_prefetched(const Input& input, const Table<MemberTraits>& table, MemberVisitor visit) {
    struct Pending {
        std::string member;  // a copy: the text of an integer member is temporary
        double score = 0;
        std::uint64_t hash = 0;
    };
    std::array<Pending, 16> group;
    std::size_t waiting = 0;
    const auto visit_group = [&] {
        const std::span all{group.data(), std::exchange(waiting, 0)};
        for (const Pending& one : all) table.prefetch_line(one.hash);
        for (const Pending& one : all) table.prefetch_item(one.hash);
        for (const Pending& one : all) visit(one.member, one.score);
        return true;
    };
    const auto add_to_group = [&](Bytes member, double score) {
        constexpr std::size_t kMaxCopiedBytes = 1024;
        if (member.size() > kMaxCopiedBytes) return visit_group() && visit(member, score);
        Pending& one = group[waiting++];
        one.member.assign(member);
        one.score = score;
        one.hash = hash_bytes(member);
        return waiting < group.size() || visit_group();
    };
    KEEL_AWAIT(input.each_in_steps(add_to_group));
    visit_group();
}

Steps each_with_many_lookups(const Input& input, std::size_t lookups, MemberVisitor visit) {
    std::vector<std::pair<std::string, double>> members;
    const auto copy = [&members](Bytes member, double score) { return members.emplace_back(member, score), true; };
    const auto visit_copy = [visit](const auto& member) { visit(member.first, member.second); };
    Steps walk = input.each_in_steps(copy);
    for (bool has_more = true; has_more;) {
        has_more = walk.step();
        KEEL_AWAIT(look_up_in_steps(members, lookups, visit_copy));
        co_await kEndOfStep;
    }
}

// input.each_in_steps(visit) for a visitor that looks each member up in the other inputs, in their order.
Steps each_looked_up_in(const Input& input, std::span<const Input> others, MemberVisitor visit) {
    if (others.size() > kFewLookups) return each_with_many_lookups(input, others.size(), visit);
    const Table<MemberTraits>* table = others.empty() ? nullptr : others.front().table();
    if (table != nullptr && table->size() > kPrefetchedAbove) return each_prefetched(input, *table, visit);
    return input.each_in_steps(visit);
}

std::size_t total_size(std::span<const Input> inputs) {
    std::size_t total = 0;
    for (const Input& input : inputs) total += input.size();
    return total;
}

Steps join_all(std::span<const Input> inputs, Aggregate how, Collector& out) {
    constexpr std::size_t kMaxReserved = std::size_t{1} << 24;  // inputs may overlap
    out.reserve(std::min(total_size(inputs), kMaxReserved));
    for (const Input& input : inputs) {
        const auto join = [&](Bytes member, double score) {
            const double weighed = no_nan(contribution(how, score, input.weight));
            if (Member* present = out.find_or_add(member, hash_bytes(member), weighed))
                present->set_score(aggregated(how, present->score(), weighed));
            return true;
        };
        if (out.table().size() + input.size() > kPrefetchedAbove)
            KEEL_AWAIT(each_prefetched(input, out.table(), join));
        else
            KEEL_AWAIT(input.each_in_steps(join));
        co_await kEndOfStep;
    }
}

// The score in the intersection, of a member of the first input.
std::optional<double> common_score(const Request& request, Bytes member, double score) {
    const Input& first = request.inputs[0];
    double all = no_nan(contribution(request.aggregate, score, first.weight));
    for (const Input& other : std::span{request.inputs}.subspan(1)) {
        double theirs = score;
        if (!other.same_as(first) && !other.find(member, &theirs)) return std::nullopt;
        const double weighed = contribution(request.aggregate, theirs, other.weight);
        all = aggregated(request.aggregate, all, weighed);  // infinity * 0 stays NaN here, as in Redis and Valkey
    }
    return all;
}

std::size_t text_bytes(std::span<Member* const> members) {
    std::size_t bytes = 0;
    for (const Member* member : members) bytes += member->text().size();
    return bytes;
}

// A union, intersection or difference, computed in steps or at once.
class Combination final : public Precomputation {
  public:
    Combination(const Context& cx, Request request, const CombineDialect& dialect, ResultMeter meter)
        : request_(std::move(request)),
          dialect_(dialect),
          limits_(limits_of(cx.settings)),
          result_(0, meter),
          copies_(0, std::move(meter)) {}

    // An upper bound of the members that it visits.
    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kUnitedMemberNs = 250;
        constexpr std::uint64_t kLookupNs = 125;
        return dialect_.kind == Kind::join ? kUnitedMemberNs * total_size(request_.inputs)
                                           : kLookupNs * first().size() * request_.inputs.size();
    }
    void write_reply_ahead(const Context& cx) { reply_.emplace(cx); }
    void propagate_ahead(const Context& cx, Bytes target) {
        if (request_.aggregate == Aggregate::count && cx.effects.heard()) propagated_.emplace(cx, target);
    }

    Steps compute() override {
        for (Steps steps = combine(); steps.step() && !is_refused() && !has_reached_limit();) co_await kEndOfStep;
        if (is_refused()) co_return;
        if (dialect_.stores) {
            KEEL_AWAIT(result_.build(limits_));
            if (propagated_) KEEL_AWAIT(propagated_->write(result_));
        } else if (!dialect_.counts) {
            KEEL_AWAIT(result_.sort());
            if (reply_) KEEL_AWAIT(write_members(reply_->reply()));
        }
    }

    // Whether the result is complete, and there is room for the copies that are still to be made.
    [[nodiscard]] Status check_room(const Context& cx) {
        KEEL_TRY(result_.meter().status());
        KEEL_TRY(copies_.meter().status());
        if (!dialect_.stores) return reply_ ? Status{} : result_.meter().require(result_.member_bytes());
        if (request_.aggregate != Aggregate::count || !cx.effects.heard() || propagated_) return {};
        return result_.meter().require(kPropagatedCopies * result_.member_bytes());
    }

    void reply(Reply& out) {
        if (dialect_.counts) return out.integer(common_);
        show_header(out, result_.members().size(), request_.with_scores);
        if (reply_) return reply_->send(out);
        write_members(out).finish();
    }
    [[nodiscard]] ZSet take_set() { return std::move(result_).finish(limits_); }
    // After the result was stored. Older servers lack AGGREGATE COUNT.
    void propagate(Context& cx, const Key& target) {
        if (request_.aggregate != Aggregate::count || cx.effects.dirty() == 0) return;
        if (propagated_) return propagated_->send(cx);
        replicate_result(cx, target.text, cx.db().peek(target));
    }

  private:
    [[nodiscard]] const Input& first() const { return request_.inputs[0]; }
    [[nodiscard]] std::span<const Input> others() const { return std::span{request_.inputs}.subspan(1); }

    [[nodiscard]] bool has_reached_limit() const { return request_.limit != 0 && common_ == request_.limit; }
    [[nodiscard]] bool is_refused() { return result_.meter().has_refused() || copies_.meter().has_refused(); }

    Steps combine() {
        if (dialect_.kind == Kind::join) return join_all(request_.inputs, request_.aggregate, result_);
        if (dialect_.counts && request_.limit != 0 && !reply_) {
            first().each([this](Bytes member, double score) {
                return !common_score(request_, member, score) || ++common_ != request_.limit;
            });
            return {};
        }
        if (!dialect_.counts) result_.reserve(first().size());
        return dialect_.kind == Kind::meet ? intersect() : subtract();
    }

    Steps intersect() {
        const auto add_if_common = [this](Bytes member, double score) {
            if (has_reached_limit()) return true;
            const std::optional<double> all = common_score(request_, member, score);
            if (all && !dialect_.counts) result_.add(member, *all);
            common_ += all ? 1 : 0;
            return true;
        };
        KEEL_AWAIT(each_looked_up_in(first(), others(), add_if_common));
    }

    // The first input without the members of the others. Its members are looked up in each of the others if that touches
    // fewer than a walk of all inputs; it stops early, so it counts half. Otherwise the smaller side is copied.
    Steps subtract() {
        if (std::ranges::any_of(others(), [this](const Input& other) { return other.same_as(first()); })) return {};
        const std::size_t sum = total_size(request_.inputs);
        if (first().size() <= sum / request_.inputs.size() * 2) return subtract_by_lookups();
        return sum > 2 * first().size() ? subtract_by_marking() : subtract_union();
    }

    Steps subtract_by_lookups() {
        const auto add_if_alone = [this](Bytes member, double score) {
            const auto has_member = [member](const Input& other) { return other.find(member, nullptr); };
            if (std::ranges::none_of(others(), has_member)) result_.add(member, score);
            return true;
        };
        KEEL_AWAIT(each_looked_up_in(first(), others(), add_if_alone));
    }

    // Copies the first input, and marks the members of the others in that copy. No stored score is NaN.
    Steps subtract_by_marking() {
        const auto mark = [this](Bytes member, double) {
            if (Member* const common = find_copy(member)) common->set_score(std::nan(""));
            return true;
        };
        const auto add_unmarked = [this](Bytes member, double score) {
            if (!std::isnan(find_copy(member)->score())) result_.add(member, score);
            return true;
        };
        KEEL_AWAIT(join_all({&first(), 1}, Aggregate::min, copies_));
        for (const Input& other : others()) {
            KEEL_AWAIT(other.each_in_steps(mark));
            co_await kEndOfStep;
        }
        KEEL_AWAIT(first().each_in_steps(add_unmarked));
    }

    Steps subtract_union() {
        const auto add_if_alone = [this](Bytes member, double score) {
            if (find_copy(member) == nullptr) result_.add(member, score);
            return true;
        };
        KEEL_AWAIT(join_all(others(), Aggregate::min, copies_));
        KEEL_AWAIT(first().each_in_steps(add_if_alone));
    }

    [[nodiscard]] Member* find_copy(Bytes member) const { return copies_.table().find(member, hash_bytes(member)); }

    Steps write_members(Reply& out) {
        constexpr std::size_t kWrittenPerStep = 128;
        return for_parts(result_.members().size(), kWrittenPerStep, [this, &out](std::size_t from, std::size_t to) {
            const auto part = result_.members().subspan(from, to - from);
            for (const Member* member : part) prefetch(member);
            if (reply_ && !result_.meter().add(text_bytes(part))) return;
            for (const Member* member : part) show_member(out, member->text(), member->score(), request_.with_scores);
        });
    }

    const Request request_;
    const CombineDialect dialect_;
    const Limits limits_;
    Collector result_;
    Collector copies_;  // of one side of a difference
    std::int64_t common_ = 0;
    std::optional<PrecomputedReply> reply_;
    std::optional<PropagatedResult> propagated_;
};

// ---- Commands ----

// ZUNION numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]
// ZINTER with the same arguments; ZDIFF numkeys key [key ...] [WITHSCORES]
// ZUNIONSTORE, ZINTERSTORE and ZDIFFSTORE have a destination first, and no WITHSCORES.
// ZINTERCARD numkeys key [key ...] [LIMIT limit]

template <CombineDialect kDialect>
std::unique_ptr<Precomputation> plan_combination(Context& cx, PrecomputationInputs& inputs) {
    const Bytes target = kDialect.stores ? cx.args.next<Bytes>() : Bytes{};
    const Result<Request> request = read_request(cx, kDialect, [&inputs](const Key& key) { return inputs.read(key); });
    if (!request) return nullptr;
    const auto make = [&] {
        const ResultMeter meter{cx, ResultMeter::Pace::sliced};
        auto combination = std::make_unique<Combination>(cx, *request, kDialect, meter);
        if (kDialect.stores)
            combination->propagate_ahead(cx, target);
        else
            combination->write_reply_ahead(cx);
        return combination;
    };
    return request->limit != 0 ? unless_it_ends_early(make) : make();
}

void store_combination(Context& cx, const Key& target, Combination& combination, Kind kind) {
    constexpr std::array kEvents = {events::kZUnionStore, events::kZInterStore, events::kZDiffStore};  // by Kind
    store_result(cx, target, combination.take_set(), kEvents[static_cast<std::size_t>(kind)]);
    combination.propagate(cx, target);
}

Status run_combination(Context& cx, const CombineDialect& dialect) {
    const std::optional<Key> target = dialect.stores ? std::optional{cx.next_key()} : std::nullopt;
    KEEL_TRY(Request request, read_request(cx, dialect));
    const auto precomputed = take_precomputed<Combination>(cx);
    std::optional<Combination> at_once;
    if (!precomputed) at_once.emplace(cx, std::move(request), dialect, ResultMeter{cx}).compute().finish();
    Combination& combination = precomputed ? *precomputed : *at_once;
    KEEL_TRY(combination.check_room(cx));
    if (target)
        store_combination(cx, *target, combination, dialect.kind);
    else
        combination.reply(cx.reply());
    return {};
}

template <CombineDialect kDialect>
Status combine(Context& cx) {
    return run_combination(cx, kDialect);
}

// ---- Rows ----

constexpr Bytes kUnionComplexity =
    "O(N)+O(M*log(M)) where N is the sum of the sizes of all inputs and M the size of the result";
constexpr Bytes kInterComplexity =
    "O(N*K)+O(M*log(M)) where N is the size of the smallest input, K the number of inputs and M the size of the result";
constexpr Bytes kDiffComplexity =
    "O(L)+O(M*log(M)) where L is the sum of the sizes of all inputs and M the size of the result";

template <Kind kKind, bool kCounts = false>
constexpr CommandSpec showing(Bytes name, Bytes since, Bytes complexity, Bytes summary, Bytes syntax) {
    constexpr CombineDialect kDialect{.kind = kKind, .counts = kCounts};
    return {.name = name,
            .run = combine<kDialect>,
            .arity = at_least(3),
            .flags = Flag::readonly | Flag::movablekeys,
            .categories = Category::sortedset,
            .keys = counted_keys(Use::read, 1),
            .precompute = plan_combination<kDialect>,
            .group = Group::sorted_set,
            .since = since,
            .complexity = complexity,
            .summary = summary,
            .syntax = syntax};
}

template <Kind kKind>
constexpr CommandSpec storing(Bytes name, Bytes since, Bytes complexity, Bytes summary, Bytes syntax) {
    constexpr CombineDialect kDialect{.kind = kKind, .stores = true};
    return {.name = name,
            .run = combine<kDialect>,
            .arity = at_least(4),
            .flags = Flag::write | Flag::denyoom | Flag::movablekeys,
            .categories = Category::sortedset,
            .keys = one_key(Use::ow | Use::update) + counted_keys(Use::read, 2),
            .precompute = plan_combination<kDialect>,
            .group = Group::sorted_set,
            .since = since,
            .complexity = complexity,
            .summary = summary,
            .syntax = syntax};
}

constexpr CommandSpec kCombineRows[] = {
    showing<Kind::join>(
        "zunion", "6.2.0", kUnionComplexity, "Returns the union of several sorted sets.",
        "numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] [AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)] "
        "[WITHSCORES]"),
    showing<Kind::meet>(
        "zinter", "6.2.0", kInterComplexity, "Returns the intersection of several sorted sets.",
        "numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] [AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)] "
        "[WITHSCORES]"),
    showing<Kind::differ>("zdiff", "6.2.0", kDiffComplexity,
                          "Returns the difference between the first sorted set and the "
                          "others.",
                          "numkeys key [key ...] [WITHSCORES]"),
    showing<Kind::meet, true>(
        "zintercard", "7.0.0", "O(N*K) where N is the size of the smallest input and K their number",
        "Returns the cardinality of the intersection of sorted sets.", "numkeys key [key ...] [LIMIT limit:integer]"),
    storing<Kind::join>("zunionstore", "2.0.0", kUnionComplexity,
                        "Stores the union of several sorted sets under a key.",
                        "destination:key numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] "
                        "[AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)]"),
    storing<Kind::meet>("zinterstore", "2.0.0", kInterComplexity,
                        "Stores the intersection of several sorted sets under a key.",
                        "destination:key numkeys key [key ...] [WEIGHTS weight:integer [weight:integer ...]] "
                        "[AGGREGATE aggregate=(SUM|MIN|MAX|COUNT)]"),
    storing<Kind::differ>("zdiffstore", "6.2.0", kDiffComplexity,
                          "Stores the difference between the first sorted set and the others in a key.",
                          "destination:key numkeys key [key ...]"),
};

}  // namespace

const std::span<const CommandSpec> kCombineCommands{kCombineRows};

}  // namespace keel::zset
