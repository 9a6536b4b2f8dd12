// SPDX-License-Identifier: BSD-3-Clause
//
// Sets: what several have in common, have together, or have alone.
//
//     SINTER SINTERSTORE SINTERCARD   SUNION SUNIONSTORE SUNIONCARD   SDIFF SDIFFSTORE SDIFFCARD
//
// The walks show each member of the result once, from where it lies; nothing is copied unless it is to be stored:
//
//     intersection   over the smallest set; the others are asked, the next larger first
//     union          over each set in turn; of a later one, what no earlier one has
//     difference     over the first set; the others are asked, the largest first
//
// Asking every earlier (other) set costs as many look-ups as there are; with many sets one look-up in a set made
// for the purpose costs less. If all sets are intsets, they are merged in order instead (integer_algebra.h).
#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "datatypes/command/precomputation.h"
#include "datatypes/command/result_meter.h"
#include "datatypes/core/lookups_in_steps.h"
#include "datatypes/encodings/listpack_index.h"
#include "datatypes/set/access.h"
#include "datatypes/set/builder.h"
#include "datatypes/set/families.h"
#include "datatypes/set/integer_algebra.h"
#include "protocol/base/number.h"

namespace keel::set {

namespace {

// A set that is searched many times.
class Source : public SetView {
  public:
    Source(const SetView& set, std::size_t operand) : SetView(set), index_(operand) {}
    [[nodiscard]] bool contains(const Member& member) const {
        return form() == Form::packed ? index_.find(packed(), member.text(), 0) != nullptr : has(member);
    }

  private:
    mutable ListpackIndex index_;
};

using Sources = absl::InlinedVector<Source, 8>;

bool fewer_members(const SetView& a, const SetView& b) { return a.count() < b.count(); }
bool more_members(const SetView& a, const SetView& b) { return b.count() < a.count(); }

// The sets at the next `keys` words; a key that is not there is a set without members.
Result<Sources> read_sources(Context& cx, std::size_t keys, KeyReader read) {
    Sources sources;
    sources.reserve(keys);
    for (; keys != 0; --keys) {
        const Entry* const entry = read(cx.next_key());
        KEEL_TRY(expect_type(entry, Type::set));
        sources.emplace_back(entry == nullptr ? SetView{} : SetView{entry->value()}, sources.size());
    }
    return sources;
}

Result<Sources> read_sources(Context& cx, std::size_t keys) {
    return read_sources(cx, keys, [&cx](const Key& key) { return cx.read(key); });
}

std::size_t total_count(std::span<const Source> sets) {
    return std::accumulate(sets.begin(), sets.end(), std::size_t{0},
                           [](std::size_t n, const SetView& set) { return n + set.count(); });
}

bool any_has(std::span<const Source> sets, const Member& member) {
    return std::any_of(sets.begin(), sets.end(), [&member](const Source& set) { return set.contains(member); });
}

// The members of `set` that none of the others has, until `visit` returns false; `others` in the order in which they
// are asked.
template <typename F>
bool each_without(const SetView& set, Segments part, std::span<const Source> others, F&& visit) {
    if (others.empty()) return set.each([&visit](const Member& member) -> bool { return visit(member); }, part);
    return set.each_looked_up_in(
        others.front(), [&](const Member& member) -> bool { return any_has(others, member) || visit(member); }, part);
}

bool all_intsets(const Sources& sources) {
    return std::all_of(sources.begin(), sources.end(), [](const SetView& set) { return set.form() == Form::integers; });
}

// The members of the first intset that are present in all the others, or absent from them.
Integers filter_first(const Sources& sources, Keep keep) {
    Integers values = integers_of(sources.front().integers());
    for (std::size_t i = 1; i < sources.size() && !values.empty(); ++i)
        filter_integers(values, sources[i].integers(), keep);
    return values;
}

// ---- The walks ----
//
// A walk makes passes(), each over the members of source(pass). run() does a part of one pass: it calls
// visit(const Member&) for members of the result, until that returns false. max_count() bounds the size of the result.
// In an intersection or difference of one pass, keeps() decides for a single member.
// integers() returns the whole result instead, if all sets are intsets and merging them costs less.
// Once its `meter` has refused a member, the walk is incomplete.

// What a member needs in a hash table that is built or doubled.
constexpr std::size_t kTableBytesPerMember = 16;

// Whether a copy of the member fits in a set that has `count` already.
bool admits(ResultMeter& meter, const Member& member, std::size_t count) {
    return meter.add(member.text().size(), count * kTableBytesPerMember);
}

class Intersection {
  public:
    static std::optional<Integers> integers(Sources& sources) {
        if (!all_intsets(sources)) return std::nullopt;
        std::sort(sources.begin(), sources.end(), fewer_members);
        return filter_first(sources, Keep::present);
    }

