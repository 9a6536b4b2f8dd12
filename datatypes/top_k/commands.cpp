// SPDX-License-Identifier: BSD-3-Clause
//
// The TOPK commands. They replicate verbatim. As in Redis, their error texts start with "TopK:" instead of "ERR".
#include <absl/container/inlined_vector.h>

#include "datatypes/extension/sketch_commands.h"
#include "datatypes/top_k/families.h"
#include "datatypes/top_k/top_k.h"

namespace keel::top_k {

namespace {

constexpr ErrorText kMissingKey{"TopK: key does not exist"};
constexpr ErrorText kKeyExists{"TopK: key already exists"};
constexpr ErrorText kBadK{"TopK: invalid k"};
constexpr ErrorText kKTooLarge{"TopK: invalid k, must be at most 1000000"};
constexpr ErrorText kBadWidth{"TopK: invalid width"};
constexpr ErrorText kBadDepth{"TopK: invalid depth"};
constexpr ErrorText kBadDecay{"TopK: invalid decay value. must be '<= 1' & '> 0'"};
constexpr ErrorText kBadIncrement{
    "TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000"};
constexpr ErrorText kWithcountExpected{"WITHCOUNT keyword expected"};

constexpr sketch::Dimensions kDefaultDimensions{.width = 8, .depth = 7};
constexpr double kDefaultDecay = 0.9;
constexpr std::int64_t kMaxIncrement = 100'000;

Result<const TopK*> read_sketch(Context& cx) {
    return sketch::require(extension::read<TopK>(cx, cx.next_key()), kMissingKey);
}

void reply_expelled(Reply& reply, const std::unique_ptr<Heap::Item>& expelled) {
    if (!expelled) return reply.null();
    reply.bulk(expelled->text);
}

// TOPK.RESERVE key k [width depth decay]
Status topk_reserve(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() != 1 && cx.args.left() != 4) return errors::wrong_arity(cx.command->name());
    if (cx.write(key) != nullptr) return kKeyExists;
    KEEL_TRY(const std::uint64_t k, sketch::next_positive(cx.args, kBadK));
    if (k > (cx.caller->is_obeyed ? kMaxStoredK : kMaxK)) return kKTooLarge;
    sketch::Dimensions dimensions = kDefaultDimensions;
    double decay = kDefaultDecay;
    if (cx.args.more()) {
        KEEL_TRY(dimensions.width, sketch::next_positive(cx.args, kBadWidth));
        KEEL_TRY(dimensions.depth, sketch::next_positive(cx.args, kBadDepth));
        decay = parse_double(cx.args.next<Bytes>()).value_or(0);
        if (!is_valid_decay(decay)) return kBadDecay;
    }
    KEEL_TRY(auto cells, TopK::Cells::create(cx, dimensions, k * sizeof(Heap::Slot)));

    extension::create(cx, key, std::make_unique<TopK>(k, std::move(cells), decay));
    cx.changed(key.text, Event{kNotifyModule, "topk.reserve"});
    cx.reply().ok();
    return {};
}

// TOPK.ADD key item [item ...]
Status topk_add(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(TopK* const top, sketch::require(extension::write<TopK>(cx, key), kMissingKey));
    cx.reply().array(cx.args.left());
    for (const Bytes item : cx.args.rest()) reply_expelled(cx.reply(), top->add(item, 1));
    cx.changed(key.text, Event{kNotifyModule, "topk.add"});
    return {};
}

// TOPK.INCRBY key item increment [item increment ...]
Status topk_incrby(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() % 2 != 0) return errors::wrong_arity(cx.command->name());
    KEEL_TRY(TopK* const top, sketch::require(extension::write<TopK>(cx, key), kMissingKey));
    absl::InlinedVector<std::pair<Bytes, std::uint32_t>, 8> increments;
    while (cx.args.more()) {
        const auto item = cx.args.next<Bytes>();
        const std::int64_t increment = parse_integer(cx.args.next<Bytes>()).value_or(-1);
        if (increment < 0 || increment > kMaxIncrement) {
            // A primary that replicates such a command has applied the pairs before the invalid one.
            if (cx.caller->is_obeyed) break;
            return kBadIncrement;
        }
        increments.emplace_back(item, static_cast<std::uint32_t>(increment));
    }

