// SPDX-License-Identifier: BSD-3-Clause
//
// The readers that see one database as it was at an earlier moment, and the before-write hook that keeps their view intact.
//
//     Database ── before a key is added, changed or removed ──> PointInTimeScan: visits the old state, if it has not yet
//              ── before a value is modified in place ────────> ValuePin: its holder must finish reading
//              ── instead of freeing a pinned value ──────────> freed when the last pin ends
//              ── instead of freeing all keys (a flush) ──────> freed when the last reader ends
//
// The readers share this object; a database without readers has none.
//
// Invariants:
//   1. A pinned value is not modified, moved or freed.
//   2. The hook never refuses a write. Writers that can wait ask prepare_write() first, so that it has little to do.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "datatypes/keyspace/key_table.h"
#include "datatypes/keyspace/write_hooks.h"

namespace keel {

class Database;
class LazyFree;
class PointInTimeScan;
class ValuePin;

// What the readers of all databases have in common.
struct ReadViewState {
    std::size_t databases = 0;         // with readers, including flushed ones
    bool is_buffer_full = false;       // of the snapshot: its unsaved keys must not change
    bool has_waiting_writer = false;   // since the last release()
    bool delays_expiry = false;        // the field that expires next is in a pinned hash
    std::uint64_t releases = 0;        // when it grows, waiting writers should ask again
    std::uint64_t buffer_bytes = 0;    // held by the snapshot
    std::uint64_t retained_bytes = 0;  // held by readers: deleted data, scratch space, replies; an estimate
    std::uint64_t forced_reads = 0;    // pins that a writer could not wait for

    // A reason to wait has ended.
    void release() { releases += std::exchange(has_waiting_writer, false) ? 1 : 0; }
    // Not counted against maxmemory, like the memory of a forked child.
    [[nodiscard]] std::uint64_t extra_bytes() const { return buffer_bytes + retained_bytes; }
};

class ReadViews : public std::enable_shared_from_this<ReadViews> {
  public:
    // Use Database::read_views(). `owner` gets a pointer to this object.
    ReadViews(WriteHooks& owner, const KeyTable& table, ReadViewState& state, LazyFree& lazy_free);
    ~ReadViews();
    ReadViews(const ReadViews&) = delete;
    ReadViews& operator=(const ReadViews&) = delete;

    // ---- For Database

    void before_change(std::uint64_t hash);
    void before_modify(const Entry& entry, std::uint64_t hash);
    // Saves the key's old state ahead of a write. Returns false if the writer should wait and ask again after
    // ReadViewState::release().
    [[nodiscard]] bool prepare_write(Bytes key, std::uint64_t hash);
    // The same for field expiry, which does not count as a waiting writer.
    [[nodiscard]] bool prepare_expiry(const Entry& entry, std::uint64_t hash);
    [[nodiscard]] bool is_pinned(const void* payload) const { return pins_.contains(payload); }
    // Takes over a value that left the database, if it is pinned.
    [[nodiscard]] bool adopt(const ValueRef& value);
    // The database was flushed, and its keys are in `table` now. `free_table` is called when the last reader has ended.
    void detach(const KeyTable& table, std::uint64_t bytes, std::function<void()> free_table);

  private:
    friend class PointInTimeScan;
    friend class ValuePin;

    struct Pinned {
        std::vector<ValuePin*> holders;
        bool is_adopted = false;
        std::uint64_t bytes = 0;  // if adopted
    };
    [[nodiscard]] bool needs_full_buffer(std::uint64_t hash) const;
    void remove_pin(ValuePin& pin);

    WriteHooks* owner_;  // null after a flush
    const KeyTable* table_;
    ReadViewState& state_;
    LazyFree& lazy_free_;
    std::vector<PointInTimeScan*> scans_;
    std::unordered_map<const void*, Pinned> pins_;  // by payload
    std::uint64_t detached_bytes_ = 0;
    std::function<void()> free_table_;
};

// Keeps one value with a payload unchanged while its holder reads it in steps.
class ValuePin {
  public:
    ValuePin(const ValuePin&) = delete;
    ValuePin& operator=(const ValuePin&) = delete;

    // A writer waits for this value.
    virtual void hurry() = 0;
    // A writer cannot wait: read the rest now, and unpin().
    virtual void finish() = 0;
    // False if finish() is cheap enough for writers not to wait.
    [[nodiscard]] virtual bool delays_writers() const { return true; }

  protected:
    ValuePin() = default;
    ~ValuePin() { unpin(); }

    void pin(std::shared_ptr<ReadViews> views, const ValueRef& value);
    void unpin();
    [[nodiscard]] bool is_pinned() const { return views_ != nullptr; }
    [[nodiscard]] const ValueRef& pinned_value() const { return value_; }

  private:
    friend class ReadViews;
    std::shared_ptr<ReadViews> views_;
    ValueRef value_;
};

// The memory of a value, without its entry.
[[nodiscard]] inline std::size_t estimated_bytes(const ValueRef& value) { return type_ops(value.type).memory(value); }

}  // namespace keel
