// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/digest/value_digest.h"

#include <xxhash.h>

#include <bit>

#include "datatypes/hash/hash.h"
#include "datatypes/list/list.h"
#include "datatypes/set/set.h"
#include "datatypes/stream/stream.h"
#include "datatypes/zset/zset.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

constexpr std::size_t kStringStepBytes = std::size_t{64} * 1024;

// Returns the size of the item's text.
std::size_t add_item(HashChain& chain, const ListpackItem& item) {
    std::array<char, 24> scratch;
    const Bytes text = item.as_text(scratch);
    chain.add(text);
    return text.size();
}

void add_id(HashChain& chain, stream::StreamId id) { chain.add(id.ms).add(id.seq); }

Steps digest_string(const ValueRef& value, HashChain& chain) {
    if (value.is_integer()) {
        chain.add(integer_text(value.integer));
        return {};
    }
    if (value.text.size() > kStringStepBytes) return digest_long_string(value.text, chain);
    chain.add(value.text);
    return {};
}

Steps digest_list(const ValueRef& value, HashChain& chain) {
    const list::List elements{value, list::Limits{-2, 0}};  // reading ignores the limits
    return list::List::visit_in_steps(elements, 0, elements.count(),
                                      [&chain](const ListpackItem& item) { add_item(chain, item); });
}

// The members of sets and hashes have no order, so their hashes are summed.
Steps digest_set(set::SetView members, HashChain& chain) {
    std::uint64_t sum = 0;
    const auto add_member = [&](Bytes member) { sum += HashChain{chain}.add(member).value(); };
    if (members.form() == set::Form::table) {
        for (Steps steps = set::each_in_steps(members, add_member); steps.step();) co_await kEndOfStep;
    } else {
        members.each([&](const set::Member& member) { add_member(member.text()); });
    }
    chain.add(sum);
}

Steps digest_hash(hash::HashView fields, HashChain& chain) {
    std::uint64_t sum = 0;
    const auto add_field = [&](const ListpackItem& name, const ListpackItem& value, UnixMs expiry) {
        HashChain field{chain};
        add_item(field, name);
        add_item(field, value);
        sum += field.add(expiry).value();
    };
    if (fields.form() == hash::Form::table) {
        TableCursor cursor{fields.table().fields()};
        StepMeter meter;
        while (const hash::Field* const field = cursor.next()) {
            add_field({.text = field->name()}, {.text = field->value()}, field->deadline());
            if (meter.add(field->name().size() + field->value().size())) co_await kEndOfStep;
        }
    } else {
        fields.each(add_field);
    }
    chain.add(sum);
}

Steps digest_sorted_set(const zset::ZSetView& members, HashChain& chain) {
    const auto add_member = [&chain](Bytes member, double score) {
        chain.add(member).add(std::bit_cast<std::uint64_t>(score == 0 ? 0.0 : score));  // -0 equals 0
        return true;
    };
    if (members.is_big()) return zset::each_in_steps(members, members.by_rank({0, members.size()}, false), add_member);
    members.each(add_member);
    return {};
}

Steps digest_group(const stream::Group& group, HashChain& chain, StepMeter& meter) {
    add_id(chain, group.last_id);
    chain.add(group.read).add(std::uint64_t{group.consumers().size()}).add(std::uint64_t{group.pending().size()});
    for (const auto& consumer : group.consumers()) {
        chain.add(consumer.first);
        if (meter.add(consumer.first.size())) co_await kEndOfStep;
    }
    for (const auto& pending : group.pending()) {
        add_id(chain, pending.first);
        if (!pending.second.is_released()) chain.add(pending.second.owner_name());
        if (meter.add(pending.second.owner_name().size())) co_await kEndOfStep;
    }
}

Steps digest_stream(const stream::Stream& entries, HashChain& chain) {
    add_id(chain, entries.last_id);
    add_id(chain, entries.max_deleted);
    chain.add(entries.entries_added).add(entries.length());
    StepMeter meter;
    for (stream::Stream::Walk walk{entries, stream::kMinId, stream::kMaxId}; walk.next();) {
        add_id(chain, walk.id());
        std::uint64_t bytes = 0;
        walk.block().each_field(walk.entry(), [&](const ListpackItem& name, const ListpackItem& value) {
            bytes += add_item(chain, name);
            bytes += add_item(chain, value);
        });
        chain.add(bytes);
        if (meter.add(bytes)) co_await kEndOfStep;
    }
    for (const auto& group : entries.groups()) {
        chain.add(group.first);
        for (Steps steps = digest_group(*group.second, chain, meter); steps.step();) co_await kEndOfStep;
        if (meter.add(group.first.size())) co_await kEndOfStep;
    }
}

}  // namespace

HashChain& HashChain::add(Bytes bytes) {
    state_ = XXH3_64bits_withSeed(bytes.data(), bytes.size(), state_);
    return *this;
}

HashChain& HashChain::add(std::uint64_t number) {
    char bytes[sizeof(number)];
    store_le(bytes, number);
    return add(Bytes{bytes, sizeof(bytes)});
}

Steps digest_long_string(Bytes text, HashChain& chain) {
    for (std::size_t at = 0; at < text.size(); at += kStringStepBytes) {
        chain.add(text.substr(at, kStringStepBytes));
        co_await kEndOfStep;
    }
}

Steps digest_value(const ValueRef& value, HashChain& chain) {
    chain.add(static_cast<std::uint64_t>(value.type));
    switch (value.type) {
        case Type::list: return digest_list(value, chain);
        case Type::set: return digest_set(set::SetView{value}, chain);
        case Type::zset: return digest_sorted_set(zset::ZSetView{value}, chain);
        case Type::hash: return digest_hash(hash::HashView{value}, chain);
        case Type::stream: return digest_stream(*static_cast<const stream::Stream*>(value.payload), chain);
        case Type::string: return digest_string(value, chain);
        default: return type_ops(value.type).hash_content(value, chain);
    }
}

}  // namespace keel
