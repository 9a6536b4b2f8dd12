// SPDX-License-Identifier: BSD-3-Clause
//
// What the commands of Bloom and cuckoo filters have in common. In addition to extension.h, a Filter provides:
//
//     bool contains(Bytes item) const;
//     std::span<SubFilter> sub_filters();          also const; each has a ZeroedBuffer `data`
//     std::string dump_header() const;
//     static Result<std::unique_ptr<Filter>> from_dump_header(const Context&, Bytes);      with zeroed data
//
// SCANDUMP returns the header with cursor 1, then the data of the sub-filters. The cursor of such a chunk is 1 plus
// the number of data bytes up to its end. A chunk never spans two sub-filters.
#pragma once

#include "datatypes/extension/extension.h"

namespace keel::filters {

inline constexpr ErrorText kNotFound{"ERR not found"};
inline constexpr ErrorText kKeyExists{"ERR item exists"};
inline constexpr ErrorText kBadDump{"ERR received bad data"};
inline constexpr ErrorText kBadChunkOffset{"ERR invalid offset - no link found"};
inline constexpr ErrorText kChunkTooLarge{"ERR invalid chunk - Too big for current filter"};
inline constexpr ErrorText kBadCapacity{"Bad capacity"};
inline constexpr ErrorText kUnknownOption{"Unknown argument received"};

inline constexpr std::uint64_t kHeaderCursor = 1;
inline constexpr std::size_t kMaxChunkBytes = std::size_t{1} << 20;

inline Error wrong_arity(const Context& cx) { return errors::wrong_arity(cx.command->spec().name); }

inline Result<std::uint64_t> next_in_range(Args& args, std::int64_t min, std::int64_t max, const ErrorText& not_integer,
                                           const ErrorText& out_of_range) {
    const auto value = parse_integer(args.next<Bytes>());
    if (!value) return not_integer;
    if (*value < min || *value > max) return out_of_range;
    return static_cast<std::uint64_t>(*value);
}

// An option of INSERT. Redis accepts and replicates abbreviations, so from a primary its first `letters` suffice.
inline bool accept_option(Context& cx, Bytes name, std::size_t letters) {
    if (!cx.caller->is_obeyed) return cx.args.accept(name);
    if (!equal_nocase(cx.args.peek().substr(0, letters), name.substr(0, letters))) return false;
    cx.args.skip(1);
    return true;
}

inline Result<std::uint64_t> next_cursor(Args& args, const ErrorText& invalid) {
    return next_in_range(args, 0, INT64_MAX, invalid, invalid);
}

// Replicates `command` followed by `items`, unless there are none.
inline void replicate_items(Context& cx, std::initializer_list<Bytes> command, std::span<const Bytes> items) {
    if (items.empty() || !cx.effects.heard()) return;
    std::vector<std::string> words(command.begin(), command.end());
    for (const Bytes item : items) words.emplace_back(item);
    cx.effects.replicate_as(cx.db().index(), std::move(words));
}

template <typename Filter>
Result<const Filter*> read_existing(Context& cx, const Key& key) {
    KEEL_TRY(const Filter* const filter, extension::read<Filter>(cx, key));
    if (filter == nullptr) return kNotFound;
    return filter;
}

template <typename Filter>
Status expect_new_key(Context& cx, const Key& key) {
    KEEL_TRY(const Filter* const filter, extension::write<Filter>(cx, key));
    if (filter != nullptr) return kKeyExists;
    return {};
}

// EXISTS key item. As in Redis, a key of another type contains nothing.
template <typename Filter>
Status exists(Context& cx) {
    const Filter* const filter = extension::read<Filter>(cx, cx.next_key()).value_or(nullptr);
    for (const Bytes item : cx.args.rest()) cx.reply().boolean(filter != nullptr && filter->contains(item));
    return {};
}

// MEXISTS key item [item ...]
template <typename Filter>
Status mexists(Context& cx) {
    cx.reply().array(cx.args.left() - 1);
    return exists<Filter>(cx);
}

// The data from `offset` to the end of its sub-filter; empty beyond the last one.
template <typename Filter>
auto data_from(Filter& filter, std::uint64_t offset) {
    using Span = decltype(std::span{filter.sub_filters()[0].data.data(), std::size_t{0}});
    for (auto& sub : filter.sub_filters()) {
        if (offset < sub.data.size()) return Span{sub.data.data(), sub.data.size()}.subspan(offset);
        offset -= sub.data.size();
    }
    return Span{};
}

// The reply of SCANDUMP. At the end it returns false and leaves the second element to the caller.
template <typename Filter>
bool reply_chunk(Reply& reply, const Filter& filter, std::uint64_t cursor) {
    reply.array(2);
    if (cursor == 0) {
        reply.integer(kHeaderCursor);
        reply.bulk(filter.dump_header());
        return true;
    }
    const auto rest = data_from(filter, cursor - kHeaderCursor);
    const Bytes chunk = Bytes{rest.data(), rest.size()}.substr(0, kMaxChunkBytes);
    reply.integer(chunk.empty() ? 0 : static_cast<std::int64_t>(cursor + chunk.size()));
    if (!chunk.empty()) reply.bulk(chunk);
    return !chunk.empty();
}

// LOADCHUNK key iterator data
template <typename Filter>
Status load_chunk(Context& cx, const ErrorText& bad_cursor, Event event) {
    const Key key = cx.next_key();
    KEEL_TRY(const std::uint64_t cursor, next_cursor(cx.args, bad_cursor));
    const auto chunk = cx.args.next<Bytes>();
    if (cursor == kHeaderCursor) {
        KEEL_TRY(expect_new_key<Filter>(cx, key));
        KEEL_TRY(auto created, Filter::from_dump_header(cx, chunk));
        extension::create(cx, key, std::move(created));
    } else {
        KEEL_TRY(Filter* const filter, extension::write<Filter>(cx, key));
        if (filter == nullptr) return kNotFound;
        if (cursor <= chunk.size()) return kBadDump;
        const std::span<char> target = data_from(*filter, cursor - kHeaderCursor - chunk.size());
        if (target.empty()) return kBadChunkOffset;
        if (chunk.size() > target.size()) return kChunkTooLarge;
        chunk.copy(target.data(), chunk.size());
    }
    cx.changed(key.text, event);
    cx.reply().ok();
    return {};
}

template <typename Filter>
Steps hash_filter(const Filter& filter, HashChain& chain) {
    chain.add(filter.dump_header());
    for (const auto& sub : filter.sub_filters()) {
        for (Steps steps = digest_long_string(sub.data.bytes(), chain); steps.step();) co_await kEndOfStep;
    }
}

}  // namespace keel::filters
