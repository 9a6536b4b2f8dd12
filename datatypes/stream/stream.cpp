// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/stream.h"

#include <algorithm>
#include <bit>

#include "conf/settings/encodings.h"
#include "datatypes/encodings/small_heap.h"
#include "protocol/base/check.h"
#include "protocol/base/string_memory.h"

namespace keel::stream {

namespace {

// The B-tree that finds the blocks: one node that doubles, then nodes that appending has filled.
std::size_t block_tree_bytes(std::size_t blocks) {
    constexpr std::size_t kNodeHeaderBytes = 16;
    constexpr std::size_t kBlocksPerNode = 10;
    constexpr std::size_t kInnerNodeBytes = 384;
    constexpr std::size_t kBytesPerBlock = 27;
    if (blocks == 0) return 0;
    if (blocks > kBlocksPerNode) return kInnerNodeBytes + blocks * kBytesPerBlock;
    const std::size_t slots = std::min(std::bit_ceil(blocks), kBlocksPerNode);
    return allocation_size(kNodeHeaderBytes + slots * sizeof(Stream::Blocks::value_type));
}

}  // namespace

Stream::Stream(const Encodings& settings)
    : initial_idmp_limits_{static_cast<std::uint32_t>(settings.stream_idmp_duration_s),
                           static_cast<std::uint32_t>(settings.stream_idmp_max_entries)} {}

Steps Stream::copy_from(const Stream& other) {
    last_id = other.last_id;
    max_deleted = other.max_deleted;
    entries_added = other.entries_added;
    length_ = other.length_;
    first_id_ = other.first_id_;
    initial_idmp_limits_ = other.initial_idmp_limits_;
    for (const auto& block : other.blocks_) {
        add_block(block.first, Listpack::copy_of(ListpackView{block.second}.bytes()).release());
        co_await kEndOfStep;
    }
    if (other.producers != nullptr) producers = std::make_unique<Producers>(*other.producers);
    if (other.groups_ != nullptr) KEEL_AWAIT(other.copy_groups(groups_, {}));
}

Steps Stream::copy_groups(std::unique_ptr<CountedGroups>& copy, Omitted omitted) const {
    copy = std::make_unique<CountedGroups>();
    for (const auto& named : groups()) {
        const Group& group = *named.second;
        if (&group == omitted.group) continue;
        auto empty = std::make_unique<Group>(group.last_id, group.read, MemoryCounter{&copy->bytes});
        const auto added = copy->by_name.emplace(named.first, std::move(empty)).first;
        copy->bytes += allocation_size(added->first);
        KEEL_AWAIT(added->second->copy_from(group, omitted.consumer));
        co_await kEndOfStep;
    }
}

Stream::~Stream() {
    for (const auto& [id, raw] : blocks_) Listpack::free(raw);
}

Producers& Stream::ensure_producers() {
    if (producers == nullptr) {
        producers = std::make_unique<Producers>();
        producers->limit(initial_idmp_limits_);
    }
    return *producers;
}

void Stream::set_last_id(StreamId id) {
    // Such blocks hold only deleted entries, and a lower id cannot be appended to them.
    while (!blocks_.empty() && blocks_.rbegin()->first > id) drop_block(std::prev(blocks_.end()));
    last_id = id;
}

// ---- Adding ----

bool Stream::is_full(const BlockView& block, std::size_t more, const BlockLimits& limits) const {
    const std::size_t most = limits.bytes == 0 || limits.bytes > kMaxEntryBytes ? kMaxEntryBytes : limits.bytes;
    if (block.list().size_bytes() + more >= most) return true;
    return limits.entries != 0 && block.count() + block.deleted() >= limits.entries;
}

void Stream::add_block(StreamId master, void* raw) {
    blocks_.emplace_hint(blocks_.end(), master, raw);
    block_bytes_ += Listpack::allocated_bytes(raw);
}

void Stream::adopt_block(StreamId master, void* raw) {
    add_block(master, raw);
    const std::uint64_t before = length_;
    length_ += static_cast<std::uint64_t>(BlockView{master, raw}.count());
    if (before == 0 && length_ != 0) find_first();
}

void Stream::append(StreamId id, FieldWords words, const BlockLimits& limits) {
    KEEL_DCHECK(id > last_id);
    if (blocks_.empty()) {
        add_block(id, make_block(words));
    } else {
        auto& [master, raw] = *std::prev(blocks_.end());
        const BlockView block{master, raw};
        if (is_full(block, bytes_of(words), limits))
            add_block(id, make_block(words));
        else
            raw = append_to_block(block, master, id, words, block_bytes_);
    }
    if (length_++ == 0) first_id_ = id;
    ++entries_added;
    last_id = id;
}

// ---- Removing ----

Stream::Blocks::iterator Stream::drop_block(Blocks::iterator at) {
    if (at == blocks_.begin()) first_offset_ = 0;
    block_bytes_ -= Listpack::allocated_bytes(at->second);
    Listpack::free(at->second);
    return blocks_.erase(at);
}

void Stream::find_first() {
    Walk walk{*this, kMinId, kMaxId};
    const bool found = walk.next();
    first_id_ = found ? walk.id() : kMinId;
    if (found && walk.at_ == blocks_.begin()) first_offset_ = walk.block().offset_of(walk.entry());
}

bool Stream::erase(StreamId id) {
    Walk walk{*this, id, id};
    if (!walk.next()) return false;
    const auto at = blocks_.find(walk.at_->first);
    if (walk.block().count() == 1) {
        drop_block(at);
    } else {
        mark_deleted(walk.entry_);
        at->second = count_deleted(walk.block(), 1, block_bytes_);
    }
    --length_;
    max_deleted = std::max(max_deleted, id);
    if (id == first_id_ || length_ == 0) find_first();
    return true;
}

std::uint64_t Stream::trim(const Trim& trim) {
    const std::uint64_t before = length_;
    for (auto at = blocks_.begin(); at != blocks_.end();) {
        if (trim.by == Trim::By::length && length_ <= trim.length) break;
        const BlockView block{at->first, at->second};
        const auto entries = static_cast<std::uint64_t>(block.count());
        if (trim.most != 0 && before - length_ + entries > static_cast<std::uint64_t>(trim.most)) break;
        const bool whole = trim.by == Trim::By::length ? length_ - entries >= trim.length : block.last().id < trim.id;
        if (whole) {
            length_ -= entries;
            at = drop_block(at);
            continue;
        }
        if (!trim.approximate && trim_first_block(block, trim)) return before - length_;
        break;
    }
    if (length_ != before) find_first();
    return before - length_;
}

// Marks entries of the first block as deleted. Returns true if it stopped at a live entry, which is then the first one.
bool Stream::trim_first_block(const BlockView& block, const Trim& trim) {
    std::int64_t removed = 0;
    BlockEntry entry = block.at_offset(first_offset_);
    for (; entry.at != nullptr; entry = block.next(entry)) {
        if (trim.by == Trim::By::length ? length_ <= trim.length : entry.id >= trim.id) break;
        if (entry.deleted) continue;
        mark_deleted(entry);
        --length_;
        ++removed;
    }
    const bool is_live = entry.at != nullptr && !entry.deleted;
    if (is_live) {
        first_id_ = entry.id;
        first_offset_ = block.offset_of(entry);
    }
    if (removed != 0) blocks_.begin()->second = count_deleted(block, removed, block_bytes_);
    return is_live;
}

std::uint64_t Stream::trim_if(const Trim& trim, StreamId until, TrimFilter may_remove, bool accepts_all) {
    const std::uint64_t before = length_;
    for (auto at = blocks_.begin(); at != blocks_.end() && at->first <= until;) {
        if (trim.by == Trim::By::length && length_ <= trim.length) break;
        const BlockView block{at->first, at->second};
        const auto entries = static_cast<std::uint64_t>(block.count());
        if (trim.most != 0 && before - length_ + entries > static_cast<std::uint64_t>(trim.most)) break;
        const bool whole = trim.by == Trim::By::length ? length_ - entries >= trim.length : block.last().id < trim.id;
        const auto next = std::next(at);
        if (whole && accepts_all && (until >= last_id || (next != blocks_.end() && next->first <= until))) {
            length_ -= entries;
            at = drop_block(at);
            continue;
        }
        const std::uint64_t removed = trim_within(at, at == blocks_.begin() ? first_offset_ : 0, trim,
                                                  [&](StreamId id) { return id <= until && may_remove(id); });
        if (!whole) break;
        at = removed == entries ? drop_block(at) : std::next(at);
    }
    if (length_ != before) find_first();
    return before - length_;
}

// Marks entries from `offset` on as deleted. The block stays, even if it has no live entry left.
std::uint64_t Stream::trim_within(Blocks::iterator at, std::size_t offset, const Trim& trim, TrimFilter may_remove) {
    const BlockView block{at->first, at->second};
    std::int64_t removed = 0;
    for (BlockEntry entry = block.at_offset(offset); entry.at != nullptr; entry = block.next(entry)) {
        if (trim.by == Trim::By::length ? length_ <= trim.length : entry.id >= trim.id) break;
        if (entry.deleted || !may_remove(entry.id)) continue;
        mark_deleted(entry);
        --length_;
        ++removed;
    }
    if (removed != 0) at->second = count_deleted(block, removed, block_bytes_);
    return static_cast<std::uint64_t>(removed);
}

// ---- Looking ----

bool Stream::contains(StreamId id) const { return Walk{*this, id, id}.next(); }

std::optional<StreamId> Stream::last_live() const {
    Walk walk{*this, kMinId, kMaxId, Walk::Way::down};
    if (!walk.next()) return std::nullopt;
    return walk.id();
}

std::uint64_t Stream::estimate_entries(StreamId from, StreamId to, std::uint64_t enough) const {
    const std::uint64_t per_block = std::max<std::uint64_t>(length_ / std::max<std::size_t>(blocks_.size(), 1), 1);
    std::uint64_t entries = 0;
    for (auto at = blocks_.lower_bound(from); at != blocks_.end() && at->first <= to && entries < enough; ++at)
        entries += per_block;
    return entries;
}

StreamId Stream::trim_edge() const {
    if (blocks_.empty()) return kMaxId;
    return blocks_.begin()->first;
}

std::size_t Stream::memory() const {
    std::size_t bytes = allocation_size(sizeof(Stream)) + block_tree_bytes(blocks_.size()) + block_bytes_;
    if (producers != nullptr) bytes += producers->memory();
    if (groups_ != nullptr) bytes += allocation_size(sizeof(CountedGroups)) + groups_->bytes;
    return bytes;
}

// ---- Groups ----

const Groups& Stream::groups() const {
    static const CountedGroups kNone{};
    return (groups_ != nullptr ? *groups_ : kNone).by_name;
}

const Group* Stream::group(Bytes name) const {
    if (groups_ == nullptr) return nullptr;
    const auto found = groups_->by_name.find(name);
    return found == groups_->by_name.end() ? nullptr : found->second.get();
}

Group* Stream::add_group(Bytes name, StreamId last, std::int64_t entries_read) {
    if (group(name) != nullptr) return nullptr;
    if (groups_ == nullptr) groups_ = std::make_unique<CountedGroups>();
    auto fresh = std::make_unique<Group>(last, entries_read, MemoryCounter{&groups_->bytes});
    const auto added = groups_->by_name.emplace(std::string{name}, std::move(fresh)).first;
    groups_->bytes += allocation_size(added->first);
    return added->second.get();
}

bool Stream::remove_group(Bytes name) {
    if (groups_ == nullptr) return false;
    const auto found = groups_->by_name.find(name);
    if (found == groups_->by_name.end()) return false;
    groups_->bytes -= allocation_size(found->first);
    groups_->by_name.erase(found);
    return true;
}

std::size_t Stream::pending_count() const {
    std::size_t count = 0;
    for (const auto& [name, group] : groups()) count += group->pending().size();
    return count;
}

bool Stream::has_gaps_from(StreamId from) const {
    return length_ != 0 && !max_deleted.is_zero() && from <= max_deleted;
}

std::int64_t Stream::distance_to(StreamId id) const {
    const auto added = static_cast<std::int64_t>(entries_added);
    const auto held = static_cast<std::int64_t>(length_);
    if (entries_added == 0) return 0;
    if (length_ == 0 && id <= last_id) return added;
    if (!id.is_zero() && id < max_deleted) return kReadUnknown;
    if (id == last_id) return added;
    if (id > last_id) return kReadUnknown;
    if (!max_deleted.is_zero() && max_deleted >= first_id_) return kReadUnknown;
    if (id < first_id_) return added - held;
    return id == first_id_ ? added - held + 1 : kReadUnknown;
}

std::optional<std::int64_t> Stream::lag(const Group& group) const {
    const auto added = static_cast<std::int64_t>(entries_added);
    if (entries_added == 0 || length_ == 0) return 0;
    if (group.last_id < first_id_ && max_deleted < first_id_) return static_cast<std::int64_t>(length_);
    if (group.read != kReadUnknown && !has_gaps_from(group.last_id)) return added - group.read;
    const std::int64_t read = distance_to(group.last_id);
    if (read == kReadUnknown) return std::nullopt;
    return added - read;
}

// ---- Walking ----

Stream::Walk::Walk(const Stream& stream, StreamId from, StreamId to, Way way)
    : stream_(stream), from_(from), to_(to), way_(way) {
    seek();
}

void Stream::Walk::seek() {
    const Blocks& blocks = stream_.blocks_;
    // The block that may hold the bound from which the walk starts: the last that begins at or before it.
    at_ = blocks.upper_bound(way_ == Way::up ? from_ : to_);
    if (at_ != blocks.begin()) {
        --at_;
    } else if (way_ == Way::down) {
        at_ = blocks.end();  // all ids are above the range
    }
}

bool Stream::Walk::enter_block() {
    if (at_ == stream_.blocks_.end()) return false;
    view_.emplace(at_->first, at_->second);
    const std::size_t offset = at_ == stream_.blocks_.begin() ? stream_.first_offset_ : 0;
    entry_ = way_ == Way::up ? view_->at_offset(offset) : view_->last();
    return true;
}

bool Stream::Walk::advance() {
    if (!started_) {
        started_ = true;
        if (!enter_block()) return false;
    } else {
        entry_ = way_ == Way::up ? view_->next(entry_) : view_->prev(entry_);
    }
    while (entry_.at == nullptr) {
        if (way_ == Way::up) {
            ++at_;
        } else if (at_ == stream_.blocks_.begin()) {
            return false;
        } else {
            --at_;
        }
        if (!enter_block()) return false;
    }
    return true;
}

bool Stream::Walk::next() {
    while (advance()) {
        if (entry_.deleted) continue;  // before the bound is checked: invariant 4
        if (way_ == Way::up ? entry_.id > to_ : entry_.id < from_) return false;
        if (entry_.id >= from_ && entry_.id <= to_) return true;
    }
    return false;
}

bool Stream::Walk::find(StreamId id) {
    from_ = to_ = id;
    if (entry_.at != nullptr && entry_.id <= id) {
        if (entry_.id == id) return true;
        const auto next_block = std::next(at_);
        if (next_block == stream_.blocks_.end() || id < next_block->first) return next();
    }
    seek();
    started_ = false;
    return next();
}

// A copy is the only way to move all nodes of a B-tree.
void Stream::begin_compaction() {
    constexpr std::size_t kMaxCopiedBytes = std::size_t{64} * 1024;
    if (block_tree_bytes(blocks_.size()) <= kMaxCopiedBytes) blocks_ = Blocks{blocks_};
    if (groups_ != nullptr && groups_->bytes <= kMaxCopiedBytes) {
        std::unique_ptr<CountedGroups> copy;
        copy_groups(copy, {}).finish();
        exchange_groups(copy);
    } else if (groups_ != nullptr) {
        groups_->compaction = compact_groups(groups_->by_name);
    }
    if (producers != nullptr && producers->memory() <= kMaxCopiedBytes)
        producers = std::make_unique<Producers>(*producers);
}

std::uint64_t Stream::compact(std::uint64_t cursor) {
    constexpr std::uint64_t kGroups = UINT64_MAX;
    if (cursor == 0) begin_compaction();
    if (const std::uint64_t next = cursor == kGroups ? 0 : compact_blocks(cursor)) return next;
    return groups_ != nullptr && groups_->compaction.step() ? kGroups : 0;
}

std::uint64_t Stream::compact_blocks(std::uint64_t cursor) {
    constexpr int kBlocksPerPart = 16;
    if (blocks_.empty()) return 0;
    // The bits that the times leave free hold the sequence number. Blocks that still cannot be told apart are skipped.
    const int shift = std::countl_zero(blocks_.rbegin()->first.ms | 1);
    const std::uint64_t max_seq = (std::uint64_t{1} << shift) - 1;
    auto at = blocks_.lower_bound(StreamId{cursor >> shift, cursor & max_seq});
    for (int i = 0; i < kBlocksPerPart && at != blocks_.end(); ++i, ++at)
        small_heap().compact(at->second, Listpack::allocated_bytes(at->second));
    if (at == blocks_.end()) return 0;
    const std::uint64_t next = at->first.ms << shift | std::min(at->first.seq, max_seq);
    return next > cursor ? next : cursor + 1;
}

}  // namespace keel::stream
