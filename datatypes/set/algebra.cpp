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
#include <type_traits>
#include <utility>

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
Result<Sources> read_sources(Context& cx, std::size_t keys) {
    Sources sources;
    sources.reserve(keys);
    for (; keys != 0; --keys) {
        KEEL_TRY(const SetView set, read_set(cx, cx.next_key()));
        sources.emplace_back(set, sources.size());
    }
    return sources;
}

bool any_has(std::span<const Source> sets, const Member& member) {
    return std::any_of(sets.begin(), sets.end(), [&member](const Source& set) { return set.contains(member); });
}

// The members of `set` that none of the others has, until `visit` returns false; `others` in the order in which they
// are asked.
template <typename F>
bool each_without(const SetView& set, std::span<const Source> others, F&& visit) {
    if (others.empty()) return set.each([&visit](const Member& member) -> bool { return visit(member); });
    return set.each_looked_up_in(
        others.front(), [&](const Member& member) -> bool { return any_has(others, member) || visit(member); });
}

// The union, made by adding every member of every set.
Set join(std::span<const Source> sets, const Limits& limits) {
    Set joined;
    for (const SetView& set : sets)
        set.each_looked_up_in(joined.view(), [&](const Member& member) { return joined.add(member, limits), true; });
    return joined;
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

// ---- The walks: visit(const Member&) for each member of the result, until it returns false ----
//
// integers() returns the whole result instead, if all sets are intsets and merging them costs less.

struct Intersection {
    static std::optional<Integers> integers(Sources& sources) {
        if (!all_intsets(sources)) return std::nullopt;
        std::sort(sources.begin(), sources.end(), fewer_members);
        return filter_first(sources, Keep::present);
    }

    template <typename F>
    static void each(Sources& sources, const Limits&, F&& visit) {
        std::sort(sources.begin(), sources.end(), fewer_members);
        const std::span<const Source> others = std::span{sources}.subspan(1);
        sources.front().each_looked_up_in(
            others.empty() ? SetView{} : SetView{others.front()}, [&](const Member& member) -> bool {
                const bool in_all =
                    std::all_of(others.begin(), others.end(), [&](const Source& set) { return set.contains(member); });
                return !in_all || visit(member);
            });
    }
};

struct Union {
    static constexpr std::size_t kFewSets = 4;

    static std::optional<Integers> integers(Sources& sources) {
        constexpr std::size_t kMaxMerged = 16;  // each merge copies the result so far
        if (sources.size() > kMaxMerged || !all_intsets(sources)) return std::nullopt;
        Integers values = integers_of(sources.front().integers());
        for (const SetView& set : std::span{sources}.subspan(1)) merge_integers(values, set.integers());
        return values;
    }

    template <typename F>
    static void each(Sources& sources, const Limits& limits, F&& visit) {
        std::sort(sources.begin(), sources.end(), more_members);
        if (sources.size() > kFewSets) return each_of_many(sources, limits, visit);
        for (std::size_t i = 0; i < sources.size(); ++i) {
            if (!each_without(sources[i], std::span{sources}.first(i), visit)) return;
        }
    }

  private:
    template <typename F>
    static void each_of_many(const Sources& sources, const Limits& limits, F&& visit) {
        Set seen;
        for (const SetView& set : sources) {
            const auto visit_new = [&](const Member& member) { return !seen.add(member, limits) || visit(member); };
            if (!set.each_looked_up_in(seen.view(), visit_new)) return;
        }
    }
};

struct Difference {
    static std::optional<Integers> integers(Sources& sources) {
        constexpr std::size_t kMaxFiltered = 16;  // each filter passes over the result so far
        if (sources.size() > kMaxFiltered || !all_intsets(sources)) return std::nullopt;
        return filter_first(sources, Keep::absent);
    }

    template <typename F>
    static void each(Sources& sources, const Limits& limits, F&& visit) {
        const SetView first = sources.front();
        const std::span<Source> others = std::span{sources}.subspan(1);
        if (std::any_of(others.begin(), others.end(), [&first](const SetView& set) { return set.is(first); })) return;
        std::sort(others.begin(), others.end(), more_members);
        if (joining_pays(first, others)) {
            const Set joined = join(others, limits);
            each_without(first, std::array{Source{joined.view(), 0}}, visit);
        } else {
            each_without(first, others, visit);
        }
    }

  private:
    // Whether one look-up for each member, and making what it looks into, is less than a look-up in every set.
    static bool joining_pays(const SetView& first, std::span<const Source> others) {
        constexpr std::size_t kAddingCosts = 4;  // look-ups
        if (others.size() < 2) return false;
        const std::size_t members = std::accumulate(others.begin(), others.end(), std::size_t{0},
                                                    [](std::size_t n, const SetView& set) { return n + set.count(); });
        return first.count() / kAddingCosts * (others.size() - 1) > members;
    }
};

// ---- The commands ----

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
    std::size_t count = 0;
    DeferredLength length = cx.reply().deferred_set();
    Walk::each(sources, Limits{cx.settings}, [&](const Member& member) {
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
        cx.db().erase(key, existing);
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
Set build_result(Sources& sources, const Limits& limits) {
    if (const auto values = Walk::integers(sources)) return set_of(*values, limits);
    std::size_t min_count = 0;
    if constexpr (std::is_same_v<Walk, Union>) {
        std::sort(sources.begin(), sources.end(), more_members);
        if (sources.size() > Union::kFewSets) return join(sources, limits);
        min_count = sources.front().count();
    }
    SetBuilder result{limits, min_count};
    Walk::each(sources, limits, [&result](const Member& member) { return result.add(member), true; });
    return std::move(result).finish();
}

// SINTERSTORE destination key [key ...], SUNIONSTORE ..., SDIFFSTORE ...
template <class Walk>
Status store(Context& cx, Event event) {
    const Key destination = cx.next_key();
    KEEL_TRY(Sources sources, read_sources(cx, cx.args.left()));
    Set result = build_result<Walk>(sources, Limits{cx.settings});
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

// SINTERCARD numkeys key [key ...] [LIMIT limit], SUNIONCARD ... [APPROX] [LIMIT limit], SDIFFCARD ... [LIMIT limit]
template <class Walk>
Status count_members(Context& cx) {
    const auto keys = parse_integer(cx.args.next<Bytes>()).value_or(0);
    if (keys < 1) return errors::kNumkeysNotPositive;
    if (static_cast<std::uint64_t>(keys) > cx.args.left()) return errors::kNumkeysTooMany;
    const std::size_t first_key = cx.args.position();
    cx.args.skip(static_cast<std::size_t>(keys));
    KEEL_TRY(const std::uint64_t limit, read_limit(cx.args, std::is_same_v<Walk, Union>));

    cx.args.rewind(first_key);
    KEEL_TRY(Sources sources, read_sources(cx, static_cast<std::size_t>(keys)));
    std::uint64_t count = 0;
    if (const auto values = limit == 0 ? Walk::integers(sources) : std::nullopt)
        count = values->size();
    else
        Walk::each(sources, Limits{cx.settings}, [&](const Member&) { return ++count != limit; });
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
     .group = Group::set,
     .since = "8.10.0",
     .complexity = "O(N) where N is the number of members of all sets together",
     .summary = "Returns the cardinality of the difference between the first set and the others.",
     .syntax = "numkeys key [key ...] [LIMIT limit:integer]"},
};

}  // namespace

const std::span<const CommandSpec> kAlgebraCommands{kAlgebraRows};

}  // namespace keel::set
