// SPDX-License-Identifier: BSD-3-Clause
//
// One numbered database: its keys, and the index of their deadlines.
//
// Always true:
//   1. A key that is due is never returned, whether or not it has been removed yet (but in replay: DueKeys::show).
//   2. `deadlines_` holds exactly the entries that have a deadline; `member_deadlines_` those with a member that has
//      one.
//   3. An Entry pointer is good until its own key is changed or removed; a look-up may remove the key it looks up,
//      if that is due, and no other.
//   4. Every removal of a due or evicted key is announced to the KeyspaceListener, before the key is gone; except
//      under DueKeys::hide (keyspace.h), where a write over a due key replaces it and announces nothing.
//   5. Every insertion, change and removal first passes the before-write hook (write_hooks.h). Only write() and modify()
//      return an entry that may be changed.
//   6. `expected` is invalidated whenever an entry leaves the database or moves.
//
// Not here: when due keys are removed, and the inline look-ups (keyspace.h, which users include); what is announced
// to whom (server/request/after_command).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "datatypes/keyspace/entry.h"
#include "datatypes/keyspace/expected_entry.h"
#include "datatypes/keyspace/key_table.h"
#include "datatypes/keyspace/read_views.h"

namespace keel {

class Keyspace;
class Database;
template <typename Traits>
class KeyDeadlines;

// A key as it is looked up: the bytes and their hash, computed once.
struct Key {
    Bytes text;
    std::uint64_t hash;
    Key(Bytes bytes) : text(bytes), hash(hash_key(bytes)) {}  // NOLINT: any bytes may name a key
    Key(Bytes bytes, std::uint64_t known_hash) : text(bytes), hash(known_hash) {}
};

// Which entries a walk shows.
enum class KeyScope : std::uint8_t {
    visible,  // to clients: neither expired nor in a hidden slot
    stored,   // all
};

// Entries by the earliest deadline of their members (hash fields).
struct MemberDeadlineTraits {
    using Item = Entry;
    static UnixMs deadline(const Entry* entry) {
        if (!members_may_expire(entry->type())) [[likely]]
            return kNoDeadline;
        return type_ops(entry->type()).next_deadline(entry->value());
    }
};

class Database {
  public:
    Database(Keyspace& home, int index);
    ~Database();
    Database(const Database&) = delete;
    Database& operator=(const Database&) = delete;

    [[nodiscard]] int index() const { return index_; }
    // Keys held, those due but not yet removed included (as DBSIZE counts them).
    [[nodiscard]] std::size_t size() const { return table_.size(); }
    [[nodiscard]] bool is_hidden(Bytes key) const;
    [[nodiscard]] bool is_in(KeyScope scope, const Entry& entry) const;
    [[nodiscard]] std::size_t deadline_count() const;
    // Keys of which some member has a deadline.
    [[nodiscard]] std::size_t member_deadline_count() const;
    // One of them; null if there is none.
    [[nodiscard]] const Entry* one_with_member_deadline() const;

    // ---- Look-ups. Null: no such key (or it is due). O(1). ----
    // What happens to a due entry that look, read or write meet: see DueKeys in keyspace.h.

    // Neither counted nor touched; changes nothing.
    [[nodiscard]] const Entry* peek(const Key& key) const;
    // For reading about the key (TTL, TYPE): counts a hit or a miss.
    const Entry* look(const Key& key);
    // For reading the value: counts a hit or a miss, refreshes the age.
    const Entry* read(const Key& key);
    // For changing: refreshes the age.
    Entry* write(const Key& key);
    // For changing an entry that another lookup has returned. Null stays null.
    Entry* modify(const Key& key, const Entry* entry) {
        if (hooks_.any() && entry != nullptr) [[unlikely]]
            hooks_.before_modify(*this, *entry, key.hash);
        return const_cast<Entry*>(entry);
    }

    // Lookups compare their key with this entry's before they search the table.
    ExpectedEntry expected;
    // Unlike the index, it does not change with SWAPDB.
    const std::uint32_t id;

    // Null while the server has no namespaces.
    [[nodiscard]] DatabaseNamespaces* namespaces() const { return hooks_.namespaces(); }

    // Null if the database has had no key of an indexed type since the last flush.
    [[nodiscard]] const std::shared_ptr<KeyIndex>& key_index() const { return key_index_; }

    // ---- Readers of an earlier moment (read_views.h) ----

    [[nodiscard]] std::shared_ptr<ReadViews> read_views();
    // False if a write to the key would now cause a long pause, or exceed the memory limit of a snapshot.
    [[nodiscard]] bool prepare_write(const Key& key) {
        return hooks_.views() == nullptr || hooks_.views()->prepare_write(key.text, key.hash);
    }
    // The same for removing expired fields, which can be left for later.
    [[nodiscard]] bool prepare_expiry(const Key& key, const Entry& entry) {
        return hooks_.views() == nullptr || hooks_.views()->prepare_expiry(entry, key.hash);
    }

    // ---- Changes. An `existing` entry is the one `write` gave for the same key, or null. O(1). ----

    // Makes the key hold `value`, whose payload is taken over; what was there is freed. Returns the entry.
    Entry* put(const Key& key, Entry* existing, const ValueRef& value, UnixMs deadline);
    // Stores the same content in another form. This is no write: a snapshot may read either form, and observers get
    // on_move(). The key must not point into the entry.
    Entry* change_form(const Key& key, Entry& entry, const ValueRef& value);
    // Takes over an entry made elsewhere (Entry::make, with its age), whose key is not here: for loading many.
    void adopt(Entry* entry, std::uint64_t hash);
    // The two below come in two forms: who knows the entry's key with its hash saves the hashing.

