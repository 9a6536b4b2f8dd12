// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hash/field.h"

#include "datatypes/encodings/small_heap.h"
#include "protocol/base/size_class.h"

namespace keel::hash {

namespace {

std::size_t allocation_of(const Block* block) { return allocation_size(block->memory_bytes()); }

}  // namespace

// ---- Field ----

std::uint8_t Field::code_of(std::size_t name_bytes, std::size_t value_bytes) noexcept {
    if (name_bytes + value_bytes > kTogetherMax) return kBlock;
    return value_bytes < kValue16 ? static_cast<std::uint8_t>(value_bytes) : kValue16;
}

Field* Field::frame(Bytes name, std::uint8_t value_code, std::size_t value_bytes, UnixMs deadline,
                    std::size_t& total_bytes) {
    const bool long_name = name.size() >= kName32;
    const bool timed = deadline != kNoDeadline;
    const std::size_t head = 2U + (long_name ? 4U : 0U) + (value_code == kValue16 ? 2U : 0U) + (timed ? 8U : 0U);
    const std::size_t in_place = value_code == kBlock ? sizeof(Block*) : value_bytes;
    const std::size_t bytes = head + name.size() + in_place;
    total_bytes += SmallHeap::usable(bytes);
    auto* field = static_cast<Field*>(small_heap().allocate(bytes));
    char* at = field->raw();
    store(at++, static_cast<std::uint8_t>((long_name ? kName32 : name.size()) | (timed ? kHasDeadline : 0U)));
    store(at++, value_code);
    if (long_name) {
        store(at, static_cast<std::uint32_t>(name.size()));
        at += 4;
    }
    if (value_code == kValue16) {
        store(at, static_cast<std::uint16_t>(value_bytes));
        at += 2;
    }
    if (timed) {
        store(at, deadline);
        at += 8;
    }
    copy_short(at, name);
    return field;
}

Field* Field::make(Bytes name, Bytes value, UnixMs deadline, std::size_t& total_bytes) {
    const std::uint8_t code = code_of(name.size(), value.size());
    Field* field = frame(name, code, value.size(), deadline, total_bytes);
    if (code == kBlock) {
        Block* const block = Block::copy_of(value, value.size());
        total_bytes += allocation_of(block);
        store<Block*>(field->value_at(), block);
    } else {
        copy_short(field->value_at(), value);
    }
    return field;
}

void Field::release(Field* field, std::size_t& total_bytes) noexcept {
    const std::size_t size = field->size();
    total_bytes -= field->memory_bytes();
    if (field->byte(1) == kBlock) Block::release(keel::load<Block*>(field->value_at()));
    small_heap().free(field, size);
}

Bytes Field::value() const noexcept {
    const std::uint8_t code = byte(1);
    if (code == kBlock) return keel::load<Block*>(value_at())->bytes();
    const std::size_t length = code < kValue16 ? std::size_t{code} : keel::load<std::uint16_t>(raw() + length_at());
    return {value_at(), length};
}

std::size_t Field::inline_bytes() const noexcept { return byte(1) == kBlock ? sizeof(Block*) : value().size(); }

std::size_t Field::size() const noexcept { return static_cast<std::size_t>(value_at() - raw()) + inline_bytes(); }

std::size_t Field::memory_bytes() const noexcept {
    const std::size_t block = byte(1) == kBlock ? allocation_of(keel::load<Block*>(value_at())) : 0;
    return SmallHeap::usable(size()) + block;
}

bool Field::overwrite(Bytes value, std::size_t& total_bytes) {
    const std::uint8_t before = byte(1);
    const std::uint8_t after = code_of(name().size(), value.size());
    if ((before == kBlock) != (after == kBlock) || (before == kValue16) != (after == kValue16)) return false;
    char* at = value_at();
    if (after == kBlock) {
        auto* block = keel::load<Block*>(at);
        if (value.size() <= block->capacity && value.size() >= block->capacity / 2) {
            if (!value.empty()) std::memmove(block->data(), value.data(), value.size());
            block->size = value.size();
            return true;
        }
        Block* const fresh = Block::copy_of(value, value.size());
        total_bytes += allocation_of(fresh) - allocation_of(block);
        store<Block*>(at, fresh);
        Block::release(block);
        return true;
    }
    const auto head = static_cast<std::size_t>(at - raw());
    const std::size_t old = size();
    const std::size_t fresh = head + value.size();
    // Only within the size class: the heap is told the size at the end, and takes it for that of the allocation.
    const bool small = old <= SmallHeap::kLargestSmall;
    if (small != (fresh <= SmallHeap::kLargestSmall) || SmallHeap::usable(fresh) != SmallHeap::usable(old))
        return false;
    if (!value.empty()) std::memmove(at, value.data(), value.size());
    if (after == kValue16)
        store(raw() + length_at(), static_cast<std::uint16_t>(value.size()));
    else
        store(raw() + 1, after);
    return true;
}

Field* Field::with_deadline(Field* field, UnixMs deadline, std::size_t& total_bytes) {
    if (field->has_deadline() && deadline != kNoDeadline) {
        store(const_cast<char*>(field->deadline_at()), deadline);
        return field;
    }
    const std::size_t bytes = field->inline_bytes();
    Field* fresh = frame(field->name(), field->byte(1), bytes, deadline, total_bytes);
    std::memcpy(fresh->value_at(), field->value_at(), bytes);  // a Block goes over as it is
    const std::size_t size = field->size();
    total_bytes -= SmallHeap::usable(size);
    small_heap().free(field, size);
    return fresh;
}

Field* Field::compacted(Field* field) {
    if (field->byte(1) == kBlock) {
        auto* block = keel::load<Block*>(field->value_at());
        compact(block);
        store(field->value_at(), block);
    }
    void* const fresh = small_heap().copy_if_sparse(field, field->size());
    return fresh == nullptr ? field : static_cast<Field*>(fresh);
}

void Field::release_moved(Field* field) noexcept { small_heap().free_moved(field, field->size()); }

// ---- FieldTable ----

FieldTable::~FieldTable() {
    fields_.drain([this](Field* field) { Field::release(field, field_bytes_); });
}

// The expiry index counts with its typical size. Its real size depends on the addresses of the fields, so
// defragmentation would change the result.
std::size_t FieldTable::memory_bytes() const {
    constexpr std::size_t kEmptyIndexBytes = allocation_size(sizeof(DeadlineIndex<FieldTraits>)) + 48;
    constexpr std::size_t kIndexBytesPerField = 9;
    const std::size_t index = deadlines_ == nullptr ? 0 : kEmptyIndexBytes + deadlines_->size() * kIndexBytesPerField;
    return allocation_size(sizeof(FieldTable)) + fields_.memory_bytes() + field_bytes_ + index;
}

void FieldTable::enlist(Field* field) {
    if (deadlines_ == nullptr) deadlines_ = std::make_unique<DeadlineIndex<FieldTraits>>();
    deadlines_->insert(field);
}

void FieldTable::strike(const Field* field) {
    deadlines_->erase(field);
    if (deadlines_->empty()) deadlines_.reset();
}

void FieldTable::insert(Bytes name, std::uint64_t hash, Bytes value, UnixMs deadline) {
    Field* field = Field::make(name, value, deadline, field_bytes_);
    fields_.insert(field, hash);
    if (deadline != kNoDeadline) enlist(field);
}

void FieldTable::set_value(Field* field, std::uint64_t hash, Bytes value, bool keep_deadline) {
    const UnixMs before = field->deadline();
    const UnixMs after = keep_deadline ? before : kNoDeadline;
    if (before == after && field->overwrite(value, field_bytes_)) return;
    Field* fresh = Field::make(field->name(), value, after, field_bytes_);
    fields_.replace(field, fresh, hash);
    if (after != kNoDeadline)
        deadlines_->replace(field, fresh);
    else if (before != kNoDeadline)
        strike(field);
    Field::release(field, field_bytes_);
}

void FieldTable::set_deadline(Field* field, std::uint64_t hash, UnixMs deadline) {
    if (field->deadline() == deadline) return;
    if (field->has_deadline()) strike(field);
    Field* fresh = Field::with_deadline(field, deadline, field_bytes_);
    if (fresh != field) fields_.replace(field, fresh, hash);
    if (deadline != kNoDeadline) enlist(fresh);
}

void FieldTable::erase(Field* field, std::uint64_t hash) {
    fields_.erase_item(field, hash);
    if (field->has_deadline()) strike(field);
    Field::release(field, field_bytes_);
}

std::uint64_t FieldTable::compact(std::uint64_t cursor) {
    constexpr std::uint64_t kExpiryIndex = std::uint64_t{1} << 63;  // with half of the index's cursor
    constexpr std::size_t kMaxRebuiltFields = 128;
    if (cursor >= kExpiryIndex) {
        const std::uint64_t next = deadlines_ == nullptr ? 0 : deadlines_->compact(cursor << 1);
        return next == 0 ? 0 : kExpiryIndex | next >> 1;
    }
    if (cursor >= fields_.segments()) return 0;
    fields_.compact(cursor, [this](Field* field) {
        Field* const fresh = Field::compacted(field);
        if (fresh == field) return field;
        if (field->has_deadline()) deadlines_->replace(field, fresh);
        Field::release_moved(field);
        return fresh;
    });
    if (cursor + 1 < fields_.segments()) return cursor + 1;
    if (deadlines_ == nullptr) return 0;
    if (deadlines_->size() > kMaxRebuiltFields) return kExpiryIndex;
    // Much of a small index is its object and its map, which cannot be moved.
    const auto old = std::move(deadlines_);
    old->each([this](Field* field) { enlist(field); });
    return 0;
}

}  // namespace keel::hash
