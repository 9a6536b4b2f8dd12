// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/history.h"

#include <utility>

#include "protocol/base/number.h"
#include "replication/sites/cell_history.h"

namespace keel::sites {

// Its name follows it in the same allocation.
struct History::Key {
    static Key* make(Bytes name) {
        Key* const key = new (::operator new(sizeof(Key) + name.size())) Key;
        key->name_size = static_cast<std::uint32_t>(name.size());
        name.copy(reinterpret_cast<char*>(key + 1), name.size());
        return key;
    }
    static void destroy(Key* key) {
        key->~Key();
        ::operator delete(key);
    }
    [[nodiscard]] Bytes name() const { return {reinterpret_cast<const char*>(this + 1), name_size}; }
    [[nodiscard]] std::size_t memory_bytes() const {
        constexpr std::size_t kIndexBytes = 20;  // in the table, and the allocator's rounding
        return sizeof(Key) + name_size + sizeof(Queued) + kIndexBytes + (members ? members->memory_bytes() : 0) +
               (increments ? sizeof(Increments) + increments->memory_bytes() : 0);
    }
    // If no change since the stable time has set the TTL, the writer had the same one as every site.
    [[nodiscard]] UnixMs expiry_after(const Change& change) const {
        return expiry_stamp.is_set() ? expiry_ms : change.expiry_ms;
    }
    void raise_floor(const Stamp& place, bool by_expiry = false) {
        floor = place;
        has_expired = by_expiry;
    }
    // For the conflict log. The place of an expiry can be the stamp of a change that has overwritten nothing.
    [[nodiscard]] Stamp floor_cause() const { return has_expired ? Stamp::end_of(floor.time) : floor; }

