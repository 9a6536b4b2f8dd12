// SPDX-License-Identifier: BSD-3-Clause
//
// The pending keys of one backing store in the keyspace. A pending value has no TTL, and a pending delete is a marker
// (delete_marker.h). So snapshots, the AOF and replicas carry the queue of writes.
//
// Invariants:
//   1. A write and the change that makes its key pending are one unit of the replication stream.
//   2. A row is deleted only for a marker, never because its key is missing.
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

    // After a handler has changed or deleted the key.
    void mark_pending(Bytes key, bool may_have_marker);
    // As StoreWriter::Encoder: appends [key without prefix, value] in this version of RESP.
    Result<std::size_t> encode(Bytes key, bool is_forced, int protocol, std::string& rows) const;
    // Visits some pending keys, and returns the next cursor: from 0 to 0.
    std::uint64_t scan(std::uint64_t cursor, absl::FunctionRef<void(Bytes key)> visit) const;

    [[nodiscard]] const repl::History& history() const override;
    [[nodiscard]] std::uint64_t offset() const override;
    [[nodiscard]] std::uint64_t config_epoch() const override { return slots_.config_epoch(); }
    void mark_saved(Bytes key) override;
    void discard(Bytes key) override;
    void make_all_stale() override { cache_.make_all_stale(); }

  private:
    [[nodiscard]] Database& db() const { return deps_.keyspace.db(settings_.db); }
    [[nodiscard]] Entry* find(const Key& key) const { return db().table().find(key.text, key.hash); }
    bool remove_marker(Bytes key);

    const Dependencies& deps_;
    const StoreSettings& settings_;
    const SlotStates& slots_;
    RowCache& cache_;
};

}  // namespace keel::stores
