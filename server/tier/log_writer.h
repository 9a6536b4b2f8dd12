// SPDX-License-Identifier: BSD-3-Clause
//
// Appends blobs to the log, one write at a time, on a thread of its own.
//
// Invariants:
//   1. An entry keeps its blob until the write has succeeded, and is then changed only if it still has that blob.
//   2. After a failure the blobs stay queued, and go to another segment.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "persistence/tier/segments.h"
#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

class LogWriter {
  public:
    LogWriter(Shared& shared, Segments& segments)
        : shared_(shared), segments_(segments), thread_(shared.wake, "tier_write") {}

    void add(PendingValue value);
    // Starts the next write, if that is possible.
    void work();
    // Retries after errors, and returns unused space to the file system.
    void cron();
    void apply_size_limit();

    // Of the blobs that are queued or being written.
    [[nodiscard]] std::uint64_t cooled_bytes() const { return cooled_bytes_; }
    [[nodiscard]] std::uint64_t relocated_bytes() const { return relocated_bytes_; }
    [[nodiscard]] std::uint64_t buffer_bytes() const { return extent_.size() + relocated_bytes_; }
    [[nodiscard]] bool lacks_space() const { return lacks_space_; }
    // From the third I/O error in a row until a write succeeds, or nothing is left to write.
    [[nodiscard]] bool is_failing() const { return is_failing_; }
    // A call has taken longer than tier-timeout, and has not returned.
    [[nodiscard]] bool is_overdue() const { return timer_.exceeds(shared_.settings.tier.timeout_ms); }
    [[nodiscard]] Background& thread() { return thread_; }

  private:
    void start_write(cold::Location space);
    void on_written();
    void on_failed(int error);
    std::uint64_t& bytes_of_kind(const PendingValue& value) {
        return value.is_relocated ? relocated_bytes_ : cooled_bytes_;
    }

    Shared& shared_;
    Segments& segments_;
    std::deque<PendingValue> queued_;
    std::vector<PendingValue> writing_;
    Extent extent_;
    std::uint64_t cooled_bytes_ = 0;
    std::uint64_t relocated_bytes_ = 0;
    std::optional<std::uint32_t> available_segments_;  // after ENOSPC
    std::int64_t retry_us_ = 0;                        // after any error; 0 once it has passed
    bool lacks_space_ = false;
    bool is_failing_ = false;
    unsigned failures_in_a_row_ = 0;
    WarningLimit warnings_;
    CallTimer timer_;
    Background thread_;  // after what it reads
};

}  // namespace keel::tier
