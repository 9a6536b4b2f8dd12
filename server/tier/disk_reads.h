// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the records of small values for the event loop: through an io_uring, or on threads where that is forbidden.
//
// A result is found by the record's position, and is not stored in the keyspace. So a write, a flush or SWAPDB need not
// cancel a read: if no entry points to the record any more, the result is unused.
//
// Invariants:
//   1. There is at most one read of a record, and its result is kept while it is referenced.
//   2. While any read has taken longer than tier-timeout, each KeyLoad that is not done has an error as its status. It
//      still proceeds: a client takes the error, and the replication stream waits for the result.
//   3. The queue holds at most two entries for each read that is referenced, plus a constant.
#pragma once

#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "persistence/tier/read_ring.h"
#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

void log_unreadable_record(const LogFile& file, cold::View value, Bytes key, const Error& cause);
void log_overdue_read(const LogFile& file);

class DiskReads {
  public:
    explicit DiskReads(Shared& shared) : shared_(shared), ring_(shared.storage->file) {}

    // `key` is for the log.
    [[nodiscard]] std::shared_ptr<const KeyLoad> start(cold::View value, Bytes key);
    // The record's envelope as a blob. Blocks, unless the result of start() is there.
    Result<cold::Ref> get(cold::View value, Bytes key, bool may_time_out);
    // Without a time limit.
    void wait_for(const KeyLoad& load);
    void submit_queued();
    // Returns true if a read is done.
    bool take_results();
    // Maintains invariant 2. Call take_results() first.
    void check_timeout();

    [[nodiscard]] int descriptor() const { return ring_.descriptor(); }
    [[nodiscard]] bool is_overdue() const { return is_overdue_; }
    [[nodiscard]] bool uses_io_uring() const { return ring_.is_usable(); }
    [[nodiscard]] bool has_unsubmitted() const { return !queued_.empty() && running_.size() < ReadRing::kDepth; }
    // Of the reads that are held, once they are done.
    [[nodiscard]] std::uint64_t reserved_bytes() const { return reserved_bytes_; }
    [[nodiscard]] std::uint64_t buffer_bytes() const { return buffer_bytes_; }

  private:
    struct Read : KeyLoad {
        Read(DiskReads& reads, cold::View value, Bytes name);
        ~Read();
        Read(const Read&) = delete;
        Read& operator=(const Read&) = delete;
        [[nodiscard]] std::size_t reserved_bytes() const { return record.stored_bytes() + sizeof(Read); }

        DiskReads& owner;
        const cold::Ref record;
        const std::string key;
        const std::int64_t started_us;
        WaitTimer timer;  // since it was submitted
        Extent extent;
        cold::Ref blob;
        std::size_t buffer_bytes = 0;
    };
    [[nodiscard]] std::shared_ptr<Read> find_or_queue(cold::View value, Bytes key);
    Result<cold::Ref> get_with_timeout(cold::View value, Bytes key);
    void wait_briefly();
    void submit(const std::shared_ptr<Read>& read);
    void read_on_thread(Read& read);
    [[nodiscard]] Background* least_busy_thread();
    void complete(Read& read, int error);
    Result<cold::Ref> decode(const Extent& extent, int error, cold::View value, Bytes key, std::int64_t started_us);

    Shared& shared_;
    std::uint64_t reserved_bytes_ = 0;
    std::uint64_t buffer_bytes_ = 0;
    bool is_overdue_ = false;
    WarningLimit warnings_;
    WarningLimit timeout_warnings_;
    std::unordered_map<std::uint64_t, std::weak_ptr<Read>> by_offset_;
    std::deque<std::weak_ptr<Read>> queued_;
    std::unordered_map<std::uint64_t, std::shared_ptr<Read>> running_;  // by offset
    // After the extents that they read into.
    ReadRing ring_;
    std::vector<std::unique_ptr<Background>> threads_;
};

}  // namespace keel::tier
