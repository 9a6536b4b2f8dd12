// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that reply with a range of an array. Each reply is a coroutine, which runs in slices if it is long.
#include "datatypes/array/commands.h"
#include "datatypes/array/filter.h"
#include "datatypes/array/ring.h"
#include "datatypes/command/request_budget.h"
#include "datatypes/command/slicer.h"

namespace keel::array {

namespace {

constexpr std::uint64_t kMaxRangeItems = 1'000'000;
constexpr ErrorText kRangeTooLarge{"ERR range exceeds maximum of 1000000 items"};
constexpr ErrorText kLimitNotPositive{"ERR LIMIT must be positive"};
constexpr ErrorText kInvalidCount{"ERR invalid COUNT"};

// ---- Replies

Steps stop_at_budget(Steps steps, RequestBudget budget, Reply& reply) {
    for (bool has_more = true; has_more;) {
        has_more = steps.step();
        const Status fits = budget.check_reply(reply.output().bytes());
        if (!fits) co_return reply.error(fits.error());
        if (has_more) co_await kEndOfStep;
    }
}

// A reply takes about as long as copying this much.
struct ReplyWork {
    std::uint64_t elements = 0;
    std::uint64_t bytes = 0;
};

// Replies with the items that `write` produces.
Status reply_with_items(Context& cx, const Entry* entry, ReplyWork work,
                        absl::FunctionRef<Steps(SlicedOutput&)> write) {
    const auto write_at_once = [](Reply& reply, const auto& start) {
        DeferredLength header = reply.deferred_array();
        SlicedOutput out{reply};
        start(out).finish();
        header.end(out.length);
    };
    const Array* const array = array_in(entry);
    if (work.elements < kLongReplyElements && work.bytes < kLongReplyBytes) {
        write_at_once(cx.reply(), write);
        return {};
    }
    RequestBudget budget{cx};
    if (array != nullptr) budget.allow_for_value(array->memory());
    const auto write_bounded = [&](SlicedOutput& out) { return stop_at_budget(write(out), budget, out.reply); };
    if (may_slice(cx)) return cx.slicer->reply(cx, ReplyKind::array, entry, write_bounded);
    BoundedReply bounded{cx, budget};
    write_at_once(bounded.reply(), write_bounded);
    return bounded.send();
}

Status reply_empty(Context& cx) {
    cx.reply().empty_array();
    return {};
}

Result<const Entry*> read_entry(Context& cx, const Key& key) {
    const Entry* const entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::array));
    return entry;
}

// ---- One item for each index

// `array` may be null.
Steps write_ranges(const Array* array, Ranges ranges,
                   SlicedOutput& out) {  // NOLINT(performance-unnecessary-value-param)
    StepMeter meter;
    for (const Range range : ranges) {
        std::optional<Scan> scan;
        bool has_element = array != nullptr && scan.emplace(*array, range).next();
        for (std::uint64_t i = 0; i < range.size(); ++i) {
            std::size_t bytes = 0;
            if (has_element && scan->index() == (range.is_descending() ? range.start - i : range.start + i)) {
                const Element element = scan->element();
                reply_element(out.reply, element);
                bytes = element.text.size();
                has_element = scan->next();
            } else {
                out.reply.null();
            }
            if (meter.add(bytes)) co_await kEndOfStep;
        }
        out.length += range.size();
    }
}

Status reply_with_ranges(Context& cx, const Entry* entry, const Ranges& ranges) {
    const Array* const array = array_in(entry);
    ReplyWork work;
    for (const Range range : ranges) {
        work.elements += range.size();
        if (array != nullptr) work.bytes += array->tree.memory(range);
    }
    return reply_with_items(cx, entry, work, [&](SlicedOutput& out) { return write_ranges(array, ranges, out); });
}

// ARGETRANGE key start end
Status argetrange(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Range range, next_range(cx.args));
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    if (range.size() > kMaxRangeItems) return kRangeTooLarge;
    return reply_with_ranges(cx, entry, {range});
}

// ARLASTITEMS key count [REV]
Status arlastitems(Context& cx) {
    const Key key = cx.next_key();
    const std::optional<std::int64_t> wanted = parse_integer(cx.args.next<Bytes>());
    if (!wanted) return kInvalidCount;
    if (*wanted <= 0) return reply_empty(cx);
    if (cx.args.left() > 1) return errors::wrong_arity(cx.command->name());
    const bool is_newest_first = cx.args.accept("REV");
    KEEL_TRY(cx.args.done());
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    const Array* const array = array_in(entry);
    if (array == nullptr) return reply_empty(cx);

    const std::uint64_t count = std::min(static_cast<std::uint64_t>(*wanted), array->count());
    Ranges ranges = ranges_before(*array, array->cursor, count);
    if (is_newest_first) {
        std::ranges::reverse(ranges);
        std::ranges::transform(ranges, ranges.begin(), &Range::reversed);
    }
    return reply_with_ranges(cx, entry, ranges);
}

// ---- One item for each matching element

