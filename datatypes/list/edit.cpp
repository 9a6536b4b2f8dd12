// SPDX-License-Identifier: BSD-3-Clause
//
// Elements by their value: inserting beside one, removing all that are equal.
//
//     LINSERT LREM
#include <algorithm>
#include <functional>
#include <limits>

#include "datatypes/list/families.h"
#include "datatypes/list/handler.h"
#include "datatypes/list/search.h"

namespace keel::list {

namespace {

// The index of the first element of that value.
std::optional<std::size_t> index_of(const List& list, Bytes value) {
    const Wanted wanted{value};
    std::size_t at = 0;
    bool found = false;
    list.visit(0, [&](const ListpackItem& item) {
        found = wanted.matches(item);
        at += found ? 0 : 1;
        return !found;
    });
    return found ? std::optional{at} : std::nullopt;
}

std::unique_ptr<Precomputation> plan_linsert(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    if (!cx.args.accept("AFTER") && !cx.args.accept("BEFORE")) return nullptr;
    return LongSearch::plan(cx, entry, cx.args.next<Bytes>(), {});
}

// LINSERT key BEFORE | AFTER pivot element
Status linsert(Context& cx) {
    const Key key = cx.next_key();
    const bool after = cx.args.accept("AFTER");
    if (!after && !cx.args.accept("BEFORE")) return errors::kSyntax;
    const Bytes pivot = cx.args.next<Bytes>();
    const Bytes value = cx.args.next<Bytes>();
    const auto searched = take_precomputed<LongSearch>(cx);
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::list));
    if (entry == nullptr) {
        cx.reply().integer(0);
        return {};
    }
    List list = list_of(cx, entry);
    std::optional<std::size_t> at = searched ? std::nullopt : index_of(list, pivot);
    if (searched && searched->matches != 0) at = searched->indexes.front();
    if (!at) {
        cx.reply().integer(-1);
        return {};
    }
    list.insert(*at + (after ? 1 : 0), value);
    entry->set_payload(list.form(), list.payload());
    cx.changed(key.text, events::kLInsert);
    cx.reply().integer(static_cast<std::int64_t>(list.count()));
    return {};
}

// Erasing more elements one by one would take longer than searching for them again.
constexpr std::size_t kMaxErasedByIndex = 256;

std::uint64_t magnitude_of(std::int64_t count) {
    return count < 0 ? 0 - static_cast<std::uint64_t>(count) : static_cast<std::uint64_t>(count);
}

std::unique_ptr<Precomputation> plan_lrem(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    const auto count = cx.args.next<std::int64_t>();
    const Bytes value = cx.args.next<Bytes>();
    if (!cx.args.done()) return nullptr;
    const std::size_t most =
        std::min<std::size_t>(count == 0 ? Search::kAll : magnitude_of(count), kMaxErasedByIndex + 1);
    return LongSearch::plan(cx, entry, value, {.from_tail = count < 0, .most = most});
}

std::size_t erase_found(List& list, LongSearch& searched) {
    std::ranges::sort(searched.indexes, std::greater{});
    for (const std::size_t index : searched.indexes) list.erase(index, 1);
    return searched.matches;
}

// LREM key count element: the first `count`, the last with a negative one, all with 0.
Status lrem(Context& cx) {
    const Key key = cx.next_key();
    const auto count = cx.args.next<std::int64_t>();
    const Bytes value = cx.args.next<Bytes>();
    KEEL_TRY(cx.args.done());
    if (count == std::numeric_limits<std::int64_t>::min() && !cx.args.logged()) return errors::kCountOutOfRange;
    const auto searched = take_precomputed<LongSearch>(cx);
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::list));
    std::size_t removed = 0;
    if (entry != nullptr) {
        List list = list_of(cx, entry);
        const std::size_t most = count == 0 ? list.count() : magnitude_of(count);
        removed = searched && searched->matches <= kMaxErasedByIndex
                      ? erase_found(list, *searched)
                      : list.remove(value, most, count < 0 ? End::tail : End::head);
        if (removed > 0) after_taking(cx, key, entry, list, events::kLRem, removed);
    }
    cx.reply().integer(static_cast<std::int64_t>(removed));
    return {};
}

constexpr CommandSpec kEditRows[] = {
    {.name = "linsert",
     .run = linsert,
     .arity = exactly(5),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::list,
     .keys = one_key(Use::rw | Use::insert),
     .precompute = plan_linsert,
     .group = Group::list,
     .since = "2.2.0",
     .complexity = "O(N) where N is the number of elements in front of the pivot",
     .summary = "Inserts an element into a list, before or after a pivot element.",
     .syntax = "key where=(BEFORE|AFTER) pivot element"},
    {.name = "lrem",
     .run = lrem,
     .arity = exactly(4),
     .flags = Flag::write,
     .categories = Category::list,
     .keys = one_key(Use::rw | Use::erase),
     .precompute = plan_lrem,
     .group = Group::list,
     .since = "1.0.0",
     .complexity = "O(N) where N is the length of the list",
     .summary = "Removes occurrences of an element from a list.",
     .syntax = "key count:integer element"},
};

}  // namespace

const std::span<const CommandSpec> kEditCommands{kEditRows};

}  // namespace keel::list