    // kNoDeadline removes it. Returns the entry, which may be a new one.
    Entry* set_deadline(const Key& key, Entry* entry, UnixMs deadline);
    Entry* set_deadline(Entry* entry, UnixMs deadline) { return set_deadline(Key{entry->key()}, entry, deadline); }
    // Frees the entry with its value; `lazily` leaves a large value to the background thread whatever its type.
    void erase(const Key& key, const Entry* entry, bool lazily = false) {
        retire(take(key, const_cast<Entry*>(entry)), lazily);
    }
    void erase(const Entry* entry, bool lazily = false) { erase(Key{entry->key()}, entry, lazily); }
    // Removes the entry from here and gives back its value, which is now the caller's. Text that lies in the entry
    // is lost: move_to keeps it. The entry must come from write().
    ValueRef take(const Key& key, Entry* entry);
    // Moves the entry at `from` to the key `to` of `target` (which may be this database), where no entry is, with
    // its value, deadline and age. Returns the entry there.
    Entry* move_to(const Key& from, Entry* entry, Database& target, const Key& to);
    // A command changed the value in place, whose earliest member deadline was `before`: the index follows.
    void members_changed(Entry* entry, UnixMs before);
    // These members of the entry went, being due. To be told before an emptied entry is erased.
    void announce_members(const Entry& entry, std::span<const Bytes> names);
    // Frees everything; `lazily` in the background.
    void clear(bool lazily);

    // ---- Time ----

    [[nodiscard]] bool due(const Entry& entry) const;
    // What a command does with a due entry that it met: removes and announces it, if that is ours to do (DueKeys).
    void expire(const Entry* entry);
    // Of an entry or of a member.
    [[nodiscard]] std::optional<UnixMs> earliest_deadline();
    // The entry with the earliest deadline, null if there is none.
    [[nodiscard]] const Entry* next_due();
    // Milliseconds that entries with a deadline have left on average; 0 if there is none. O(1), exact.
    [[nodiscard]] std::int64_t mean_ttl_ms() const;
    // Removes up to `most` entries that are due, announcing each. Returns how many.
    std::size_t remove_due(UnixMs now, std::size_t most);
    // The same for members, and for the entries they leave empty. Stops at an entry that prepare_expiry() refuses.
    std::size_t remove_due_members(UnixMs now, std::size_t most);
    // Removes up to `most` due members of one entry; returns how many. If that empties it, the entry is gone (`gone`).
    std::size_t remove_due_members(Entry* entry, UnixMs now, std::size_t most, bool& gone);

    // ---- Compaction (compactor.h) ----

    // Moves the entries of one segment of the table (KeyTable::segment_from) into fuller memory, and the small values.
    // unfinished(entry, cursor) names the values that are left: see TypeOps::compact.
    void compact(std::uint64_t segment, absl::FunctionRef<void(const Entry&, std::uint64_t cursor)> unfinished);
    // The next part of one value. Returns the next cursor; 0 at the end, and for a pinned value.
    std::uint64_t compact_value(const Entry& entry, std::uint64_t cursor);

    // ---- Walks ----

    // See Table::scan.
    template <typename F>
    std::uint64_t scan(KeyScope scope, std::uint64_t cursor, F&& visit) const;
    // `visit` must not change the database.
    template <typename F>
    void each(KeyScope scope, F&& visit) const;
    // Evenly chosen, unless nearly all entries are outside the scope. Null if there is none.
    [[nodiscard]] const Entry* random(KeyScope scope, Random& random) const;

    // ---- Slots, in cluster mode ----

    // Of the stored entries.
    [[nodiscard]] std::size_t slot_size(std::uint16_t slot) const { return table_.slot_size(slot); }
    // Shows some entries of the slot to visit(const Entry&), and returns the cursor to go on with: from 0 to 0. To empty a
    // slot, erase what a call has shown before the next call.
    template <typename F>
    std::uint64_t scan_slot(KeyScope scope, std::uint16_t slot, std::uint64_t cursor, F&& visit) const;

    [[nodiscard]] const KeyTable& table() const { return table_; }
    [[nodiscard]] const KeyDeadlines<EntryTraits>& deadlines() const { return *deadlines_; }
    [[nodiscard]] std::size_t overhead_bytes() const;
    // What the deadline index takes for one entry, on average.
    [[nodiscard]] std::size_t deadline_bytes_each() const;
    void pause_resize(bool on) { table_.pause_resize(on); }

  private:
    friend class Compactor;
    friend class Keyspace;
    friend class Namespaces;
    __extension__ using Sum = __int128;
    void enlist(Entry* entry);        // into the deadline index
    void strike(const Entry* entry);  // out of it
    // Of the members.
    void enlist_members(Entry* entry);
    void strike_members(const Entry* entry);
    void detach(const Key& key, Entry* entry);
    void remove_due_entry(const Key& key, const Entry* entry, UnixMs now);
    void insert(Entry* entry, std::uint64_t hash);
    void retire(const ValueRef& value, bool lazily);
    Entry* compacted(Entry* entry);

    Keyspace& home_;
    int index_;
    WriteHooks hooks_;
    KeyTable table_;
    std::unique_ptr<KeyDeadlines<EntryTraits>> deadlines_;  // apart, so that clear() can hand it over whole
    std::unique_ptr<KeyDeadlines<MemberDeadlineTraits>> member_deadlines_;
    std::shared_ptr<KeyIndex> key_index_;
    Sum deadline_sum_ = 0;  // of all entries in deadlines_
};

}  // namespace keel
