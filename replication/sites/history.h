// SPDX-License-Identifier: BSD-3-Clause
//
// Merges changes in any order of arrival, with the result of running them in the order of their stamps. For that it keeps
// stamps of the keys that have changed since the stable time. It holds no values, and never reads the journal.
//
//     the changes of a key    ---- no effect left ----| floor |---- all of one type ----| last
//
// A clear raises the floor. So do a put of a string and a change of another type, which erase all before them.
//
// Invariants:
//   1. The history does not depend on the data. Local writes, replicas and loading therefore pass no Data.
//   2. No change arrives with a place before the end of the stable time.
//   3. Changes with equal places arrive in the order in which they apply.
//   4. While the floor is after the stable time, the history has every cell of the key.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "datatypes/encodings/table.h"
#include "replication/sites/data.h"

namespace keel::sites {

class CellHistory;

// Overlaps the cache misses of several lookups in a table.
void prefetch_keys(const auto& table, std::span<const Bytes> keys, auto hash_of) {
    absl::InlinedVector<std::uint64_t, 64> hashes;
    for (const Bytes key : keys) table.prefetch_directory(hashes.emplace_back(hash_of(key)));
    for (const std::uint64_t hash : hashes) table.prefetch_line(hash);
    for (const std::uint64_t hash : hashes) table.prefetch_item(hash);
}

class History {
  public:
    struct Outcome {
        Stamp winner{};    // set if the change had no effect, because of this later one
        Stamp replaced{};  // the newest change that it overwrote
    };

    // A write after the expiry time of its key, at a site that did not have that TTL yet.
    struct MissedTtl {
        Stamp write;
        Stamp ttl;
    };

    // Merges changes without Data, several at a time, which overlaps their cache misses. Their bytes must outlive it.
    class Batch {
      public:
        explicit Batch(History& history) : history_(history) {}
        ~Batch() { flush(); }
        Batch(const Batch&) = delete;
        Batch& operator=(const Batch&) = delete;

        void add(const Stamp& stamp, const Change& change);

      private:
        static constexpr std::size_t kChanges = 32;

        void flush();

        History& history_;
        std::array<std::pair<Stamp, Change>, kChanges> changes_;
        std::array<Bytes, kChanges> keys_;
        std::size_t count_ = 0;
    };

    History();
    ~History();
    History(const History&) = delete;
    History& operator=(const History&) = delete;

    // O(log cells), amortized. But the first late clear of a collection visits all its cells.
    Outcome merge(const Stamp& stamp, const Change& change, Data* data);
    // If merge() would clear only a part of a collection: how many of its cells have a history.
    [[nodiscard]] std::optional<std::size_t> cells_of_late_clear(const Stamp& stamp, const Change& change) const;
    // Before merges of these keys.
    void prefetch(std::span<const Bytes> keys) const;
    // Not set if the key has no history.
    [[nodiscard]] Stamp last_place(Bytes key) const;
    // When a write last created the key or replaced its string; 0 if the history has no such write.
    [[nodiscard]] Time created(Bytes key) const;
    // For the conflict log: the key's last write, if it is one.
    [[nodiscard]] std::optional<MissedTtl> missed_ttl(Bytes key) const;
    // Whether all sites have every change of the key that this site has.
    [[nodiscard]] bool is_stable(Bytes key) const;

    void set_stable(Time time) { stable_ = time; }
    [[nodiscard]] bool can_prune() const;
    // Frees about `budget` keys or cells.
    void prune(std::size_t budget);
    [[nodiscard]] std::size_t key_count() const { return keys_.size(); }
    // An estimate, without what is only waiting to be freed.
    [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }
    // An estimate of that rest.
    [[nodiscard]] std::size_t retired_bytes() const { return retired_bytes_; }

  private:
    struct Key;
    struct KeyTraits {
        using Item = Key;
        static Bytes key(const Key* item);
        static void prefetch(const Key* item);
    };
    struct Queued {
        Time time;  // when this is stable, the key is pruned
        Key* key;
    };

    Key& open(Bytes name);
    Outcome merge_change(Key& key, const Stamp& stamp, const Change& change, Data* data);
    Outcome merge_cell(Key& key, const Stamp& stamp, const Change& change, Data* data);
    static Outcome merge_string(Key& key, const Stamp& stamp, const Change& change, Data* data);
    static Outcome merge_member(Key& key, const Stamp& stamp, const Change& change, Data* data);
    Outcome clear_through(Key& key, const Stamp& place, bool has_expired, Data* data);
    static void clear_members(Key& key, bool has_all_cells, Data* data);
    void drop_cells(Key& key);

    Table<KeyTraits> keys_;
    std::deque<Queued> queue_;                           // owns the keys
    std::vector<std::unique_ptr<CellHistory>> retired_;  // too large to free at once
    Time stable_ = 0;
    Time newest_ = 0;
    std::size_t memory_bytes_ = 0;  // the sum over `keys_`
    std::size_t retired_bytes_ = 0;
};

}  // namespace keel::sites
