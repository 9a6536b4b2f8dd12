// SPDX-License-Identifier: BSD-3-Clause
//
// An index of the keys whose changes the database lacks. Their values are in the keyspace, from which it can be rebuilt.
//
//     add() ─> queued ─ start() ─> running ─ commit() ─> saved ─> remove()
//                ^──── requeue() ─────┤
//                ^─ add(), retry() ─ rejected               queued or running ─ abandon() ─> abandoned ─> remove()
//
// Invariants:
//   1. A key has one write; or more if it changed while one was running or saved. find() returns the last.
//   2. all() is ordered by offset. No unsaved change of a key begins before the offset of its first write.
#pragma once

#include <cstdint>
#include <forward_list>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "datatypes/encodings/table.h"
#include "datatypes/keyspace/key_load.h"
#include "server/stores/row_changes.h"

namespace keel::stores {

// What one write of a hash store knows of its key. See pending_hashes.h.
struct PendingHash {
    RowChanges changes{};
    PendingHash* earlier = nullptr;      // of the write that is running or saved
    UnixMs stale_at = INT64_MAX;         // of the loaded fields; 0 after an invalidation of the key
    std::uint64_t epoch = 0;             // an old one makes them stale
    std::uint64_t found_generation = 0;  // of an adopted marker
    bool is_deleted = false;
    bool is_stray = false;  // written while the server had no such store
};

class PendingWrites {
  public:
    struct Write;
    using Position = std::list<Write>::iterator;
    enum class State : std::uint8_t { queued, running, saved, rejected, abandoned };
    struct Key {
        std::string name;
        Position write;
        std::unique_ptr<PendingHash> hash{};  // null in a store of strings
        std::uint64_t first_in_journal = UINT64_MAX;
    };
    // One key; or under write-through, the keys of one request.
    struct Write {
        std::uint64_t offset;
        std::int64_t since_us;
        std::int64_t due_us;
        std::forward_list<Key> keys{};
        std::shared_ptr<KeyLoad> commit{};     // what the reply waits for
        std::list<Position>::iterator link{};  // in the list of its state
        State state = State::queued;
        std::uint8_t rejection_count = 0;  // by the database
        std::uint8_t lone_failures = 0;
        bool has_successor = false;
        bool is_isolated : 1 = false;     // it has failed alone, and gets a batch of its own
        bool is_invalidated : 1 = false;  // while running: the row may have changed again after the commit
        bool may_be_saved : 1 = false;    // by a batch with an unknown outcome
        bool is_forced : 1 = false;       // STORE RETRY
        bool keeps_place : 1 = false;     // requeued at the front, as part of a batch that is being halved
        bool is_repeat : 1 = false;       // unchanged, and in a retry other than its first
    };
    static_assert(sizeof(Write) <= 64 && sizeof(Key) <= 56, "the list nodes would need the next size class");

    [[nodiscard]] std::optional<Position> find(Bytes key) const;
    [[nodiscard]] Key* find_key(Bytes name) const { return by_key_.find(name, hash_bytes(name)); }
    // Notes a change. Offsets never decrease, except for 0, which means "unknown".
    Position add(Bytes key, std::uint64_t offset, std::int64_t now_us, std::int64_t due_us);
    // Adds a key, unless it is there already, to a queued write.
    void join(Position write, Bytes key);

    void start(Position write);
    void commit(Position write);
    void requeue(Position write, bool is_first);
    // If the key has changed meanwhile, it is listed, but tried again.
    void reject(Position write, Bytes message);
    // The same with its last message.
    void reject_again(Position write);
    void retry(Position write);
    void abandon(Position write) { move(write, State::abandoned); }
    // Moves a queued write to the front, but behind a batch that is being halved, which might otherwise never end.
    void expedite(Position write);
    void remove(Position write);

    [[nodiscard]] const std::list<Position>& in(State state) const { return lists_[static_cast<std::size_t>(state)]; }
    [[nodiscard]] const std::list<Write>& all() const { return writes_; }
    [[nodiscard]] Position oldest() { return writes_.begin(); }
    // The first write that the running batch leaves unsaved; null if there is none.
    [[nodiscard]] const Write* oldest_waiting() const;
    // Visits some keys, each in its last write, and returns the next cursor: from 0 to 0.
    [[nodiscard]] std::uint64_t scan(std::uint64_t cursor, const auto& visit) const {
        return by_key_.scan(cursor, visit);
    }
    [[nodiscard]] std::size_t key_count() const { return by_key_.size(); }
    // O(N)
    [[nodiscard]] std::size_t key_count_before(std::uint64_t offset) const;
    // The last message of each key that was rejected, and has not been saved since.
    using Rejections = std::map<std::string, std::string, std::less<>>;
    [[nodiscard]] const Rejections& rejections() const { return rejections_; }

  private:
    struct KeyTraits {
        using Item = Key;
        static Bytes key(const Key* key) { return key->name; }
    };
    void add_key(Position write, Bytes name);
    std::list<Position>& list_of(State state) { return lists_[static_cast<std::size_t>(state)]; }
    void move(Position write, State state, bool is_first = false);
    void absorb_successor(Position write);

    std::list<Write> writes_;
    std::list<Position> lists_[static_cast<std::size_t>(State::abandoned) + 1];
    Table<KeyTraits> by_key_;  // grows without a pause
    Rejections rejections_;
};

}  // namespace keel::stores