struct Search {
    Range range{};
    std::unique_ptr<Filter> filter{};  // null: every element matches
    std::uint64_t limit = std::numeric_limits<std::uint64_t>::max();
    bool with_values = false;
};

Steps write_matches(const Array& array, Search search, SlicedOutput& out) {
    StepMeter meter;
    Digits digits{};
    const std::size_t cost = search.filter ? search.filter->cost() : 1;
    for (Scan scan{array, search.range}; out.length < search.limit && scan.next();) {
        const Element element = scan.element();
        if (!search.filter || search.filter->matches(element.as_text(digits))) {
            if (search.with_values) out.reply.array(2);
            reply_unsigned(out.reply, scan.index());
            if (search.with_values) reply_element(out.reply, element);
            ++out.length;
        }
        if (meter.add(cost * std::max(element.text.size(), digits.size()))) co_await kEndOfStep;
    }
}

Status reply_with_matches(Context& cx, const Entry* entry, Search search) {
    const Array* const array = array_in(entry);
    if (array == nullptr) return reply_empty(cx);
    const std::uint64_t count = array->count(search.range);
    if (count == 0) return reply_empty(cx);
    const std::uint64_t elements = search.filter ? count * search.filter->cost() : std::min(count, search.limit);
    return reply_with_items(cx, entry, {elements, array->tree.memory(search.range) / count * elements},
                            [&](SlicedOutput& out) { return write_matches(*array, std::move(search), out); });
}

Result<std::uint64_t> next_limit(Args& args) {
    const auto limit = args.next<std::int64_t>();
    KEEL_TRY(args.checked());
    if (limit <= 0) return kLimitNotPositive;
    return static_cast<std::uint64_t>(limit);
}

// ARSCAN key start end [LIMIT limit]
Status arscan(Context& cx) {
    const Key key = cx.next_key();
    Search search{.with_values = true};
    KEEL_TRY(search.range, next_range(cx.args));
    if (cx.args.more()) {
        if (cx.args.left() != 2) return errors::wrong_arity(cx.command->name());
        if (!cx.args.accept("LIMIT")) return errors::kSyntax;
        KEEL_TRY(search.limit, next_limit(cx.args));
    }
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    return reply_with_matches(cx, entry, std::move(search));
}

// No value stands for the highest index of the array.
Result<std::optional<Index>> next_bound(Args& args) {
    if (args.accept("+")) return std::optional<Index>{};
    if (args.accept("-")) return std::optional<Index>{0};
    KEEL_TRY(const Index index, parse_index(args.next<Bytes>()));
    return std::optional{index};
}

// ARGREP key start end predicate [predicate ...] [AND | OR] [LIMIT limit] [WITHVALUES] [NOCASE]
Status argrep(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const std::optional<Index> start, next_bound(cx.args));
    KEEL_TRY(const std::optional<Index> end, next_bound(cx.args));
    Search search{.filter = std::make_unique<Filter>()};
    while (cx.args.more()) {
        if (cx.args.accept("WITHVALUES")) {
            search.with_values = true;
        } else if (cx.args.accept("LIMIT")) {
            KEEL_TRY(search.limit, next_limit(cx.args));
        } else {
            KEEL_TRY(search.filter->parse_option(cx.args));
        }
    }
    KEEL_TRY(search.filter->compile());
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    const Index last = entry == nullptr ? 0 : array_in(entry)->length() - 1;
    search.range = {start.value_or(last), end.value_or(last)};
    return reply_with_matches(cx, entry, std::move(search));
}

constexpr CommandSpec kRangeSpecs[] = {
    array_command({.name = "argetrange",
                   .run = argetrange,
                   .arity = exactly(4),
                   .flags = Flag::readonly,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N + M) where M is the size of the range",
                   .summary = "Returns a range of an array, with a null for each empty index.",
                   .syntax = "key start:integer end:integer"}),
    array_command({.name = "arlastitems",
                   .run = arlastitems,
                   .arity = at_least(3),
                   .flags = Flag::readonly,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N + count)",
                   .summary = "Returns the items before the cursor of an array.",
                   .syntax = "key count:integer [REV]"}),
    array_command({.name = "arscan",
                   .run = arscan,
                   .arity = at_least(4),
                   .flags = Flag::readonly,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N + M) where M is the number of elements in the range",
                   .summary = "Returns the elements in a range of an array, with their indexes.",
                   .syntax = "key start:integer end:integer [LIMIT limit:integer]"}),
    array_command({.name = "argrep",
                   .run = argrep,
                   .arity = at_least(6),
                   .flags = Flag::readonly,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N + M) where M is the number of elements in the range",
                   .summary = "Finds the elements in a range of an array that match text predicates.",
                   .syntax = "key start end predicate=(EXACT string|MATCH string|GLOB pattern|RE pattern) "
                             "[predicate=(EXACT string|MATCH string|GLOB pattern|RE pattern) ...] "
                             "[AND|OR] [LIMIT limit:integer] [WITHVALUES] [NOCASE]"}),
};

}  // namespace

constinit const std::span<const CommandSpec> kRangeCommands{kRangeSpecs};

}  // namespace keel::array