    Intersection(Sources& sources, const Limits&, ResultMeter of_result) : meter(std::move(of_result)), sources_(sources) {
        std::sort(sources.begin(), sources.end(), fewer_members);
    }
    [[nodiscard]] static bool copies_members() { return false; }
    [[nodiscard]] static std::size_t passes() { return 1; }
    [[nodiscard]] const SetView& source(std::size_t) const { return sources_.front(); }
    [[nodiscard]] std::size_t max_count() const { return sources_.front().count(); }
    [[nodiscard]] bool keeps(const Member& member) const {
        return std::ranges::all_of(sources_.subspan(1), [&member](const Source& set) { return set.contains(member); });
    }

    template <typename F>
    bool run(std::size_t, Segments part, F&& visit) {
        const std::span<const Source> others = sources_.subspan(1);
        const auto visit_common = [&](const Member& member) -> bool { return !keeps(member) || visit(member); };
        return sources_.front().each_looked_up_in(others.empty() ? SetView{} : SetView{others.front()}, visit_common,
                                                  part);
    }

    ResultMeter meter;

  private:
    std::span<const Source> sources_;
};

class Union {
  public:
    static std::optional<Integers> integers(Sources& sources) {
        constexpr std::size_t kMaxMerged = 16;  // each merge copies the result so far
        if (sources.size() > kMaxMerged || !all_intsets(sources)) return std::nullopt;
        Integers values = integers_of(sources.front().integers());
        for (const SetView& set : std::span{sources}.subspan(1)) merge_integers(values, set.integers());
        return values;
    }

    Union(Sources& sources, const Limits& limits, ResultMeter of_result)
        : meter(std::move(of_result)), sources_(sources), limits_(limits) {
        constexpr std::size_t kFewSets = 4;
        std::sort(sources.begin(), sources.end(), more_members);
        if (sources.size() > kFewSets) seen.emplace();
    }
    [[nodiscard]] bool copies_members() const { return seen.has_value(); }
    [[nodiscard]] std::size_t passes() const { return sources_.size(); }
    [[nodiscard]] const SetView& source(std::size_t pass) const { return sources_[pass]; }
    [[nodiscard]] std::size_t max_count() const { return total_count(sources_); }

    template <typename F>
    bool run(std::size_t pass, Segments part, F&& visit) {
        if (!seen) return each_without(sources_[pass], part, sources_.first(pass), visit);
        const auto visit_new = [&](const Member& member) {
            return admits(meter, member, seen->count()) && (!seen->add(member, limits_) || visit(member));
        };
        return sources_[pass].each_looked_up_in(seen->view(), visit_new, part);
    }

    ResultMeter meter;
    std::optional<Set> seen;  // of many sets: the result so far

  private:
    std::span<const Source> sources_;
    Limits limits_;
};

// With `joined_`, the first passes fill it with the members of the other sets.
class Difference {
  public:
    static std::optional<Integers> integers(Sources& sources) {
        constexpr std::size_t kMaxFiltered = 16;  // each filter passes over the result so far
        if (sources.size() > kMaxFiltered || !all_intsets(sources)) return std::nullopt;
        return filter_first(sources, Keep::absent);
    }

