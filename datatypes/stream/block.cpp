// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/block.h"

#include "datatypes/encodings/listpack_batch.h"

namespace keel::stream {

namespace {

constexpr std::int64_t kDeleted = 1;
constexpr std::int64_t kSameFields = 2;
constexpr std::int64_t kItemsAlways = 3;  // flags, ms, seq

constexpr std::int64_t kOneByte = 127;  // integers from 0 to this one are their own tag, followed by a back-length

bool is_one_byte(ListpackView::Place at) noexcept { return static_cast<std::uint8_t>(*at) <= kOneByte; }

[[gnu::always_inline]] inline ListpackView::Place skip(ListpackView::Place at, std::int64_t items) noexcept {
    for (; items > 0; --items) at += is_one_byte(at) ? 2 : ListpackView::entry_bytes(at);
    return at;
}

// Reads the integer at `at`, and moves past it.
[[gnu::always_inline]] inline std::int64_t take_integer(const ListpackView& list, ListpackView::Place& at) noexcept {
    const ListpackView::Place item = at;
    if (is_one_byte(item)) [[likely]] {
        at += 2;
        return static_cast<std::uint8_t>(*item);
    }
    at += ListpackView::entry_bytes(item);
    return list.get(item).integer;
}

bool has_names(const BlockView& block, FieldWords words) noexcept {
    if (static_cast<std::size_t>(block.fields()) * 2 != words.size()) return false;
    ListpackView::Place at = block.names();
    for (std::size_t i = 0; i < words.size(); i += 2) {
        const ListpackItem name = block.list().get(at);
        if (name.is_integer ? !(name == words[i]) : name.text != words[i]) return false;
        at += ListpackView::entry_bytes(at);
    }
    return true;
}

// Room for an entry at most: an item's tag and back-length take up to ten bytes.
std::size_t room_for(FieldWords words) noexcept { return bytes_of(words) + 10 * (words.size() + 5); }

void append_entry(ListpackBatch& batch, std::int64_t ms, std::int64_t seq, FieldWords words, bool same) {
    const auto fields = static_cast<std::int64_t>(words.size() / 2);
    batch.append(same ? kSameFields : std::int64_t{0});
    batch.append(ms);
    batch.append(seq);
    if (same) {
        for (std::size_t i = 1; i < words.size(); i += 2) batch.append(words[i]);
        batch.append(fields + kItemsAlways);
    } else {
        batch.append(fields);
        for (const Bytes word : words) batch.append(word);
        batch.append(2 * fields + kItemsAlways + 1);
    }
    batch.flush();
}

// Small counters are their own tag byte: then nothing behind them moves.
void set_counter(Listpack& list, ListpackView::Place at, std::int64_t before, std::int64_t after) {
    if (before <= kOneByte && after <= kOneByte) [[likely]]
        *const_cast<char*>(at) = static_cast<char>(after);
    else
        list.replace(at, after);
}

// A block is not part of `total_bytes` while it is being changed.
[[gnu::always_inline]] inline Listpack open_block(const BlockView& block, std::size_t& total_bytes) {
    const std::size_t bytes = Listpack::allocated_bytes(block.list().data());
    Listpack list = Listpack::adopt(const_cast<char*>(block.list().data()));
    total_bytes -= bytes;
    return list;
}

[[gnu::always_inline]] inline void* close_block(Listpack& list, std::size_t& total_bytes) {
    const std::size_t bytes = Listpack::allocated_bytes(list.data());
    void* const raw = list.release();
    total_bytes += bytes;
    return raw;
}

}  // namespace

std::size_t bytes_of(FieldWords words) noexcept {
    std::size_t bytes = 0;
    for (const Bytes word : words) bytes += word.size();
    return bytes;
}

BlockView::BlockView(StreamId master, const void* raw) noexcept : list_(raw), master_(master) {
    Place at = list_.data() + ListpackView::kHeaderBytes;
    count_ = take_integer(list_, at);
    deleted_ = take_integer(list_, at);
    fields_ = take_integer(list_, at);
    names_ = at;
    entries_ = skip(skip(names_, fields_), 1);
}

BlockEntry BlockView::read(Place at) const noexcept {
    if (at == list_.end()) return {};
    const Place begin = at;
    const std::int64_t flags = take_integer(list_, at);
    const std::uint64_t ms = master_.ms + static_cast<std::uint64_t>(take_integer(list_, at));
    const std::uint64_t seq = master_.seq + static_cast<std::uint64_t>(take_integer(list_, at));
    const bool same = (flags & kSameFields) != 0;
    const std::int64_t fields = same ? fields_ : take_integer(list_, at);
    return {begin, same ? names_ : nullptr, at, {ms, seq}, fields, (flags & kDeleted) != 0};
}

BlockEntry BlockView::before(Place end) const noexcept {
    if (end == entries_) return {};
    // A back-length without bit 7 is one byte long.
    const auto prev = [this](Place at) { return is_one_byte(at - 1) ? at - 1 - at[-1] : list_.prev(at); };
    Place at = prev(end);
    Place counter = at;
    for (std::int64_t items = take_integer(list_, counter); items > 0; --items) at = prev(at);
    return read(at);
}

BlockView::Place BlockView::behind(const BlockEntry& entry) const noexcept {
    return skip(entry.values, (entry.names != nullptr ? entry.fields : 2 * entry.fields) + 1);
}

void* make_block(FieldWords words) {
    Listpack list{2 * room_for(words)};
    ListpackBatch batch{list};
    batch.append(std::int64_t{1});
    batch.append(std::int64_t{0});
    batch.append(static_cast<std::int64_t>(words.size() / 2));
    for (std::size_t i = 0; i < words.size(); i += 2) batch.append(words[i]);
    batch.append(std::int64_t{0});
    append_entry(batch, 0, 0, words, true);
    return list.release();
}

void* append_to_block(const BlockView& block, StreamId master, StreamId id, FieldWords words,
                      std::size_t& total_bytes) {
    const bool same = has_names(block, words);
    const std::int64_t count = block.count();
    Listpack list = open_block(block, total_bytes);
    set_counter(list, list.data() + ListpackView::kHeaderBytes, count, count + 1);
    ListpackBatch batch{list};
    append_entry(batch, static_cast<std::int64_t>(id.ms - master.ms), static_cast<std::int64_t>(id.seq - master.seq),
                 words, same);
    return close_block(list, total_bytes);
}

void mark_deleted(BlockEntry& entry) noexcept {
    // Flags are small: the tag byte is the integer.
    char* flags = const_cast<char*>(entry.at);
    *flags = static_cast<char>(*flags | kDeleted);
    entry.deleted = true;
}

void* count_deleted(const BlockView& block, std::int64_t entries, std::size_t& total_bytes) {
    const std::int64_t count = block.count();
    const std::int64_t deleted = block.deleted();
    char* const raw = const_cast<char*>(block.list().data());
    char* const counters = raw + ListpackView::kHeaderBytes;
    if (is_one_byte(counters) && is_one_byte(counters + 2) && deleted + entries <= kOneByte) [[likely]] {
        counters[0] = static_cast<char>(count - entries);
        counters[2] = static_cast<char>(deleted + entries);
        return raw;
    }
    Listpack list = open_block(block, total_bytes);
    set_counter(list, list.first(), count, count - entries);
    set_counter(list, list.next(list.first()), deleted, deleted + entries);
    return close_block(list, total_bytes);
}

}  // namespace keel::stream
