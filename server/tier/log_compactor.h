// SPDX-License-Identifier: BSD-3-Clause
//
// Frees segments when the log is short of space. It reads the segment with the most dead bytes, turns its live records
// back into blobs, and queues those for the writer. So it needs no free disk space, and a failed write loses nothing.
//
// After encryption was enabled, it does the same with each plain segment and run, when no space needs to be freed.
#pragma once

#include <vector>

#include "persistence/tier/record.h"
#include "server/tier/log_writer.h"

namespace keel::tier {

class LogCompactor {
  public:
    LogCompactor(Shared& shared, Segments& segments, LogWriter& writer);

    // One short step.
    void work();
    [[nodiscard]] bool has_work() const;
    // The writer has no space, and will get none until keys are removed.
    [[nodiscard]] bool is_log_full() const { return has_failed_to_free_ && writer_.lacks_space(); }
    [[nodiscard]] std::uint64_t buffer_bytes() const { return extent_.memory_bytes(); }
    // The read of a segment has taken longer than tier-timeout, and has not returned.
    [[nodiscard]] bool is_overdue() const { return timer_.exceeds(shared_.settings.tier.timeout_ms); }
    [[nodiscard]] Background& thread() { return thread_; }

  private:
    void sweep();
    void start_encrypting();
    void start(cold::Location segment);
    void on_read(int error);
    [[nodiscard]] Entry* entry_of(const Record& record, const Key& key) const;
    void relocate(const Record& record);
    void copy_large_record(const Record& record, unsigned traits);
    void queue_blob(const Record& record, const Key& key, Entry& entry, cold::Ref blob);
    void finish();

    Shared& shared_;
    Segments& segments_;
    LogWriter& writer_;
    std::vector<Database*> databases_;  // by id
    enum class State : std::uint8_t { idle, reading, relocating } state_ = State::idle;
    cold::Ref segment_;  // keeps it from being reused
    Extent extent_;
    std::vector<Record> records_;
    std::int64_t next_sweep_us_ = 0;
    std::int64_t next_encryption_us_ = 0;
    bool has_failed_to_free_ = false;
    WarningLimit warnings_;
    CallTimer timer_;
    Background thread_;  // after what it writes
};

}  // namespace keel::tier