    Difference(Sources& sources, const Limits& limits, ResultMeter of_result)
        : meter(std::move(of_result)), first_(sources.front()), others_(std::span{sources}.subspan(1)), limits_(limits) {
        if (std::ranges::any_of(others_, [this](const SetView& set) { return set.is(first_); })) first_ = {};
        std::sort(sources.begin() + 1, sources.end(), more_members);
        if (joining_pays()) joined_.emplace();
    }
    [[nodiscard]] bool copies_members() const { return joined_.has_value(); }
    [[nodiscard]] std::size_t passes() const { return joined_ ? others_.size() + 1 : 1; }
    [[nodiscard]] const SetView& source(std::size_t pass) const { return pass + 1 < passes() ? others_[pass] : first_; }
    [[nodiscard]] std::size_t max_count() const { return first_.count(); }
    [[nodiscard]] bool keeps(const Member& member) const { return !any_has(others_, member); }

    template <typename F>
    bool run(std::size_t pass, Segments part, F&& visit) {
        if (!joined_) return each_without(first_, part, others_, visit);
        if (pass == others_.size()) return each_without(first_, part, std::array{Source{joined_->view(), 0}}, visit);
        const auto join = [this](const Member& member) {
            return admits(meter, member, joined_->count()) && (joined_->add(member, limits_), true);
        };
        return others_[pass].each_looked_up_in(joined_->view(), join, part);
    }

    ResultMeter meter;

  private:
    // Whether one look-up for each member, and making what it looks into, is less than a look-up in every set.
    [[nodiscard]] bool joining_pays() const {
        constexpr std::size_t kAddingCosts = 4;  // look-ups
        return others_.size() >= 2 && first_.count() / kAddingCosts * (others_.size() - 1) > total_count(others_);
    }

    SetView first_;
    std::span<const Source> others_;
    Limits limits_;
    std::optional<Set> joined_;
};

template <class Walk, typename F>
void walk_at_once(Walk& walk, F&& visit) {
    for (std::size_t pass = 0; pass < walk.passes() && walk.run(pass, {}, visit);) ++pass;
}

// Collects the result of a walk as a set.
template <class Walk>
class ResultBuilder {
  public:
    ResultBuilder(Walk& walk, const Limits& limits)
        : walk_(walk), builder_(limits, kIsUnion ? walk.source(0).count() : 0) {
        builder_.expect_at_most(walk.max_count());
    }
    void add(const Member& member) {
        if (own_set() == nullptr) builder_.add(member);
    }
    Steps make_room() { return builder_.make_room(); }
    Steps flush() { return builder_.flush(); }
    Set finish() { return own_set() != nullptr ? std::move(*own_set()) : std::move(builder_).finish(); }

  private:
    static constexpr bool kIsUnion = std::is_same_v<Walk, Union>;

    // Null unless the walk builds the result itself.
    Set* own_set() {
        if constexpr (kIsUnion) {
            if (walk_.seen) return &*walk_.seen;
        }
        return nullptr;
    }

    Walk& walk_;
    SetBuilder builder_;
};

enum class Goal : std::uint8_t { reply, store, count };

// A walk in steps.
template <class Walk>
class Combination final : public Precomputation {
  public:
    Combination(const Context& cx, Sources sources, Goal goal, std::uint64_t limit)
        : limit_(limit),
          sources_(std::move(sources)),
          walk_(sources_, Limits{cx.settings}, ResultMeter{cx, ResultMeter::Pace::sliced}) {
        if (goal == Goal::reply) reply.emplace(cx);
        if (goal == Goal::store) result.emplace(walk_, Limits{cx.settings});
    }

    // An upper bound of the lookups.
    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kLookupNs = 80;
        return kLookupNs * (walk_.passes() == 1 ? walk_.max_count() * sources_.size() : total_count(sources_));
    }

    Steps compute() override {
        const auto take = [this](const Member& member) {
            if (has_reached_limit()) return false;
            ++count;
            if (result && fits(member)) result->add(member);
            if (reply && fits(member)) member.write_to(reply->reply());
            return true;
        };
        for (std::size_t pass = 0; pass < walk_.passes(); ++pass) {
            for (std::uint64_t from = 0; from < walk_.source(pass).segments(); from += kSegmentsPerStep) {
                const Segments part{from, from + kSegmentsPerStep};
                KEEL_AWAIT(run_part(pass, part, take));
                if (walk_.meter.has_refused() || has_reached_limit()) co_return;
                if (result) KEEL_AWAIT(result->make_room());
                co_await kEndOfStep;
            }
        }
        if (result) KEEL_AWAIT(result->flush());
    }

