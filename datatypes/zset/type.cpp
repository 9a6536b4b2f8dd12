// SPDX-License-Identifier: BSD-3-Clause
//
// What the rest of the server may ask of a sorted set.
#include <cstdio>
#include <utility>

#include "datatypes/core/owned_value.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/zset/collector.h"
#include "datatypes/zset/families.h"
#include "datatypes/zset/zset.h"
#include "protocol/base/number.h"
#include "protocol/base/size_class.h"

namespace keel::zset {

namespace {

Bytes encoding_name(const ValueRef& value) {
    return static_cast<Form>(value.form) == Form::packed ? "listpack" : "skiplist";
}

Steps clone_big(ZSetView from, OwnedValue& copy) {
    Collector members{from.size()};
    const auto add = [&members](Bytes text, double score) { members.add(text, score); };
    KEEL_AWAIT(each_in_steps(from, from.by_rank({0, from.size()}), add));
    KEEL_AWAIT(members.build(Limits{}));
    copy.adopt(std::move(members).finish_big());
}

Steps clone_in_steps(const ValueRef& value, OwnedValue& copy) {
    const ZSetView from{value};
    if (from.is_big()) return clone_big(from, copy);
    copy.adopt({.type = Type::zset, .form = value.form, .payload = Listpack::copy_of(from.pack().bytes()).release()});
    return {};
}

void destroy(const ValueRef& value) noexcept {
    if (static_cast<Form>(value.form) == Form::packed)
        Listpack::free(value.payload);
    else
        delete static_cast<Big*>(value.payload);
}

std::size_t memory(const ValueRef& value) {
    const ZSetView set{value};
    if (!set.is_big()) return Listpack::allocated_bytes(value.payload);
    const Big& big = set.big();
    return allocation_size(sizeof(Big)) + big.table.memory_bytes() + big.order.memory_bytes() + big.member_bytes;
}

std::size_t free_effort(const ValueRef& value) {
    const ZSetView set{value};
    return set.is_big() ? set.size() : 1;
}

void digest(const ValueRef& value, DigestSink& sink) {
    ZSetView{value}.each([&sink](Bytes member, double score) {
        char digits[kDoubleChars];  // as Redis 7.0 digests them
        const int size = std::snprintf(digits, sizeof(digits), "%.17g", score);
        sink.unordered({member, Bytes{digits, static_cast<std::size_t>(size)}});
        return true;
    });
}

std::size_t count(const ValueRef& value) { return ZSetView{value}.size(); }

void each(const ValueRef& value, MemberVisitor visit) {
    ZSetView{value}.each([&visit](Bytes member, double score) { return visit(member, score); });
}

Steps each_member_in_steps(const ValueRef& value, MemberVisitor visit) {
    const ZSetView set{value};
    if (set.is_big()) return each_in_steps(set, set.by_rank({0, set.size()}), visit);
    each(value, visit);
    return {};
}

void walk(const ValueRef& value, std::size_t skip, bool backwards, MemberVisitor visit) {
    const ZSetView set{value};
    if (skip >= set.size()) return;
    const Run run = set.by_rank({skip, set.size() - skip}, backwards);
    set.each(run, [&visit](Bytes member, double score) { return visit(member, score); });
}

bool find(const ValueRef& value, Bytes member, double* score) {
    const auto found = ZSetView{value}.score(member);
    if (found && score != nullptr) *score = *found;
    return found.has_value();
}

const table::TableCore* member_table(std::uint8_t form, const void* payload) {
    return static_cast<Form>(form) == Form::skiplist ? &static_cast<const Big*>(payload)->table : nullptr;
}

std::uint64_t compact(Entry& entry, std::uint64_t cursor) {
    const ValueRef value = entry.value();
    if (static_cast<Form>(value.form) == Form::skiplist) {
        auto* big = static_cast<Big*>(value.payload);
        if (cursor == 0) relocate(big);
        entry.set_payload(value.form, big);
        return big->compact(cursor);
    }
    void* list = value.payload;
    small_heap().compact(list, Listpack::allocated_bytes(list));
    entry.set_payload(value.form, list);
    return 0;
}

}  // namespace

const TypeOps kOps{
    .type = Type::zset,
    .name = "zset",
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
    .walk = walk,
    .find = find,
    .member_table = member_table,
    .reorder_members = reorder_table<MemberTraits>,
    .clone_in_steps = clone_in_steps,
    .each_in_steps = each_member_in_steps,
    .load_in_steps = load_in_steps,
};

}  // namespace keel::zset
