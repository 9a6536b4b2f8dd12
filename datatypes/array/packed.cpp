// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/packed.h"

#include <bit>

#include "protocol/base/size_class.h"

namespace keel::array {

namespace {

std::size_t pack_integer(std::int64_t integer, char* to) {
    const std::uint64_t zigzag = static_cast<std::uint64_t>(integer) << 1 ^ static_cast<std::uint64_t>(integer >> 63);
    store_le(to, zigzag);
    return (static_cast<std::size_t>(std::bit_width(zigzag)) + 7) / 8;
}

}  // namespace

std::size_t PackedView::lower_bound(Index index) const {
    if (index <= first) return 0;
    if (index_width == 0) return std::min<Index>(index - first, count);
    return 1 + last_position_where(count, [&](std::size_t position) { return index_at(position) < index; });
}

std::size_t PackedView::block_memory(std::size_t from, std::size_t to) const {
    std::size_t memory = 0;
    for (std::size_t position = from; position < to; ++position) {
        // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): an element of this kind has a block
        if (kind_at(position) == Kind::block) memory += allocation_size(element_at(position).block->memory_bytes());
    }
    return memory;
}

void release_blocks(const PackedView& elements, std::size_t from, std::size_t to) {
    for (std::size_t position = from; position < to; ++position) {
        if (elements.kind_at(position) == Kind::block) Block::release(elements.element_at(position).block);
    }
}

Packer::~Packer() {
    if (empty()) return;
    const PackedView elements = release();
    release_blocks(elements, 0, elements.count);
}

void Packer::add(Index index, const Element& element) {
    KEEL_CHECK(!is_full() && index <= kMaxIndex);
    const Kind kind = add_value(element);
    store_le(&indexes_[count_ * sizeof(Index)], index);
    slots_[count_++] = static_cast<Slot>(value_bytes_ << kKindBits | static_cast<unsigned>(kind));
}

Kind Packer::add_value(const Element& element) {
    char* const to = &values_[value_bytes_];
    if (element.integer) {
        value_bytes_ += pack_integer(*element.integer, to);
        return Kind::integer;
    }
    if (element.text.size() <= kMaxPackedText) {
        copy_short(to, element.text);
        value_bytes_ += element.text.size();
        return Kind::text;
    }
    store<void*>(to,
                 element.block != nullptr ? element.block->share() : Block::copy_of(element.text, element.text.size()));
    value_bytes_ += sizeof(void*);
    return Kind::block;
}

PackedView Packer::release() {
    KEEL_CHECK(!empty());
    value_bytes_ = 0;
    return {.first = load_le<Index>(indexes_.data()),
            .count = std::exchange(count_, 0),
            .index_width = sizeof(Index),
            .indexes = indexes_.data(),
            .slots = slots_.data(),
            .values = values_.data()};
}

}  // namespace keel::array