    [[nodiscard]] Status status() const { return walk_.meter.status(); }

  private:
    [[nodiscard]] bool has_reached_limit() const { return limit_ != 0 && count == limit_; }

    // Short members add too little in one slice to be worth metering.
    bool fits(const Member& member) {
        constexpr std::size_t kShortMemberBytes = 256;
        const std::size_t bytes = member.text().size();
        return bytes <= kShortMemberBytes || walk_.meter.add(bytes);
    }

    template <typename Take>
    Steps run_part(std::size_t pass, Segments part, Take take) {
        if constexpr (!std::is_same_v<Walk, Union>) {
            if (const std::size_t lookups = sources_.size() - 1; walk_.passes() == 1 && lookups > kFewLookups) {
                walk_.source(pass).each([this](const Member& member) { copies_.emplace_back(member.text()); }, part);
                return look_up_in_steps(copies_, lookups, [this, take](Bytes text) {
                    if (const Member member{text}; walk_.keeps(member)) take(member);
                });
            }
        }
        walk_.run(pass, part, take);
        return {};
    }

    const std::uint64_t limit_;  // of the count; 0: none
    Sources sources_;
    Walk walk_;
    std::vector<std::string> copies_;

  public:
    std::size_t count = 0;
    std::optional<PrecomputedReply> reply;
    std::optional<ResultBuilder<Walk>> result;
};

template <class Walk>
std::unique_ptr<Precomputation> plan_walk(Context& cx, PrecomputationInputs& inputs, std::size_t keys, Goal goal,
                                          std::uint64_t limit = 0) {
    Result<Sources> sources = read_sources(cx, keys, [&inputs](const Key& key) { return inputs.read(key); });
    if (!sources || all_intsets(*sources)) return nullptr;
    if (limit == 0) return std::make_unique<Combination<Walk>>(cx, std::move(*sources), goal, limit);
    return unless_it_ends_early([&] { return std::make_unique<Combination<Walk>>(cx, *sources, goal, limit); });
}

// ---- The commands ----

template <class Walk>
std::unique_ptr<Precomputation> plan_show(Context& cx, PrecomputationInputs& inputs) {
    return plan_walk<Walk>(cx, inputs, cx.args.left(), Goal::reply);
}

// The reply is written apart from the client's output, so that an error can still replace it.
template <class Walk>
Status show_unless_refused(Context& cx, Walk& walk) {
    PrecomputedReply members{cx};
    std::size_t count = 0;
    walk_at_once(walk, [&](const Member& member) {
        if (!walk.meter.add(member.text().size())) return false;
        member.write_to(members.reply());
        ++count;
        return true;
    });
    KEEL_TRY(walk.meter.status());
    cx.reply().set(count);
    members.send(cx.reply());
    return {};
}

// SINTER key [key ...], SUNION ..., SDIFF ...
template <class Walk>
Status show(Context& cx) {
    KEEL_TRY(Sources sources, read_sources(cx, cx.args.left()));
    if (const auto values = Walk::integers(sources)) {
        cx.reply().set(values->size());
        BulkRun out{cx.reply()};
        for (const std::int64_t value : *values) out.bulk(value);
        return {};
    }
    if (const auto precomputed = take_precomputed<Combination<Walk>>(cx)) {
        KEEL_TRY(precomputed->status());
        cx.reply().set(precomputed->count);
        precomputed->reply->send(cx.reply());
        return {};
    }
    Walk walk{sources, Limits{cx.settings}, ResultMeter{cx}};
    if (walk.copies_members()) return show_unless_refused(cx, walk);
    std::size_t count = 0;
    DeferredLength length = cx.reply().deferred_set();
    walk_at_once(walk, [&](const Member& member) {
        member.write_to(cx.reply());
        ++count;
        return true;
    });
    length.end(count);
    return {};
}

// Puts the set in place of whatever the key holds; a set without members leaves no key.
void put_result(Context& cx, const Key& key, Set& result, Event event) {
    Entry* existing = cx.write(key);
    if (result.count() != 0) {
        cx.overwrites(key, existing, Type::set);
        cx.db().put(key, existing, result.release(), kNoDeadline);
        if (existing == nullptr) cx.appeared(key.text);
        cx.changed(key.text, event);
    } else if (existing != nullptr) {
        cx.db().erase(key, existing, cx.keyspace.lazy_overwrite);
        cx.changed(key.text, events::kDel);
    }
}

Set set_of(const Integers& values, const Limits& limits) {
    if (values.size() <= limits.integers) return Set{{.type = Type::set, .payload = Intset::of(values).release()}};
    SetBuilder result{Limits::always_table(), values.size()};
    for (const std::int64_t value : values) result.add(Member{value});
    return std::move(result).finish();
}

template <class Walk>
Result<Set> build_result(Context& cx, Sources& sources) {
    const Limits limits{cx.settings};
    if (const auto values = Walk::integers(sources)) return set_of(*values, limits);
    if (const auto precomputed = take_precomputed<Combination<Walk>>(cx)) {
        KEEL_TRY(precomputed->status());
        return precomputed->result->finish();
    }
    Walk walk{sources, limits, ResultMeter{cx}};
    ResultBuilder<Walk> result{walk, limits};
    std::size_t count = 0;
    walk_at_once(
        walk, [&](const Member& member) { return admits(walk.meter, member, ++count) && (result.add(member), true); });
    KEEL_TRY(walk.meter.status());
    return result.finish();
}

template <class Walk>
std::unique_ptr<Precomputation> plan_store(Context& cx, PrecomputationInputs& inputs) {
    cx.args.skip(1);
    return plan_walk<Walk>(cx, inputs, cx.args.left(), Goal::store);
}

// SINTERSTORE destination key [key ...], SUNIONSTORE ..., SDIFFSTORE ...
template <class Walk>
Status store(Context& cx, Event event) {
    const Key destination = cx.next_key();
    KEEL_TRY(Sources sources, read_sources(cx, cx.args.left()));
    KEEL_TRY(Set result, build_result<Walk>(cx, sources));
    const std::size_t count = result.count();
    put_result(cx, destination, result, event);
    cx.reply().integer(static_cast<std::int64_t>(count));
    return {};
}

Status sinterstore(Context& cx) { return store<Intersection>(cx, events::kSInterStore); }
Status sunionstore(Context& cx) { return store<Union>(cx, events::kSUnionStore); }
Status sdiffstore(Context& cx) { return store<Difference>(cx, events::kSDiffStore); }

// LIMIT n: where to stop counting; 0: nowhere. APPROX allows an estimate, which an exact count is, too.
Result<std::uint64_t> read_limit(Args& args, bool knows_approx) {
    std::int64_t limit = 0;
    while (args.more()) {
        if (knows_approx && args.accept("APPROX")) continue;
        if (!args.accept_with_value("LIMIT")) return errors::kSyntax;
        limit = parse_integer(args.next<Bytes>()).value_or(-1);
        if (limit < 0) return errors::kLimitNegative;
    }
    return static_cast<std::uint64_t>(limit);
}

struct CountRequest {
    std::size_t keys;
    std::uint64_t limit;
};

// Leaves `args` at the first key.
Result<CountRequest> read_count_request(Args& args, bool knows_approx) {
    const auto keys = parse_integer(args.next<Bytes>()).value_or(0);
    if (keys < 1) return errors::kNumkeysNotPositive;
    if (static_cast<std::uint64_t>(keys) > args.left()) return errors::kNumkeysTooMany;
    const std::size_t first_key = args.position();
    args.skip(static_cast<std::size_t>(keys));
    KEEL_TRY(const std::uint64_t limit, read_limit(args, knows_approx));
    args.rewind(first_key);
    return CountRequest{static_cast<std::size_t>(keys), limit};
}

template <class Walk>
std::unique_ptr<Precomputation> plan_count(Context& cx, PrecomputationInputs& inputs) {
    const Result<CountRequest> request = read_count_request(cx.args, std::is_same_v<Walk, Union>);
    if (!request) return nullptr;
    return plan_walk<Walk>(cx, inputs, request->keys, Goal::count, request->limit);
}

// SINTERCARD numkeys key [key ...] [LIMIT limit], SUNIONCARD ... [APPROX] [LIMIT limit], SDIFFCARD ... [LIMIT limit]
template <class Walk>
Status count_members(Context& cx) {
    KEEL_TRY(const CountRequest request, read_count_request(cx.args, std::is_same_v<Walk, Union>));
    KEEL_TRY(Sources sources, read_sources(cx, request.keys));
    std::uint64_t count = 0;
    if (const auto values = request.limit == 0 ? Walk::integers(sources) : std::nullopt) {
        count = values->size();
    } else if (const auto precomputed = take_precomputed<Combination<Walk>>(cx)) {
        KEEL_TRY(precomputed->status());
        count = precomputed->count;
    } else {
        Walk walk{sources, Limits{cx.settings}, ResultMeter{cx}};
        walk_at_once(walk, [&](const Member&) { return ++count != request.limit; });
        KEEL_TRY(walk.meter.status());
    }
    cx.reply().integer(static_cast<std::int64_t>(count));
    return {};
}

// ---- Rows ----

constexpr CommandSpec kAlgebraRows[] = {
    {.name = "sinter",
     .run = show<Intersection>,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = key_range(Use::read, 1, -1),
     .precompute = plan_show<Intersection>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N*M) at worst, where N is the size of the smallest set and M the number of sets",
     .summary = "Returns the intersection of sets.",
     .syntax = "key [key ...]",
     .tips = kAnyOrder},
    {.name = "sinterstore",
     .run = sinterstore,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::set,
     .keys = one_key(Use::ow | Use::update) + key_range(Use::read, 2, -1),
     .precompute = plan_store<Intersection>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N*M) at worst, where N is the size of the smallest set and M the number of sets",
     .summary = "Stores the intersection of sets in a key.",
     .syntax = "destination:key key [key ...]"},
    {.name = "sintercard",
     .run = count_members<Intersection>,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = counted_keys(Use::read, 1),
     .precompute = plan_count<Intersection>,
     .group = Group::set,
     .since = "7.0.0",
     .complexity = "O(N*M) at worst, where N is the size of the smallest set and M the number of sets",
     .summary = "Returns the cardinality of the intersection of sets.",
     .syntax = "numkeys key [key ...] [LIMIT limit:integer]"},
    {.name = "sunion",
     .run = show<Union>,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = key_range(Use::read, 1, -1),
     .precompute = plan_show<Union>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Returns the union of sets.",
     .syntax = "key [key ...]",
     .tips = kAnyOrder},
    {.name = "sunionstore",
     .run = sunionstore,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::set,
     .keys = one_key(Use::ow | Use::update) + key_range(Use::read, 2, -1),
     .precompute = plan_store<Union>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Stores the union of sets in a key.",
     .syntax = "destination:key key [key ...]"},
    {.name = "sunioncard",
     .run = count_members<Union>,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = counted_keys(Use::read, 1),
     .precompute = plan_count<Union>,
     .group = Group::set,
     .since = "8.10.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Returns the cardinality of the union of sets.",
     .syntax = "numkeys key [key ...] [APPROX] [LIMIT limit:integer]"},
    {.name = "sdiff",
     .run = show<Difference>,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = key_range(Use::read, 1, -1),
     .precompute = plan_show<Difference>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Returns the difference between the first set and the others.",
     .syntax = "key [key ...]",
     .tips = kAnyOrder},
    {.name = "sdiffstore",
     .run = sdiffstore,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::set,
     .keys = one_key(Use::ow | Use::update) + key_range(Use::read, 2, -1),
     .precompute = plan_store<Difference>,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Stores the difference between the first set and the others in a key.",
     .syntax = "destination:key key [key ...]"},
    {.name = "sdiffcard",
     .run = count_members<Difference>,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = counted_keys(Use::read, 1),
     .precompute = plan_count<Difference>,
     .group = Group::set,
     .since = "8.10.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Returns the cardinality of the difference between the first set and the others.",
     .syntax = "numkeys key [key ...] [LIMIT limit:integer]"},
};

}  // namespace

const std::span<const CommandSpec> kAlgebraCommands{kAlgebraRows};

}  // namespace keel::set
