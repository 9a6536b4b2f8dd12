// SPDX-License-Identifier: BSD-3-Clause
//
// Blocking reads of the log with a time limit. A read cannot be cancelled, so it runs on another thread, and is
// abandoned with its buffer if it takes longer than LogFile::timeout_ms.
//
// Invariant: while an abandoned read has not returned, no further one starts here. So a hung disk blocks each thread
// only once, and takes a bounded amount of memory.
#pragma once

#include <memory>
#include <vector>

#include "persistence/tier/log_file.h"

namespace keel::tier {

struct TimedRead {
    Extent extent{};
    int error = kReadTimedOut;  // or as from LogFile::read()
};

// The limit applies to each read. If one exceeds it, all results are kReadTimedOut, without an extent.
[[nodiscard]] std::vector<TimedRead> read_with_timeout(const std::shared_ptr<const LogFile>& file,
                                                       std::vector<TimedRead> reads);

// Destroys `reads`, whose destructor waits for the disk, on another thread. They count in LogFile::abandoned_reads.
void abandon_reads(const std::shared_ptr<const LogFile>& file, std::shared_ptr<void> reads);
// A thread whose reads were abandoned in an io_uring may be unable to exit. Join it only once none is left.
[[nodiscard]] bool has_this_thread_abandoned_reads();
[[nodiscard]] bool has_abandoned_reads();

}  // namespace keel::tier
