// SPDX-License-Identifier: BSD-3-Clause
//
// Visits every key that a database had at one moment exactly once, in the state it had then, while the database changes.
//
// The hashes are partitioned into groups of about one key, 128 to a bucket (TableCore::bucket_of). step() visits the next
// bucket. Before any key of a group is added, changed or removed, the hook visits that group and sets its bit.
//
//     buckets   | visited by step() | 0010...0 | 0000...0 | 1000...1 |
//                                   ^ next        one bit per group that the hook has visited
//
// In cluster mode each slot has such a partition of its own, and a small slot is visited as a whole.
//
// Invariant: a group that has not been visited holds exactly the keys that it held at the moment. So entries need no version,
// and new keys no mark.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "datatypes/keyspace/read_views.h"

namespace keel {

class PointInTimeScan {
  public:
    class Visitor {
      public:
        // Includes expired keys. The entries are valid during the call; a ValuePin keeps a value for longer. May be called
        // in the middle of any write, and must not change the database.
        virtual void visit(std::span<const Entry* const> entries) = 0;
        // Whether visits fill the buffer of ReadViewState::is_buffer_full.
        [[nodiscard]] virtual bool uses_buffer() const { return false; }

      protected:
        ~Visitor() = default;
    };

    // The moment is now, which must not be in the middle of a write. `slots`: null for all keys; only in cluster mode.
    PointInTimeScan(Database& db, Visitor& visitor, const SlotFilter* slots = nullptr);
    ~PointInTimeScan();
    PointInTimeScan(const PointInTimeScan&) = delete;
    PointInTimeScan& operator=(const PointInTimeScan&) = delete;

    // Visits about 100 keys. Returns false if all have been visited.
    bool step();
    // Visits the key with this hash now, unless it has been visited.
    void visit_early(std::uint64_t hash);
    // False if a key with this hash has been visited, was added since the moment, or is outside the slots.
    [[nodiscard]] bool will_visit(std::uint64_t hash) const;

    [[nodiscard]] const std::shared_ptr<ReadViews>& views() const { return views_; }
    // The keys of the database; after a flush, those that it had before.
    [[nodiscard]] static const KeyTable& table_of(const ReadViews& views) { return *views.table_; }
    // Of the bits: at most two per key.
    [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }

  private:
    friend class ReadViews;

    static constexpr unsigned kMarksPerGroup = 2;
    using Groups = std::bitset<table::kMarks / kMarksPerGroup>;
    // The progress in one table.
    struct Buckets {
        unsigned level;
        std::uint32_t next = 0;
        std::vector<std::vector<Groups>> pages{};  // allocated by the first write, freed behind `next`

        [[nodiscard]] const Groups* groups_of(std::uint32_t bucket) const;
        [[nodiscard]] bool has_visited(const EntryTable& table, std::uint64_t hash) const;
    };

    [[nodiscard]] bool needs_buffer_for(std::uint64_t hash) const;
    // Null if the slot is so small that it could lose its table, or its partition.
    [[nodiscard]] const EntryTable* large_table(std::uint16_t slot) const;
    Buckets& buckets_of(std::uint16_t slot, const EntryTable& table);
    void visit_rest(std::uint16_t slot);
    void end_slot(std::uint16_t slot);
    void collect(const Entry* entry);
    void show_collected();

    std::shared_ptr<ReadViews> views_;
    Visitor& visitor_;
    SlotFilter pending_;  // without cluster mode, all keys are in slot 0
    std::size_t next_slot_ = 0;
    std::unordered_map<std::uint16_t, Buckets> buckets_;
    std::vector<const Entry*> collected_;
    std::size_t memory_bytes_ = 0;
};

}  // namespace keel
