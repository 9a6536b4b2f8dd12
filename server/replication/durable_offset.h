// SPDX-License-Identifier: BSD-3-Clause
//
// How much of the replication stream is durable in this server's AOF, for WAITAOF. The two have different offsets, so this
// remembers pairs of them until the AOF is synced.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

namespace keel {

class DurableOffset {
  public:
    // The AOF starts again, and its base is durable up to `stream_offset`.
    void reset(std::uint64_t stream_offset = 0) {
        pending_.clear();
        durable_ = stream_offset;
    }
    // At `aof_offset`, the AOF contains the stream up to `stream_offset`.
    void note_written(std::uint64_t aof_offset, std::uint64_t stream_offset) {
        if (stream_offset == (pending_.empty() ? durable_ : pending_.back().stream)) return;
        if (extra_pairs_ > 0 && pending_.size() < kMaxPendingWithRequests)
            --extra_pairs_;
        else if (pending_.size() >= kMaxPending)
            pending_.pop_back();  // a later pair implies the earlier ones
        pending_.push_back({aof_offset, stream_offset});
    }
    // A reply waits for this fsync. So the last pair and the next one must not be replaced by a pair that it does not cover.
    void note_sync_request() { extra_pairs_ = 2; }
    // Returns true if the durable offset has moved.
    bool note_synced(std::uint64_t aof_offset) {
        const std::size_t before = pending_.size();
        for (; !pending_.empty() && pending_.front().aof <= aof_offset; pending_.pop_front())
            durable_ = pending_.front().stream;
        return pending_.size() != before;
    }
    [[nodiscard]] std::uint64_t offset() const { return durable_; }

  private:
    static constexpr std::size_t kMaxPending = 64;
    static constexpr std::size_t kMaxPendingWithRequests = 65'536;  // reached only while the disk is stalled
    struct Written {
        std::uint64_t aof;
        std::uint64_t stream;
    };

    std::deque<Written> pending_;
    std::uint64_t durable_ = 0;
    int extra_pairs_ = 0;
};

}  // namespace keel