    Stamp floor;
    Stamp last;  // of a change of a cell
    Stamp expiry_stamp;
    UnixMs expiry_ms = kNoExpiry;
    Time touched = 0;                        // by any record
    Time created = 0;                        // see History::created()
    std::unique_ptr<Increments> increments;  // of a string
    std::unique_ptr<CellHistory> members;    // of another type
    std::uint32_t name_size = 0;
    CellType type = CellType::string;  // at `last`
    bool has_expired = false;          // at `floor`
    bool has_missed_ttl = false;       // the change at `last` is concurrent with the one at `expiry_stamp`
};

namespace {

constexpr std::size_t kAllCells = std::numeric_limits<std::size_t>::max();

void ignore_cell(Bytes /*name*/, const CellHistory::Cell& /*cell*/) {}

// A put or a removal, followed by the increments with later stamps.
void overwrite_cell(Data& data, const Change& change, const Increments* later, UnixMs expiry_ms) {
    const CellRef cell{change.key, change.type, change.cell};
    if (later != nullptr && !later->empty()) {
        const auto base = change.op == Op::remove ? std::optional<std::int64_t>{0} : parse_integer(change.value);
        if (base) return data.put(cell, integer_text(wrapping_sum(*base, later->sum())), std::nullopt);
    }
    if (change.op == Op::remove) return data.remove(cell);
    data.put(cell, change.value, expiry_ms);
}

void reset_to_increments(Data& data, const CellRef& cell, const Increments& increments) {
    if (increments.empty()) return data.remove(cell);
    data.put(cell, integer_text(increments.sum()), std::nullopt);
}

}  // namespace

Bytes History::KeyTraits::key(const Key* item) { return item->name(); }

// It spans two cache lines, or three with its name.
void History::KeyTraits::prefetch(const Key* item) {
    keel::prefetch(item);
    keel::prefetch(&item->touched);
    keel::prefetch(item + 1);
}

void History::Batch::add(const Stamp& stamp, const Change& change) {
    keys_[count_] = change.key;
    changes_[count_] = {stamp, change};
    if (++count_ == kChanges) flush();
}

void History::Batch::flush() {
    history_.prefetch(std::span{keys_}.first(count_));
    for (const auto& [stamp, change] : std::span{changes_}.first(std::exchange(count_, 0)))
        history_.merge(stamp, change, nullptr);
}

History::History() = default;

History::~History() {
    for (const Queued& queued : queue_) Key::destroy(queued.key);
}

History::Key& History::open(Bytes name) {
    const std::uint64_t hash = hash_bytes(name);
    if (Key* const found = keys_.find(name, hash)) return *found;
    Key* const key = Key::make(name);
    keys_.insert(key, hash);
    queue_.push_back({newest_, key});
    memory_bytes_ += key->memory_bytes();
    return *key;
}

void History::prefetch(std::span<const Bytes> keys) const { prefetch_keys(keys_, keys, hash_bytes); }

History::Outcome History::merge(const Stamp& stamp, const Change& change, Data* data) {
    newest_ = std::max(newest_, stamp.time);
    Key& key = open(change.key);
    key.touched = std::max(key.touched, stamp.time);
    memory_bytes_ -= key.memory_bytes();
    const Outcome outcome = merge_change(key, stamp, change, data);
    memory_bytes_ += key.memory_bytes();
    return outcome;
}

History::Outcome History::merge_change(Key& key, const Stamp& stamp, const Change& change, Data* data) {
    if (change.op == Op::clear) return clear_through(key, stamp, false, data);
    if (change.op == Op::expire) return clear_through(key, change.place, true, data);

    // The TTL is a register of its own, which also a change without effect on its cell can set.
    const bool sets_expiry = change.sets_expiry && stamp >= key.expiry_stamp;
    Outcome outcome = sets_expiry ? Outcome{.replaced = key.expiry_stamp} : Outcome{.winner = key.expiry_stamp};
    if (sets_expiry) {
        key.expiry_stamp = stamp;
        key.expiry_ms = change.expiry_ms;
        key.has_missed_ttl = stamp < key.last;
    }
    if (change.has_cell()) {
        if (change.sets_expiry) key.created = std::max(key.created, stamp.time);
        outcome = merge_cell(key, stamp, change, data);
        if (stamp == key.last)
            key.has_missed_ttl = change.op != Op::remove && change.expiry_ms != key.expiry_after(change);
    }
    if (sets_expiry && data != nullptr) data->set_expiry(change.key, key.expiry_ms);
    return outcome;
}

History::Outcome History::merge_cell(Key& key, const Stamp& stamp, const Change& change, Data* data) {
    if (stamp < key.floor) return {.winner = key.floor_cause()};
    Stamp of_other_type;
    if (change.type != key.type) {
        if (stamp < key.last) {
            clear_through(key, stamp, false, data);
            return {.winner = key.last};
        }
        if (key.last >= key.floor) {
            of_other_type = key.last;
            key.raise_floor(key.last);
        }
        key.type = change.type;
        drop_cells(key);
    }
    Outcome outcome =
        key.type == CellType::string ? merge_string(key, stamp, change, data) : merge_member(key, stamp, change, data);
    outcome.replaced = std::max(outcome.replaced, of_other_type);
    key.last = std::max(key.last, stamp);
    return outcome;
}

History::Outcome History::merge_string(Key& key, const Stamp& stamp, const Change& change, Data* data) {
    if (change.op == Op::add) {
        if (!key.increments) key.increments = std::make_unique<Increments>();
        key.increments->add(stamp, change.delta);
        if (data != nullptr) data->add({change.key, change.type}, change.delta, key.expiry_after(change));
        return {};
    }
    const Stamp replaced = stamp >= key.last ? std::max(key.floor_cause(), key.last) : key.floor_cause();
    key.raise_floor(stamp);
    if (key.increments) key.increments->drop_through(stamp);
    if (data != nullptr) overwrite_cell(*data, change, key.increments.get(), key.expiry_after(change));
    return {.replaced = replaced};
}

History::Outcome History::merge_member(Key& key, const Stamp& stamp, const Change& change, Data* data) {
    if (!key.members) key.members = std::make_unique<CellHistory>();
    const UnixMs expiry_ms = key.expiry_after(change);
    Outcome outcome;
    key.members->update(change.cell, [&](CellHistory::Cell& cell) {
        if (stamp < cell.put) {
            outcome.winner = cell.put;
        } else if (change.op == Op::add) {
            cell.increments.add(stamp, change.delta);
            if (data != nullptr) data->add({change.key, change.type, change.cell}, change.delta, expiry_ms);
        } else {
            outcome.replaced = stamp >= cell.last() ? cell.last() : cell.put;
            cell.put = stamp;
            cell.increments.drop_through(stamp);
            if (data != nullptr) overwrite_cell(*data, change, &cell.increments, expiry_ms);
        }
    });
    return outcome;
}

History::Outcome History::clear_through(Key& key, const Stamp& place, bool has_expired, Data* data) {
    if (place < key.floor) return {.winner = key.floor_cause()};
    const Stamp old_floor = key.floor;
    key.raise_floor(place, has_expired);
    if (place >= key.last) {
        drop_cells(key);
        if (data != nullptr) data->erase(key.name(), has_expired);
        return {.replaced = key.last >= old_floor ? key.last : Stamp{}};
    }
    if (key.members) clear_members(key, old_floor.time > stable_, data);  // invariant 4
    if (key.increments) {
        key.increments->drop_through(place);
        if (data != nullptr) data->put({key.name(), key.type}, integer_text(key.increments->sum()), std::nullopt);
    }
    return {};
}

// Leaves what the changes after the floor would make of an empty key.
void History::clear_members(Key& key, bool has_all_cells, Data* data) {
    const auto reset = [&](Bytes name, const CellHistory::Cell& cell) {
        reset_to_increments(*data, {key.name(), key.type, name}, cell.increments);
    };
    key.members->drop_through(key.floor, kAllCells, [&](Bytes name, const CellHistory::Cell& cell) {
        if (data != nullptr && has_all_cells) reset(name, cell);
    });
    if (data == nullptr || has_all_cells) return;
    data->retain(key.name(), key.type, [&key](Bytes name) { return key.members->find(name) != nullptr; });
    key.members->each([&](Bytes name, const CellHistory::Cell& cell) {
        if (!cell.put.is_set()) reset(name, cell);
    });
}

void History::drop_cells(Key& key) {
    constexpr std::size_t kFewCells = 64;
    if (key.members && key.members->size() > kFewCells) {
        retired_bytes_ += key.members->memory_bytes();
        retired_.push_back(std::move(key.members));
    }
    key.members.reset();
    key.increments.reset();
}

std::optional<std::size_t> History::cells_of_late_clear(const Stamp& stamp, const Change& change) const {
    const Key* const key = change.op == Op::ttl ? nullptr : keys_.find(change.key, hash_bytes(change.key));
    if (key == nullptr || !key->members || (change.has_cell() && change.type == key->type)) return std::nullopt;
    const Stamp& place = change.op == Op::expire ? change.place : stamp;
    return place >= key->floor && place < key->last ? std::optional{key->members->size()} : std::nullopt;
}

Stamp History::last_place(Bytes name) const {
    const Key* const key = keys_.find(name, hash_bytes(name));
    return key == nullptr ? Stamp{} : std::max({key->floor, key->last, key->expiry_stamp});
}

Time History::created(Bytes name) const {
    const Key* const key = keys_.find(name, hash_bytes(name));
    return key == nullptr ? 0 : key->created;
}

std::optional<History::MissedTtl> History::missed_ttl(Bytes name) const {
    const Key* const key = keys_.find(name, hash_bytes(name));
    if (key == nullptr || !key->has_missed_ttl || key->last <= std::max(key->floor, key->expiry_stamp))
        return std::nullopt;
    if (key->expiry_ms == kNoExpiry || key->expiry_ms > ms_of(key->last.time)) return std::nullopt;
    return MissedTtl{key->last, key->expiry_stamp};
}

bool History::is_stable(Bytes name) const {
    const Key* const key = keys_.find(name, hash_bytes(name));
    return key == nullptr || key->touched <= stable_;
}

bool History::can_prune() const { return !retired_.empty() || (!queue_.empty() && queue_.front().time <= stable_); }

void History::prune(std::size_t budget) {
    while (budget > 0 && can_prune()) {
        if (!retired_.empty()) {
            CellHistory& cells = *retired_.back();
            retired_bytes_ -= cells.memory_bytes();
            budget -= cells.drop_through(Stamp::end_of(kMaxTime), budget, ignore_cell);
            if (cells.size() == 0)
                retired_.pop_back();
            else
                retired_bytes_ += cells.memory_bytes();
            continue;
        }
        constexpr std::size_t kAhead = 4;
        if (queue_.size() > 2 * kAhead) {
            KeyTraits::prefetch(queue_[2 * kAhead].key);
            const Key& next = *queue_[kAhead].key;
            keys_.prefetch_line(hash_bytes(next.name()));
            if (next.increments) keel::prefetch(next.increments.get());
            if (next.members) keel::prefetch(next.members.get());
        }
        Key* const key = queue_.front().key;
        memory_bytes_ -= key->memory_bytes();
        if (key->touched <= stable_) {
            drop_cells(*key);
            keys_.erase_item(key, hash_bytes(key->name()));
            Key::destroy(key);
        } else {
            if (key->increments) key->increments->drop_through(Stamp::end_of(stable_));
            if (key->members) budget -= key->members->drop_through(Stamp::end_of(stable_), budget, ignore_cell);
            memory_bytes_ += key->memory_bytes();
            if (budget == 0) return;
            queue_.push_back({newest_, key});
        }
        queue_.pop_front();
        --budget;
    }
}

}  // namespace keel::sites
