// SPDX-License-Identifier: BSD-3-Clause
//
// Starts and stops the StoreWriter of one store with the server's role, and logs what becomes of its fence.
//
//     primary ─┬─ a scan adopts the pending keys ──────────────────────────────┬─> StoreWriter::start()
//              `─ the AOF and a majority of voters have the replication id ────'
//
// The id must be durable before it is in the fence row. Otherwise no successor could prove that it descends from it.
#pragma once

#include "server/stores/pending_rows.h"

namespace keel::stores {

class WriterLifecycle {
  public:
    WriterLifecycle(const Dependencies& deps, const StoreSettings& settings, const SlotStates& slots, PendingRows& rows,
                    StoreWriter& writer)
        : deps_(deps), settings_(settings), slots_(slots), rows_(rows), writer_(writer) {}

    // The data may have pending keys that the writer does not know.
    void scan_again();
    // Before a write of a key that the scan may not have reached.
    void adopt_early(Bytes key);
    void stop();
    // Only on a primary that may write.
    void work(std::int64_t now_us);
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;

    [[nodiscard]] bool is_scanning() const { return is_scanning_; }
    [[nodiscard]] const std::string& shard() const { return shard_; }
    // For INFO.
    [[nodiscard]] const char* fence_name() const;

  private:
    [[nodiscard]] bool is_history_durable();
    void log_changes(std::int64_t now_us);

    const Dependencies& deps_;
    const StoreSettings& settings_;
    const SlotStates& slots_;
    PendingRows& rows_;
    StoreWriter& writer_;
    std::string shard_;
    bool is_scanning_ = true;
    std::uint64_t cursor_ = 0;
    struct Barrier {
        std::uint64_t aof_offset;
        std::uint64_t stream_offset;
    };
    std::optional<Barrier> barrier_;
    Fence::Phase logged_phase_ = Fence::Phase::off;
    std::size_t logged_rejections_ = 0;
    std::uint64_t logged_losses_ = 0;
    std::int64_t next_rejection_log_us_ = 0;
};

}  // namespace keel::stores