    bool changed = false;
    cx.reply().array(increments.size());
    for (const auto& [item, increment] : increments) {
        reply_expelled(cx.reply(), increment > 0 ? top->add(item, increment) : nullptr);
        changed = changed || increment > 0;
    }
    if (changed) cx.changed(key.text, Event{kNotifyModule, "topk.incrby"});
    return {};
}

// TOPK.QUERY key item [item ...]
Status topk_query(Context& cx) {
    KEEL_TRY(const TopK* const top, read_sketch(cx));
    cx.reply().array(cx.args.left());
    for (const Bytes item : cx.args.rest()) cx.reply().boolean(top->heap().contains(item));
    return {};
}

// TOPK.COUNT key item [item ...]
Status topk_count(Context& cx) {
    KEEL_TRY(const TopK* const top, read_sketch(cx));
    cx.reply().array(cx.args.left());
    for (const Bytes item : cx.args.rest()) cx.reply().integer(top->estimate(item));
    return {};
}

// TOPK.LIST key [WITHCOUNT]
Status topk_list(Context& cx) {
    if (cx.args.left() > 2) return errors::wrong_arity(cx.command->name());
    KEEL_TRY(const TopK* const top, read_sketch(cx));
    const bool with_count = cx.args.accept("WITHCOUNT");
    if (cx.args.more()) return kWithcountExpected;
    cx.reply().array(top->count() * (with_count ? 2 : 1));
    for (const Heap::Slot* slot : top->heap().ranking()) {
        cx.reply().bulk(slot->item->text);
        if (with_count) cx.reply().integer(slot->count);
    }
    return {};
}

// TOPK.INFO key
Status topk_info(Context& cx) {
    KEEL_TRY(const TopK* const top, read_sketch(cx));
    const auto [width, depth] = top->dimensions();
    sketch::reply_info(cx.reply(), {{"k", top->k()}, {"width", width}, {"depth", depth}}, 1);
    cx.reply().simple("decay");
    cx.reply().number(top->decay());
    return {};
}

constexpr CommandSpec kRows[] = {
    {.name = "topk.reserve",
     .run = topk_reserve,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom | Flag::fast,
     .categories = Category::topk,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(k)",
     .summary = "Creates a sketch that tracks the k most frequent items.",
     .syntax = "key topk:integer [width:integer depth:integer decay:double]"},
    {.name = "topk.add",
     .run = topk_add,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::topk,
     .keys = one_key(Use::change),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(depth + log k) for each item",
     .summary = "Counts items, and returns those that they expel from the top k.",
     .syntax = "key item [item ...]"},
    {.name = "topk.incrby",
     .run = topk_incrby,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::topk,
     .keys = one_key(Use::change),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(depth * log increment + log k) for each item",
     .summary = "Increments the counts of items, and returns those that they expel from the top k.",
     .syntax = "key item increment:integer [item increment:integer ...]"},
    {.name = "topk.query",
     .run = topk_query,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::topk,
     .keys = one_key(Use::read),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(1) for each item",
     .summary = "Returns whether items are among the top k.",
     .syntax = "key item [item ...]"},
    {.name = "topk.count",
     .run = topk_count,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::topk,
     .keys = one_key(Use::read),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(depth) for each item",
     .summary = "Estimates the counts of items in a top-k sketch.",
     .syntax = "key item [item ...]"},
    {.name = "topk.list",
     .run = topk_list,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::topk,
     .keys = one_key(Use::read),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(k log k)",
     .summary = "Returns the top k items, the most frequent first.",
     .syntax = "key [WITHCOUNT]"},
    {.name = "topk.info",
     .run = topk_info,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::topk,
     .keys = one_key(Use::read),
     .group = Group::topk,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the parameters of a top-k sketch.",
     .syntax = "key"},
};

}  // namespace

void add_commands(Registry& registry) { registry.add(kRows); }

}  // namespace keel::top_k
