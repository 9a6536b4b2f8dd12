// SPDX-License-Identifier: BSD-3-Clause
//
// What the rest of the server may ask of a stream.
#include <fmt/core.h>

#include "datatypes/core/owned_value.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/keyspace/entry.h"
#include "datatypes/stream/families.h"
#include "datatypes/stream/stream.h"

namespace keel::stream {

namespace {

const Stream& of(const ValueRef& value) { return *static_cast<const Stream*>(value.payload); }

Bytes encoding_name(const ValueRef&) { return "stream"; }

Steps clone_in_steps(const ValueRef& value, OwnedValue& copy) {
    auto* const stream = new Stream;
    copy.adopt({.type = Type::stream, .payload = stream});
    return stream->copy_from(of(value));
}

void destroy(const ValueRef& value) noexcept { delete static_cast<Stream*>(value.payload); }

std::size_t memory(const ValueRef& value) { return of(value).memory(); }

std::size_t free_effort(const ValueRef& value) {
    std::size_t effort = of(value).blocks().size();
    for (const auto& [name, group] : of(value).groups())
        effort += 1 + group->consumers().size() + group->pending().size();
    if (const auto& producers = of(value).producers) effort += producers->count(0).messages;
    return effort;
}

std::uint64_t compact(Entry& entry, std::uint64_t cursor) {
    auto* stream = static_cast<Stream*>(entry.payload());
    if (cursor == 0) relocate(stream);
    entry.set_payload(entry.value().form, stream);
    return stream->compact(cursor);
}

std::size_t count(const ValueRef& value) { return static_cast<std::size_t>(of(value).length()); }

// The entries alone, as Redis hashes them: what groups have read is not told.
void digest(const ValueRef& value, DigestSink& sink) {
    const auto tell = [&sink](const ListpackItem& item) {
        std::array<char, 24> scratch{};
        sink.ordered(item.as_text(scratch));
    };
    for (Stream::Walk walk{of(value), kMinId, kMaxId}; walk.next();) {
        sink.ordered(fmt::format("{}.{}", walk.id().ms, walk.id().seq));
        walk.block().each_field(walk.entry(), [&](const ListpackItem& name, const ListpackItem& item) {
            tell(name);
            tell(item);
        });
    }
}

}  // namespace

const TypeOps kOps{
    .type = Type::stream,
    .name = "stream",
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
    .clone_in_steps = clone_in_steps,
    .load_in_steps = load_in_steps,
};

}  // namespace keel::stream
