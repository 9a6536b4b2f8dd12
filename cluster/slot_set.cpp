// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/slot_set.h"

#include <algorithm>
#include <cstring>
#include <functional>

namespace keel::cluster {

namespace {

static_assert(std::endian::native == std::endian::little);

constexpr std::uint64_t kAllBits = ~std::uint64_t{0};

unsigned lowest_bit(std::uint64_t word) { return static_cast<unsigned>(std::countr_zero(word)); }

std::uint64_t bit_range(unsigned first, unsigned last) { return kAllBits << first & kAllBits >> (63 - last); }

}  // namespace

SlotSet::Bitmap SlotSet::load(unsigned block) const {
    if (has_bit(partial_, block)) return bitmaps_[index_of(block)];
    Bitmap bitmap;
    bitmap.fill(has_bit(full_, block) ? kAllBits : 0);
    return bitmap;
}

void SlotSet::store(unsigned block, Bitmap bitmap) {
    std::uint64_t any = 0;
    std::uint64_t all = kAllBits;
    for (const std::uint64_t word : bitmap) {
        any |= word;
        all &= word;
    }
    const std::uint64_t bit = std::uint64_t{1} << block;
    full_ = all == kAllBits ? full_ | bit : full_ & ~bit;
    if (any == 0 || all == kAllBits) {
        if (has_bit(partial_, block)) bitmaps_.erase(bitmaps_.begin() + index_of(block));
        partial_ &= ~bit;
    } else if (has_bit(partial_, block)) {
        bitmaps_[index_of(block)] = bitmap;
    } else {
        bitmaps_.reserve(2);  // both ends of a range
        bitmaps_.insert(bitmaps_.begin() + index_of(block), bitmap);
        partial_ |= bit;
    }
}

void SlotSet::flip(unsigned slot) {
    const unsigned block = slot / kBlockSlots;
    const unsigned at = slot / 64 % kBlockWords;
    const std::uint64_t bit = std::uint64_t{1} << (slot % 64);
    if (has_bit(partial_, block)) {
        const std::uint64_t word = bitmaps_[index_of(block)][at] ^= bit;
        if (word == 0 || word == kAllBits) store(block, load(block));  // invariant 2
        return;
    }
    Bitmap bitmap = load(block);
    bitmap[at] ^= bit;
    store(block, bitmap);
}

void SlotSet::set_range(unsigned first, unsigned last) {
    if (first > last) return;
    const unsigned first_block = first / kBlockSlots;
    const unsigned last_block = last / kBlockSlots;
    const std::uint64_t blocks = bit_range(first_block, last_block);
    const std::uint64_t ends = std::uint64_t{1} << first_block | std::uint64_t{1} << last_block;
    full_ |= blocks & ~ends & ~partial_;
    for (std::uint64_t left = blocks & ~full_; left != 0; left &= left - 1) {
        const unsigned block = lowest_bit(left);
        Bitmap bitmap = load(block);
        for (unsigned i = 0; i < kBlockWords; ++i) {
            const unsigned base = block * kBlockSlots + i * 64;
            if (first < base + 64 && last >= base)
                bitmap[i] |= bit_range(std::max(first, base) - base, std::min(last - base, 63U));
        }
        store(block, bitmap);
    }
}

unsigned SlotSet::find_next(unsigned slot, bool value) const {
    const std::uint64_t candidates = value ? used() : ~full_;
    while (slot < kSlotCount) {
        const unsigned block = lowest_bit(candidates & kAllBits << (slot / kBlockSlots));
        slot = std::max(slot, block * kBlockSlots);
        if (block == kBlocks || !has_bit(partial_, block)) break;
        const std::uint64_t word = bitmaps_[index_of(block)][slot / 64 % kBlockWords];
        const std::uint64_t matches = (value ? word : ~word) >> (slot % 64);
        if (matches != 0) return slot + lowest_bit(matches);
        slot += 64 - slot % 64;
    }
    return slot;
}

unsigned SlotSet::count() const {
    unsigned total = static_cast<unsigned>(std::popcount(full_)) * kBlockSlots;
    for (const Bitmap& bitmap : bitmaps_) {
        for (const std::uint64_t word : bitmap) total += static_cast<unsigned>(std::popcount(word));
    }
    return total;
}

template <typename F>
SlotSet SlotSet::combine(const SlotSet& others, std::uint64_t full, std::uint64_t possible, F operation) const {
    SlotSet result;
    result.full_ = full;
    for (std::uint64_t left = possible & ~full; left != 0; left &= left - 1) {
        const unsigned block = lowest_bit(left);
        Bitmap bitmap = load(block);
        std::ranges::transform(bitmap, others.load(block), bitmap.begin(), operation);
        result.store(block, bitmap);
    }
    return result;
}

SlotSet SlotSet::without(const SlotSet& others) const {
    if ((used() & others.used()) == 0) return *this;
    return combine(others, full_ & ~others.used(), used() & ~others.full_,
                   [](std::uint64_t own, std::uint64_t other) { return own & ~other; });
}

SlotSet SlotSet::with(const SlotSet& others) const {
    return combine(others, full_ | others.full_, used() | others.used(), std::bit_or{});
}

SlotSet SlotSet::within(const SlotSet& others) const {
    return combine(others, full_ & others.full_, used() & others.used(), std::bit_and{});
}

void SlotSet::read(const char* from) {
    for (unsigned block = 0; block < kBlocks; ++block) {
        Bitmap bitmap;
        std::memcpy(bitmap.data(), from + block * sizeof(Bitmap), sizeof(Bitmap));
        store(block, bitmap);
    }
}

void SlotSet::write(char* to) const {
    for (unsigned block = 0; block < kBlocks; ++block)
        std::memcpy(to + block * sizeof(Bitmap), load(block).data(), sizeof(Bitmap));
}

}  // namespace keel::cluster
