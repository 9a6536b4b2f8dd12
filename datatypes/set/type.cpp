// SPDX-License-Identifier: BSD-3-Clause
//
// Sets, as the rest of the server knows them (core/type.h).
#include <array>
#include <utility>

#include "datatypes/core/owned_value.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/entry.h"
#include "datatypes/set/builder.h"
#include "datatypes/set/set.h"

namespace keel::set {

namespace {

Bytes encoding_name(const ValueRef& value) {
    constexpr std::array<Bytes, 3> kNames = {"intset", "listpack", "hashtable"};
    return kNames[value.form];
}

Steps clone_table(SetView set, OwnedValue& copy) {
    SetBuilder members{Limits::always_table(), set.count()};
    for (std::uint64_t from = 0; from < set.segments(); from += kSegmentsPerStep) {
        set.each([&members](const Member& member) { members.add(member); }, {from, from + kSegmentsPerStep});
        KEEL_AWAIT(members.make_room());
        co_await kEndOfStep;
    }
    KEEL_AWAIT(members.flush());
    copy.adopt(std::move(members).finish().release());
}

Steps clone_in_steps(const ValueRef& value, OwnedValue& copy) {
    const SetView set{value};
    if (set.form() == Form::table) return clone_table(set, copy);
    void* const payload = set.form() == Form::integers ? Intset::copy_of(set.integers().bytes()).release()
                                                       : Listpack::copy_of(set.packed().bytes()).release();
    copy.adopt({.type = Type::set, .form = value.form, .payload = payload});
    return {};
}

void destroy(const ValueRef& value) noexcept {
    switch (static_cast<Form>(value.form)) {
        case Form::integers: Intset::free(value.payload); break;
        case Form::packed: Listpack::free(value.payload); break;
        case Form::table: delete static_cast<MemberTable*>(value.payload); break;
    }
}

std::size_t memory(const ValueRef& value) {
    switch (static_cast<Form>(value.form)) {
        case Form::integers: return Intset::allocated_bytes(value.payload);
        case Form::packed: return Listpack::allocated_bytes(value.payload);
        case Form::table: return SetView{value}.members().memory_bytes();
    }
    return 0;
}

std::size_t free_effort(const ValueRef& value) {
    const SetView set{value};
    return set.form() == Form::table ? set.count() : 1;
}

void digest(const ValueRef& value, DigestSink& sink) {
    SetView{value}.each([&sink](const Member& member) { sink.unordered({member.text()}); });
}

std::uint64_t compact(Entry& entry, std::uint64_t cursor) {
    const ValueRef value = entry.value();
    if (static_cast<Form>(value.form) == Form::table) {
        auto* table = static_cast<MemberTable*>(value.payload);
        if (cursor == 0) relocate(table);
        entry.set_payload(value.form, table);
        return table->compact(cursor);
    }
    void* raw = value.payload;
    small_heap().compact(raw, static_cast<Form>(value.form) == Form::integers ? Intset::allocated_bytes(raw)
                                                                              : Listpack::allocated_bytes(raw));
    entry.set_payload(value.form, raw);
    return 0;
}

std::size_t count(const ValueRef& value) { return SetView{value}.count(); }

void each(const ValueRef& value, MemberVisitor visit) {
    SetView{value}.each([&visit](const Member& member) -> bool { return visit(member.text(), 1); });
}

Steps each_member_in_steps(const ValueRef& value, MemberVisitor visit) {
    const SetView set{value};
    return for_parts(set.segments(), kSegmentsPerStep, [set, visit](std::size_t from, std::size_t to) {
        set.each([visit](const Member& member) { visit(member.text(), 1); }, {from, to});
    });
}

bool find(const ValueRef& value, Bytes member, double* score) {
    if (!SetView{value}.has(Member{member})) return false;
    if (score != nullptr) *score = 1;
    return true;
}

const table::TableCore* member_table(std::uint8_t form, const void* payload) {
    return static_cast<Form>(form) == Form::table ? &static_cast<const MemberTable*>(payload)->table() : nullptr;
}

}  // namespace

const TypeOps kOps{
    .type = Type::set,
    .name = "set",
    .encoding_name = encoding_name,
    .clone = clone_at_once,
    .destroy = destroy,
    .memory = memory,
    .free_effort = free_effort,
    .digest = digest,
    .compact = compact,
    .tag = tag_of,
    .save = save,
    .load = load,
    .count = count,
    .each = each,
    .find = find,
    .member_table = member_table,
    .reorder_members = reorder_table<MemberTraits>,
    .clone_in_steps = clone_in_steps,
    .each_in_steps = each_member_in_steps,
    .load_in_steps = load_in_steps,
};

}  // namespace keel::set
