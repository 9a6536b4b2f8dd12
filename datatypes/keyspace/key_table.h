// SPDX-License-Identifier: BSD-3-Clause
//
// KeyTable: where the keys of a database lie. One Table; in cluster mode, slots with many keys have a table each beside it.
//
//     slot           0    1    2    3   ...
//     number_of    | 0  | 2  | 0  | 1  |    of the slot's own table; 0: it has none
//                    |    |    |    `-> own table 1
//                    |    `-----------> own table 2
//                    `---------`------> shared_. In cluster mode the slot names the segment: all keys of a slot are in one
//                                       segment of some 64 keys, and their tags tell which (Table::each_alike)
//
// A slot gets a table when it has some 48 keys, and loses it below 16. So counting and walking a slot cost a look at its
// table, or at one segment, and a slot with a single key costs nothing more than the key.
//
// Scan order in cluster mode: by slot. The cursor has the slot in its low 14 bits, and above them the cursor of the slot's
// own table. A slot without one is shown whole. So a slot may get or lose its table while a client scans it.
//
// Always true:
//   1. All keys of a slot are in one table. Without cluster mode, all keys are in shared_.
//   2. Own tables hold no memory while no slot has one.
//   3. No segment of shared_ has more than some kMostCrowded keys, whatever slots a client chooses.
//   4. A key that is present from the first scan call to the last is visited at least once.
//   5. A slot with a key has its bit in filled_. The bit of an empty slot goes when a scan comes by.
//
// Not here: what a slot is (slot.h), and who owns the entries (database.h).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "datatypes/encodings/table.h"
#include "datatypes/keyspace/entry.h"
#include "datatypes/keyspace/slot.h"

namespace keel {

struct EntryTraits {
    using Item = Entry;
    static Bytes key(const Entry* entry) noexcept { return entry->key(); }
    static std::uint64_t hash(const Entry* entry) noexcept { return hash_key(entry->key()); }
    static UnixMs deadline(const Entry* entry) noexcept { return entry->deadline(); }
    // Key and a short value span two lines more often than not.
    static void prefetch(const Entry* entry) noexcept {
        keel::prefetch(entry);
        keel::prefetch(reinterpret_cast<const char*>(entry) + 64);
    }
};

using EntryTable = Table<EntryTraits>;

// The tables of slots with many keys. Numbers begin at 1.
class OwnTables {
  public:
    [[nodiscard]] std::uint32_t number_of(std::uint16_t slot) const noexcept { return numbers_[slot]; }
    [[nodiscard]] EntryTable& at(std::uint32_t number) const noexcept {
        return chunks_[number / kChunkTables]->tables[number % kChunkTables];
    }
    // The highest number in use, or higher.
    [[nodiscard]] std::uint32_t last() const noexcept { return last_; }

    std::uint32_t add(std::uint16_t slot);
    void remove(std::uint16_t slot);  // its table is empty

    void insert(std::uint32_t number, Entry* entry, std::uint64_t hash);
    void erase_item(std::uint32_t number, const Entry* entry, std::uint64_t hash);

    // In all of them.
    [[nodiscard]] std::size_t keys() const noexcept { return keys_; }
    [[nodiscard]] std::size_t memory_bytes() const noexcept {
        return sizeof(*this) + chunks_.size() * sizeof(Chunk) + table_bytes_;
    }
    // The table of the key at this place among all, which lies below keys().
    [[nodiscard]] const EntryTable& table_at(std::uint64_t place) const noexcept;

  private:
    static constexpr std::uint32_t kChunkTables = 128;
    struct Chunk {
        std::array<EntryTable, kChunkTables> tables;
        std::size_t keys = 0;
    };
    template <typename F>
    void change(std::uint32_t number, F&& change_table);

    std::array<std::uint16_t, kSlotCount> numbers_{};
    std::vector<std::unique_ptr<Chunk>> chunks_;
    std::vector<std::uint16_t> free_;
    std::uint32_t last_ = 0;
    std::size_t keys_ = 0;
    std::size_t table_bytes_ = 0;
};

// It has the calls of Table, with the same promises.
class KeyTable {
  public:
    [[nodiscard]] std::size_t size() const noexcept { return shared_.size() + (own_ == nullptr ? 0 : own_->keys()); }
    [[nodiscard]] bool empty() const noexcept { return size() == 0; }
    [[nodiscard]] std::size_t memory_bytes() const noexcept;

    [[nodiscard]] Entry* find(Bytes key, std::uint64_t hash) const { return table_of(hash).find(key, hash); }
    void insert(Entry* entry, std::uint64_t hash) {
        if (keys_have_slots()) return insert_in_slot(entry, hash);
        shared_.insert(entry, hash);
    }
    void erase_item(const Entry* entry, std::uint64_t hash) {
        if (own_ != nullptr) return erase_in_slot(entry, hash);
        shared_.erase_item(entry, hash);
    }
    void replace(const Entry* old, Entry* fresh, std::uint64_t hash) { table_of(hash).replace(old, fresh, hash); }

    [[nodiscard]] EntryTable::Probe probe(std::uint64_t hash) const noexcept { return {table_of(hash), hash}; }
    void prefetch_directory(std::uint64_t hash) const noexcept { table_of(hash).prefetch_directory(hash); }
    void prefetch_line(std::uint64_t hash) const noexcept { table_of(hash).prefetch_line(hash); }
    void prefetch_item(std::uint64_t hash) const noexcept { table_of(hash).prefetch_item(hash); }

    void pause_resize(bool on) noexcept;
    [[nodiscard]] bool resize_paused() const noexcept { return shared_.resize_paused(); }

    [[nodiscard]] Entry* random(Random& random) const;

