// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/string/edit.h"

#include <sys/sysinfo.h>

#include <algorithm>
#include <array>

#include "datatypes/string/store.h"

namespace keel::string {

namespace {

constexpr std::size_t kMostSlack = 1 << 20;

std::size_t with_slack(std::size_t size) { return size + std::min(size, kMostSlack); }

// A short write can fill the spare capacity without allocating, which nothing would measure within a transaction.
void make_slack_resident(Block& block) {
    constexpr std::size_t kPageBytes = 4096;
    for (std::size_t at = block.size + kPageBytes; at < block.capacity; at += kPageBytes) block.data()[at] = 0;
}

// Zeroes from `length` up to `offset`, then puts the piece there.
void write_piece(char* text, std::size_t length, std::size_t offset, Bytes piece) {
    if (offset > length) std::memset(text + length, 0, offset - length);
    if (!piece.empty()) std::memcpy(text + offset, piece.data(), piece.size());
}

std::size_t splice_block(Entry* entry, std::size_t offset, Bytes piece) {
    const auto* present = static_cast<const Block*>(entry->payload());
    const std::size_t size = std::max<std::size_t>(present->size, offset + piece.size());
    const bool is_new = size > present->capacity || present->shared();
    Block* block = writable_block(*entry, size > present->capacity ? with_slack(size) : present->capacity);
    write_piece(block->data(), block->size, offset, piece);
    block->size = size;
    if (is_new) make_slack_resident(*block);
    return size;
}

}  // namespace

std::size_t splice(Context& cx, const Key& key, Entry* existing, std::size_t offset, Bytes piece) {
    if (existing != nullptr && static_cast<StringForm>(existing->form()) == StringForm::heap) {
        return splice_block(existing, offset, piece);
    }
    IntegerText scratch;
    const Bytes text = existing != nullptr ? existing->text(scratch) : Bytes{};
    const std::size_t size = std::max(text.size(), offset + piece.size());
    const UnixMs deadline = existing != nullptr ? existing->deadline() : kNoDeadline;

    std::array<char, kInlineTextMax> room;
    // A string that comes to be may never grow: bitmaps are often made in their full length by their last bit.
    const std::size_t capacity = existing != nullptr ? with_slack(size) : size;
    BlockPtr block{size > room.size() ? Block::make(capacity) : nullptr};
    char* to = block != nullptr ? block->data() : room.data();
    if (!text.empty()) std::memcpy(to, text.data(), text.size());
    write_piece(to, text.size(), offset, piece);
    if (block != nullptr) {
        block->size = size;
        make_slack_resident(*block);
    }
    store_value(cx, key, existing, block != nullptr ? value_of(std::move(block)) : edited({to, size}), deadline);
    return size;
}

Status check_copy(const Context& cx, const Entry* entry, std::uint64_t length) {
    static constexpr ErrorText kNoRoomForCopy{"OOM a copy of the string does not fit in 'memory-limit'."};
    if (entry == nullptr || entry->has_inline_text() || entry->is_integer()) return {};
    const auto& block = *static_cast<const Block*>(entry->payload());
    const std::uint64_t bytes = std::max<std::uint64_t>(length, block.size);
    if (bytes <= PoolRoom::kMinRequestBytes || (length <= block.capacity && !block.shared())) return {};
    return cx.caller->is_obeyed || cx.args.logged() || bytes <= PoolRoom::free_bytes() ? Status{} : kNoRoomForCopy;
}

bool is_replayable_length(const Context& cx, std::uint64_t length) {
    struct sysinfo machine {};
    if (!cx.args.logged() || sysinfo(&machine) != 0) return false;
    return length <= (std::uint64_t{machine.totalram} + machine.totalswap) * machine.mem_unit;
}

}  // namespace keel::string
