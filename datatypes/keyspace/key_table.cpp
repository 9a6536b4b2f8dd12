// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/key_table.h"

#include <bit>
#include <cmath>

namespace keel {

static_assert(EntryTable::kAlikeFrom == kSlotFrom && EntryTable::kAlikeBits == kSlotBits);

// ---- OwnTables ----

std::uint32_t OwnTables::add(std::uint16_t slot) {
    std::uint32_t number = last_ + 1;
    if (free_.empty()) {
        last_ = number;
        if (number / kChunkTables == chunks_.size()) chunks_.push_back(std::make_unique<Chunk>());
    } else {
        number = free_.back();
        free_.pop_back();
    }
    numbers_[slot] = static_cast<std::uint16_t>(number);
    return number;
}

void OwnTables::remove(std::uint16_t slot) { free_.push_back(std::exchange(numbers_[slot], std::uint16_t{0})); }

template <typename F>
void OwnTables::change(std::uint32_t number, F&& change_table) {
    EntryTable& table = at(number);
    const std::size_t keys = table.size();
    const std::size_t bytes = table.memory_bytes();
    change_table(table);
    keys_ += table.size() - keys;
    chunks_[number / kChunkTables]->keys += table.size() - keys;
    table_bytes_ += table.memory_bytes() - bytes;
}

void OwnTables::insert(std::uint32_t number, Entry* entry, std::uint64_t hash) {
    change(number, [&](EntryTable& table) { table.insert(entry, hash); });
}

void OwnTables::erase_item(std::uint32_t number, const Entry* entry, std::uint64_t hash) {
    change(number, [&](EntryTable& table) { table.erase_item(entry, hash); });
}

const EntryTable& OwnTables::table_at(std::uint64_t place) const noexcept {
    const auto* chunk = chunks_.data();
    for (; place >= (*chunk)->keys; ++chunk) place -= (*chunk)->keys;
    const EntryTable* table = (*chunk)->tables.data();
    for (; place >= table->size(); ++table) place -= table->size();
    return *table;
}

// ---- Changes in cluster mode ----

void KeyTable::insert_in_slot(Entry* entry, std::uint64_t hash) {
    if (filled_ == nullptr) {
        filled_ = std::make_unique<SlotBits>();
        shared_.keep_alike_together();
    }
    const std::uint16_t slot = slot_of_hash(hash);
    (*filled_)[slot / 64] |= std::uint64_t{1} << slot % 64;
    if (const std::uint32_t number = own_ == nullptr ? 0 : own_->number_of(slot); number != 0)
        return own_->insert(number, entry, hash);
    shared_.insert(entry, hash);
    const unsigned crowd = shared_.crowd(hash);
    if (crowd < kCrowded || (crowd % kLookEvery != 0 && crowd < kMostCrowded)) [[likely]]
        return;
    if (crowd >= kMostCrowded || slot_size(slot) >= kMany) move_out(slot);
}

void KeyTable::erase_in_slot(const Entry* entry, std::uint64_t hash) {
    const std::uint16_t slot = slot_of_hash(hash);
    const std::uint32_t number = own_->number_of(slot);
    if (number == 0) {
        shared_.erase_item(entry, hash);
        return;
    }
    own_->erase_item(number, entry, hash);
    if (own_->at(number).size() < kFew) move_back(slot);
}

// The slot gets a table of its own.
void KeyTable::move_out(std::uint16_t slot) {
    if (own_ == nullptr) own_ = std::make_unique<OwnTables>();
    std::vector<Entry*> entries;
    shared_.each_alike(hash_of_slot(slot), [&entries](Entry* entry) { entries.push_back(entry); });
    const std::uint32_t number = own_->add(slot);
    own_->at(number).pause_resize(resize_paused());
    for (Entry* entry : entries) {
        const std::uint64_t hash = EntryTraits::hash(entry);
        shared_.erase_item(entry, hash);
        own_->insert(number, entry, hash);
    }
}

void KeyTable::move_back(std::uint16_t slot) {
    const std::uint32_t number = own_->number_of(slot);
    std::vector<Entry*> entries;
    own_->at(number).each([&entries](Entry* entry) { entries.push_back(entry); });
    for (Entry* entry : entries) {
        const std::uint64_t hash = EntryTraits::hash(entry);
        own_->erase_item(number, entry, hash);
        shared_.insert(entry, hash);
    }
    own_->remove(slot);
    if (own_->keys() == 0) own_.reset();
}

// ---- All tables ----

std::size_t KeyTable::memory_bytes() const noexcept {
    return shared_.memory_bytes() + (own_ == nullptr ? 0 : own_->memory_bytes()) +
           (filled_ == nullptr ? 0 : sizeof(SlotBits));
}

void KeyTable::pause_resize(bool on) noexcept {
    for (std::uint32_t i = 0; i < tables(); ++i) table_at(i).pause_resize(on);
}

Entry* KeyTable::random(Random& random) const {
    if (own_ == nullptr) return shared_.random(random);
    const std::uint64_t place = random.below(size());
    return (place < own_->keys() ? own_->table_at(place) : shared_).random(random);
}

std::uint64_t KeyTable::segment_from(std::uint64_t position) const noexcept {
    for (std::uint64_t i = position >> 32; i < tables(); position = ++i << 32) {
        const EntryTable& table = table_at(static_cast<std::uint32_t>(i));
        if (!table.empty() && (position & 0xffffffff) < table.segments()) return position;
    }
    return kNoSegment;
}

KeyTable::Figures KeyTable::figures() const {
    double places = 0;
    std::uint64_t segments = 0;
    for (std::uint32_t i = 0; i < tables(); ++i) {
        const EntryTable& table = table_at(i);
        if (i > 0 && table.empty()) continue;
        segments += table.segments();
        if (!table.empty()) places += static_cast<double>(table.size()) / table.fill();
    }
    return {.places = static_cast<std::size_t>(std::llround(places)), .segments = segments};
}

// ---- Slots ----

bool KeyTable::has_keys_in(unsigned first, unsigned last) const {
    for (unsigned slot = first; filled_ != nullptr && slot <= last;) {
        std::uint64_t& word = (*filled_)[slot / 64];
        if (word >> slot % 64 == 0) {
            slot += 64 - slot % 64;
            continue;
        }
        if (slot_size(static_cast<std::uint16_t>(slot)) != 0) return true;
        word &= ~(std::uint64_t{1} << slot++ % 64);
    }
    return false;
}

std::size_t KeyTable::slot_size(std::uint16_t slot) const {
    if (const std::uint32_t number = own_ == nullptr ? 0 : own_->number_of(slot); number != 0)
        return own_->at(number).size();
    if (filled_ == nullptr || ((*filled_)[slot / 64] >> slot % 64 & 1) == 0) return 0;
    std::size_t count = 0;
    shared_.each_alike(hash_of_slot(slot), [&count](const Entry*) { ++count; });
    return count;
}

std::uint64_t KeyTable::next_filled(std::uint64_t slot) const noexcept {
    if (slot >= kSlotCount) return 0;
    std::size_t word = slot / 64;
    std::uint64_t bits = (*filled_)[word] & ~std::uint64_t{0} << slot % 64;
    while (bits == 0) {
        if (++word == filled_->size()) return 0;
        bits = (*filled_)[word];
    }
    return word * 64 + static_cast<std::uint64_t>(std::countr_zero(bits));
}

}  // namespace keel