    template <typename F>
    void each(F&& visit) const {
        for (std::uint32_t i = 0; i < tables(); ++i) table_at(i).each(visit);
    }
    template <typename F>
    void drain(F&& visit) {
        const KeyTable taken{std::move(*this)};
        taken.each(visit);
    }

    // As Table::scan, with cursors below 2^60.
    template <typename F>
    [[nodiscard]] std::uint64_t scan(std::uint64_t cursor, F&& visit) const {
        if (filled_ == nullptr) return shared_.scan(cursor, visit);
        const std::uint64_t next = scan_slot(cursor, visit);
        return next != 0 ? next : next_filled(cursor % kSlotCount + 1);
    }

    // ---- Slots, in cluster mode ----

    // O(1)
    [[nodiscard]] std::size_t slot_size(std::uint16_t slot) const;
    // In the slots from `first` to `last`.
    [[nodiscard]] bool has_keys_in(unsigned first, unsigned last) const;
    // As scan(), with the same cursors, for the keys of one slot. Begins at the slot's number, and has ended when 0 is
    // returned.
    template <typename F>
    [[nodiscard]] std::uint64_t scan_slot(std::uint64_t cursor, F&& visit) const;

    // The table that holds exactly the keys of this slot; null if it shares one. Without cluster mode all keys count as
    // slot 0. A slot keeps its table while it has more than kKeepsTable keys.
    [[nodiscard]] const EntryTable* sole_table(std::uint16_t slot) const noexcept {
        if (!keys_have_slots()) return &shared_;
        const std::uint32_t number = own_ == nullptr ? 0 : own_->number_of(slot);
        return number == 0 ? nullptr : &own_->at(number);
    }
    static constexpr std::size_t kKeepsTable = 16;

    // ---- Walks by segment ----

    // A position names a segment: | number of the table, 32 bits | segment, 32 bits |. They begin at 0. Returns the first
    // one from `position` on, or kNoSegment.
    static constexpr std::uint64_t kNoSegment = ~std::uint64_t{0};
    [[nodiscard]] std::uint64_t segment_from(std::uint64_t position) const noexcept;
    // See Table::each_of and Table::compact.
    template <typename F>
    void each_of(std::uint64_t position, F&& visit) const {
        table_at(static_cast<std::uint32_t>(position >> 32)).each_of(position & 0xffffffff, visit);
    }
    template <typename F>
    void compact(std::uint64_t position, F&& move) {
        table_at(static_cast<std::uint32_t>(position >> 32)).compact(position & 0xffffffff, move);
    }

    // Of all tables: places for keys, taken or not, and segments.
    struct Figures {
        std::size_t places;
        std::uint64_t segments;
    };
    [[nodiscard]] Figures figures() const;

  private:
    static constexpr unsigned kCrowded = 64;    // keys of a segment, which is looked at from then on
    static constexpr unsigned kLookEvery = 32;  // ... each time that it has so many more
    static constexpr unsigned kMostCrowded = 1024;
    static constexpr std::size_t kMany = 48;  // keys of a slot
    static constexpr std::size_t kFew = kKeepsTable;

    [[nodiscard]] const EntryTable& table_of(std::uint64_t hash) const noexcept {
        if (own_ == nullptr) [[likely]]
            return shared_;
        return table_at(own_->number_of(slot_of_hash(hash)));
    }
    [[nodiscard]] EntryTable& table_of(std::uint64_t hash) noexcept {
        return const_cast<EntryTable&>(std::as_const(*this).table_of(hash));
    }
    // By number: 0 is shared_.
    [[nodiscard]] std::uint32_t tables() const noexcept { return own_ == nullptr ? 1 : own_->last() + 1; }
    [[nodiscard]] const EntryTable& table_at(std::uint32_t number) const noexcept {
        return number == 0 ? shared_ : own_->at(number);
    }
    [[nodiscard]] EntryTable& table_at(std::uint32_t number) noexcept {
        return number == 0 ? shared_ : own_->at(number);
    }

    [[nodiscard]] static constexpr std::uint64_t hash_of_slot(std::uint64_t slot) noexcept { return slot << kSlotFrom; }
    [[nodiscard]] std::uint64_t next_filled(std::uint64_t slot) const noexcept;  // 0: there is none
    void insert_in_slot(Entry* entry, std::uint64_t hash);
    void erase_in_slot(const Entry* entry, std::uint64_t hash);
    void move_out(std::uint16_t slot);
    void move_back(std::uint16_t slot);

    using SlotBits = std::array<std::uint64_t, kSlotCount / 64>;

    EntryTable shared_;
    std::unique_ptr<OwnTables> own_;    // null: no slot has many keys
    std::unique_ptr<SlotBits> filled_;  // null: there was no key yet, or no cluster mode
};

template <typename F>
std::uint64_t KeyTable::scan_slot(std::uint64_t cursor, F&& visit) const {
    const std::uint64_t slot = cursor % kSlotCount;
    if (const std::uint32_t number = own_ == nullptr ? 0 : own_->number_of(static_cast<std::uint16_t>(slot));
        number != 0) {
        const std::uint64_t next = own_->at(number).scan(cursor >> kSlotBits, visit);
        return next == 0 ? 0 : next << kSlotBits | slot;
    }
    const std::uint64_t bit = std::uint64_t{1} << slot % 64;
    if (filled_ == nullptr || ((*filled_)[slot / 64] & bit) == 0) return 0;
    bool any = false;
    shared_.each_alike(hash_of_slot(slot), [&](Entry* entry) {
        any = true;
        visit(entry);
    });
    if (!any) (*filled_)[slot / 64] &= ~bit;
    return 0;
}

}  // namespace keel
