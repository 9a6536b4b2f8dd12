// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that read single elements or properties of an array. A missing key reads as an empty array.
#include "datatypes/array/commands.h"
#include "datatypes/command/request_budget.h"

namespace keel::array {

namespace {

void reply_element_at(Reply& reply, const Array* array, Index index) {
    const std::optional<Element> element = array == nullptr ? std::nullopt : array->find(index);
    if (!element) return reply.null();
    reply_element(reply, *element);
}

// ARGET key index
Status arget(Context& cx) {
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, cx.next_key()));
    KEEL_TRY(const Index index, parse_index(cx.args.next<Bytes>()));
    reply_element_at(cx.reply(), array, index);
    return {};
}

// ARMGET key index [index ...]
Status armget(Context& cx) {
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, cx.next_key()));
    Indexes indexes;
    KEEL_TRY(parse_indexes(cx.args.rest(), 1, indexes));
    const auto write = [&](std::size_t first, std::size_t count) {
        for (std::size_t i = first; i < first + count; ++i) reply_element_at(cx.reply(), array, indexes[i]);
    };
    if (indexes.size() > kUncheckedValues) return reply_with_many_values(cx, indexes.size(), write);
    cx.reply().array(indexes.size());
    write(0, indexes.size());
    return {};
}

// ARCOUNT key
Status arcount(Context& cx) {
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, cx.next_key()));
    reply_unsigned(cx.reply(), array == nullptr ? 0 : array->count());
    return {};
}

// ARLEN key
Status arlen(Context& cx) {
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, cx.next_key()));
    reply_unsigned(cx.reply(), array == nullptr ? 0 : array->length());
    return {};
}

// ARNEXT key
Status arnext(Context& cx) {
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, cx.next_key()));
    const Index cursor = array == nullptr ? 0 : array->cursor;
    if (cursor > kMaxIndex) {
        cx.reply().null();
    } else {
        reply_unsigned(cx.reply(), cursor);
    }
    return {};
}

constexpr CommandSpec kReadSpecs[] = {
    array_command({.name = "arget",
                   .run = arget,
                   .arity = exactly(3),
                   .flags = Flag::readonly | Flag::fast,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N)",
                   .summary = "Returns the element at an index of an array.",
                   .syntax = "key index:integer"}),
    array_command({.name = "armget",
                   .run = armget,
                   .arity = at_least(3),
                   .flags = Flag::readonly | Flag::fast,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N) for each index",
                   .summary = "Returns the elements at several indexes of an array.",
                   .syntax = "key index:integer [index:integer ...]"}),
    array_command({.name = "arcount",
                   .run = arcount,
                   .arity = exactly(2),
                   .flags = Flag::readonly | Flag::fast,
                   .keys = one_key(Use::read),
                   .complexity = "O(1)",
                   .summary = "Returns the number of elements in an array.",
                   .syntax = "key"}),
    array_command({.name = "arlen",
                   .run = arlen,
                   .arity = exactly(2),
                   .flags = Flag::readonly | Flag::fast,
                   .keys = one_key(Use::read),
                   .complexity = "O(log N)",
                   .summary = "Returns the highest index of an array plus one.",
                   .syntax = "key"}),
    array_command({.name = "arnext",
                   .run = arnext,
                   .arity = exactly(2),
                   .flags = Flag::readonly | Flag::fast,
                   .keys = one_key(Use::read),
                   .complexity = "O(1)",
                   .summary = "Returns the cursor of an array: the index of the next ARINSERT.",
                   .syntax = "key"}),
};

}  // namespace

constinit const std::span<const CommandSpec> kReadCommands{kReadSpecs};

}  // namespace keel::array
