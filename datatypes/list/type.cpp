// SPDX-License-Identifier: BSD-3-Clause
//
// What the rest of the server may ask of a list.
#include <algorithm>

#include "conf/settings/encodings.h"
#include "datatypes/core/owned_value.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/entry.h"
#include "datatypes/list/families.h"
#include "datatypes/list/list.h"

namespace keel::list {

namespace {

// Looking needs no limits.
List view(const ValueRef& value) { return List{value, Limits{-2, 0}}; }

bool is_chain(const ValueRef& value) { return static_cast<Form>(value.form) == Form::chain; }
const Chain& chain_of(const ValueRef& value) { return *static_cast<const Chain*>(value.payload); }

Bytes encoding_name(const ValueRef& value) { return is_chain(value) ? "quicklist" : "listpack"; }

Steps clone_in_steps(const ValueRef& value, OwnedValue& copy) {
    auto* const chain = is_chain(value) ? new Chain : nullptr;
    ValueRef out = value;
    out.payload = chain != nullptr ? chain : Listpack::copy_of(ListpackView{value.payload}.bytes()).release();
    copy.adopt(out);
    return chain != nullptr ? chain->copy_from(chain_of(value)) : Steps{};
}

void destroy(const ValueRef& value) noexcept {
    if (is_chain(value))
        delete static_cast<Chain*>(value.payload);
    else
        Listpack::free(value.payload);
}

std::size_t memory(const ValueRef& value) {
    return is_chain(value) ? chain_of(value).memory_bytes() : Listpack::allocated_bytes(value.payload);
}

std::size_t free_effort(const ValueRef& value) { return is_chain(value) ? chain_of(value).size() : 1; }

void digest(const ValueRef& value, DigestSink& sink) {
    std::array<char, 24> scratch;
    view(value).visit(0, [&](const ListpackItem& item) {
        sink.ordered(item.as_text(scratch));
        return true;
    });
}

std::uint64_t compact(Entry& entry, std::uint64_t cursor) {
    const ValueRef value = entry.value();
    if (!is_chain(value)) {
        void* list = value.payload;
        small_heap().compact(list, Listpack::allocated_bytes(list));
        entry.set_payload(value.form, list);
        return 0;
    }
    constexpr std::uint64_t kNodes = 16;
    auto& chain = *static_cast<Chain*>(value.payload);
    const std::uint64_t end = std::min<std::uint64_t>(cursor + kNodes, chain.size());
    for (std::uint64_t i = cursor; i < end; ++i) compact(chain[i]);
    return end < chain.size() ? end : 0;
}

std::size_t count(const ValueRef& value) { return view(value).count(); }

void each(const ValueRef& value, MemberVisitor visit) {
    std::array<char, 24> scratch;
    view(value).visit(0, [&](const ListpackItem& item) { return visit(item.as_text(scratch), 1); });
}

Steps each_in_steps(const ValueRef& value, MemberVisitor visit) {
    if (!is_chain(value)) {
        each(value, visit);
        return {};
    }
    return List::visit_in_steps(view(value), 0, count(value), [visit](const ListpackItem& item) {
        std::array<char, 24> scratch;
        visit(item.as_text(scratch), 1);
    });
}

void walk(const ValueRef& value, std::size_t skip, bool backwards, MemberVisitor visit) {
    const List list = view(value);
    if (skip >= list.count()) return;
    std::array<char, 24> scratch;
    const auto show = [&](const ListpackItem& item) { return visit(item.as_text(scratch), 1); };
    if (backwards)
        list.visit_back(list.count() - 1 - skip, show);
    else
        list.visit(skip, show);
}

ValueRef make(std::span<const Bytes> members, const Encodings& settings) {
    return List{Limits{settings}, End::tail, members}.value();
}

ValueRef append(const ValueRef& value, std::span<const Bytes> members, const Encodings& settings) {
    List list{value, Limits{settings}};
    list.push(End::tail, members);
    return list.value();
}

}  // namespace

std::optional<ChainFigures> chain_figures(const ValueRef& value) {
    if (value.type != Type::list || !is_chain(value)) return std::nullopt;
    const Chain& chain = chain_of(value);
    ChainFigures out{.nodes = chain.size(), .elements = chain.elements};
    for (std::size_t i = 0; i < chain.size(); ++i) out.plain_bytes += plain_bytes(chain[i]);
    return out;
}

const TypeOps kOps = {.type = Type::list,
                      .name = "list",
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
                      .make = make,
                      .append = append,
                      .clone_in_steps = clone_in_steps,
                      .each_in_steps = each_in_steps,
                      .load_in_steps = load_in_steps};

}  // namespace keel::list
