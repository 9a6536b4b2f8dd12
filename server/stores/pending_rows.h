// SPDX-License-Identifier: BSD-3-Clause
//
// The pending keys of one backing store in the keyspace. A pending value has no TTL, and a pending delete is a marker
// (delete_marker.h), as are the changed fields of a hash. So snapshots, the AOF and replicas carry the queue of writes.
//
// Invariants:
//   1. A write and the change that makes its key pending are one unit of the replication stream.
//   2. A row is deleted only for a marker, never because its key is missing.
//   3. In the stream, a change marker is removed only after its key has become clean, or with the key.
#pragma once

#include "server/stores/row_cache.h"
#include "server/stores/slot_states.h"
#include "server/stores/store_writer.h"

namespace keel::stores {

// Changes leave effects for the caller to drain.
class PendingRows final : public StoreWriter::Host {
  public:
    PendingRows(const Dependencies& deps, const StoreSettings& settings, const SlotStates& slots, RowCache& cache)
        : deps_(deps), settings_(settings), slots_(slots), cache_(cache) {}

    // After a handler has changed these fields of the key, or all of it. The result is valid until the next change.
    [[nodiscard]] KeyChange mark_pending(Bytes key, std::span<const Bytes> fields, bool may_have_marker);
    struct Format {
        int protocol;  // of RESP
        bool has_changes;
    };
    // As StoreWriter::Encoder: each appends one row of a save job.
    Result<std::size_t> encode(const PendingWrites::Key& pending, Format format, std::string& rows) const;
    std::size_t encode(const WriteJournal::Step& step, Format format, std::string& rows) const;

    using Visitor = absl::FunctionRef<void(const FoundKey&)>;
    // Visits some pending keys, and returns the next cursor: from 0 to 0. Removes the change markers of other keys.
    std::uint64_t scan(std::uint64_t cursor, Visitor visit);
    // Returns false, without a visit, if the key is not pending.
    bool inspect(Bytes key, Visitor visit) const;

    [[nodiscard]] const repl::History& history() const override;
    [[nodiscard]] std::uint64_t offset() const override;
    [[nodiscard]] std::uint64_t config_epoch() const override { return slots_.config_epoch(); }
    [[nodiscard]] UnixMs now_ms() const override { return deps_.keyspace.now(); }
    void set_change_marker(Bytes key, Bytes text) override;
    void extend_change_marker(Bytes key, Bytes text) override;
    void prefetch(std::span<const Bytes> keys) const override;
    void mark_saved(Bytes key, UnixMs stale_at) override;
    void discard(Bytes key) override;
    void make_all_stale() override { cache_.make_all_stale(); }

  private:
    [[nodiscard]] Database& db() const { return deps_.keyspace.db(settings_.db); }
    [[nodiscard]] Entry* find(const Key& key) const { return db().table().find(key.text, key.hash); }
    bool erase_marker(Bytes marker);
    bool remove_marker(Bytes key);
    void remove_change_marker(Bytes key);
    [[nodiscard]] std::optional<Bytes> content_of(const Entry& entry, std::span<const Bytes> fields);

    const Dependencies& deps_;
    const StoreSettings& settings_;
    const SlotStates& slots_;
    RowCache& cache_;
    std::string content_;  // of the last KeyChange
};

}  // namespace keel::stores
