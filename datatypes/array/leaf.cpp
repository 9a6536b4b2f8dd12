// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/leaf.h"

#include <bit>
#include <cstring>

#include "protocol/base/memory_use.h"
#include "protocol/base/size_class.h"

namespace keel::array {

namespace {

std::size_t index_width_for(Range range, std::size_t count) {
    if (range.size() == count) return 0;
    return std::bit_ceil((static_cast<std::size_t>(std::bit_width(range.end - range.start)) + 7) / 8);
}

}  // namespace

// The elements at the positions [from, to) of `source`.
struct Leaf::Part {
    const PackedView& source;
    std::size_t from;
    std::size_t to;

    [[nodiscard]] std::size_t count() const { return to - from; }
    [[nodiscard]] Bytes values() const {
        return {source.values + source.value_offset(from), source.values + source.value_offset(to)};
    }
    // For values that begin at `value_offset`.
    void copy_slots(Slot* out, std::size_t value_offset) const {
        const auto shift = static_cast<Slot>((value_offset - source.value_offset(from)) << kKindBits);
        std::transform(source.slots + from, source.slots + to, out,
                       [shift](Slot slot) { return static_cast<Slot>(slot + shift); });
    }
    void copy_indexes(char* out, std::size_t width) const {
        switch (width) {
            case 0: return;
            case 1: return copy_indexes_as<std::uint8_t>(out);
            case 2: return copy_indexes_as<std::uint16_t>(out);
            case 4: return copy_indexes_as<std::uint32_t>(out);
            default: return copy_indexes_as<Index>(out);
        }
    }
    template <typename Low>
    void copy_indexes_as(char* __restrict out) const {
        if (source.index_width == sizeof(Low)) {
            std::memcpy(out, source.indexes + from * sizeof(Low), count() * sizeof(Low));
        } else if (source.index_width == 0) {
            auto low = static_cast<Low>(source.index_at(from));  // a narrow counter vectorizes well
            for (std::size_t i = 0, total = count(); i < total; ++i) store_le(out + i * sizeof(Low), low++);
        } else {
            for (std::size_t i = 0; i < count(); ++i)
                store_le(out + i * sizeof(Low), static_cast<Low>(source.index_at(from + i)));
        }
    }
};

Leaf::~Leaf() {
    if (header_ == nullptr) return;
    if (header_->block_memory != 0) release_blocks(view(), 0, header_->count);
    std::free(header_);
}

PackedView Leaf::view() const {
    if (header_ == nullptr) return {};
    const char* const end = reinterpret_cast<const char*>(header_) + header_->size;
    return {.first = header_->first,
            .count = header_->count,
            .index_width = header_->index_width,
            .indexes = end - std::size_t{header_->count} * header_->index_width,
            .slots = slots(),
            .values = values()};
}

std::size_t Leaf::memory() const {
    return header_ == nullptr ? 0 : allocation_size(header_->size) + header_->block_memory;
}

void Leaf::put(const PackedView& elements) {
    const PackedView old = view();
    const std::size_t from = old.lower_bound(elements.first);
    const std::size_t to = old.has_at(from, elements.first) ? from + 1 : from;
    KEEL_CHECK(elements.count == 1 || from == old.count);
    const std::size_t blocks = block_memory() - old.block_memory(from, to) + elements.block_memory(0, elements.count);
    release_blocks(old, from, to);

    const Part added{elements, 0, elements.count};
    if (to == from || old.value_at(from).size() != added.values().size())
        return assemble({{old, 0, from}, added, {old, to, old.count}}, blocks);
    added.copy_slots(slots() + from, old.value_offset(from));
    copy_short(values() + old.value_offset(from), added.values());
    header_->block_memory = blocks;
}

Leaf Leaf::extract(std::size_t from, std::size_t to) {
    const PackedView old = view();
    KEEL_CHECK(from <= to && to <= old.count);
    Leaf extracted;
    if (from == to) return extracted;
    extracted.assemble({{old, from, to}}, block_memory() == 0 ? 0 : old.block_memory(from, to));
    assemble({{old, 0, from}, {old, to, old.count}}, block_memory() - extracted.block_memory());
    return extracted;
}

Leaf Leaf::erase(Range range) {
    const PackedView old = view();
    const std::size_t from = old.lower_bound(range.low());
    const std::size_t to = old.lower_bound(range.high() + 1);
    if (block_memory() != 0 && old.block_memory(from, to) != 0) return extract(from, to);
    if (from != to) assemble({{old, 0, from}, {old, to, old.count}}, block_memory());
    return {};
}

void Leaf::append(Leaf next) {
    const PackedView left = view();
    const PackedView right = next.view();
    assemble({{left, 0, left.count}, {right, 0, right.count}}, block_memory() + next.block_memory());
    next.assemble({}, 0);
}

void Leaf::assemble(std::initializer_list<Part> parts, std::size_t block_memory) {
    Range range;
    std::size_t count = 0;
    std::size_t value_bytes = 0;
    for (const Part& part : parts) {
        if (part.count() == 0) continue;
        KEEL_DCHECK(count == 0 || part.source.index_at(part.from) > range.end);
        if (count == 0) range.start = part.source.index_at(part.from);
        range.end = part.source.index_at(part.to - 1);
        count += part.count();
        value_bytes += part.values().size();
    }
    if (count == 0) return std::free(std::exchange(header_, nullptr));
    KEEL_CHECK(value_bytes << kKindBits <= std::numeric_limits<Slot>::max());

    const std::size_t width = index_width_for(range, count);
    const std::size_t size = sizeof(Header) + count * (sizeof(Slot) + width) + value_bytes;
    void* const allocation = std::malloc(size);
    if (allocation == nullptr) throw std::bad_alloc{};
    Header* const old = header_;
    header_ = new (allocation) Header{range.start, block_memory, static_cast<std::uint32_t>(size),
                                      static_cast<std::uint16_t>(count), static_cast<std::uint8_t>(width)};
    std::size_t position = 0;
    std::size_t value_offset = 0;
    for (const Part& part : parts) {
        if (part.count() == 0) continue;
        part.copy_slots(slots() + position, value_offset);
        part.copy_indexes(values() + value_bytes + position * width, width);
        value_offset += part.values().copy(values() + value_offset, Bytes::npos);
        position += part.count();
    }
    std::free(old);
}

void Leaf::defragment() {
    if (header_ == nullptr) return;
    const std::size_t size = header_->size;
    if (void* const copy = copy_if_sparse(header_, size))
        free_moved(std::exchange(header_, static_cast<Header*>(copy)), size);
    if (header_->block_memory == 0) return;
    const PackedView elements = view();
    for (std::size_t position = 0; position < elements.count; ++position) {
        if (elements.kind_at(position) != Kind::block) continue;
        Block* block = elements.element_at(position).block;
        compact(block);
        store<void*>(values() + elements.value_offset(position), block);
    }
}

}  // namespace keel::array
