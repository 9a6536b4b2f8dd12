// SPDX-License-Identifier: BSD-3-Clause
//
// Appends blobs to the log, one write at a time, on a thread of its own.
//
// Invariants:
//   1. An entry keeps its blob until the write has succeeded, and is then changed only if it still has that blob.
//   2. After a failure the blobs stay queued, and go to another segment.
//   3. A blob that needs a run does not delay others while it waits for space, and is dropped from the queue if it
//      exceeds the capacity. Its entry keeps it. A relocated one stays queued, because it has just freed its space.
//   4. With encryption, a segment with plaintext is erased before it is reused, or when it is unused.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "persistence/scratch_policy.h"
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
    [[nodiscard]] std::uint64_t relocated_bytes() const { return relocated_bytes_ + relocated_run_bytes_; }
    [[nodiscard]] std::uint64_t relocated_bytes_without_runs() const { return relocated_bytes_; }
    [[nodiscard]] std::uint64_t buffer_bytes() const;
    [[nodiscard]] bool lacks_space() const { return lacks_space_; }
    // From the third I/O error in a row until a write succeeds, or nothing is left to write.
    [[nodiscard]] bool is_failing() const { return is_failing_; }
    // A call has taken longer than tier-timeout, and has not returned.
    [[nodiscard]] bool is_overdue() const { return timer_.exceeds(shared_.settings.tier.timeout_ms); }
    [[nodiscard]] Background& thread() { return thread_; }

  private:
    void drop_unwanted();
    bool start_run();
    void start_batch(cold::Location space);
    void start_write(cold::Location part, std::uint64_t reserved_bytes);
    void discard_surplus();
    void discard(cold::Location part);
    void erase_plaintext(std::uint32_t segment);
    void on_erased(std::uint32_t segment, int error);
    void update_plain_mark();
    void release_buffers();
    void on_written();
    void on_failed(int error);
    std::uint64_t& bytes_of_kind(const PendingValue& value);
    [[nodiscard]] std::uint64_t record_bytes(const PendingValue& value) const;

    Shared& shared_;
    Segments& segments_;
    std::deque<PendingValue> queued_;
    std::deque<PendingValue> queued_runs_;
    std::vector<PendingValue> writing_;
    cold::Ref run_;  // if that is being written
    Extent extent_;
    std::uint64_t cooled_bytes_ = 0;
    std::uint64_t relocated_bytes_ = 0;
    std::uint64_t relocated_run_bytes_ = 0;
    std::uint32_t erasing_segments_ = 0;
    ScratchPolicy::PlainMark plain_mark_;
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
