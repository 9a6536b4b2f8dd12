// SPDX-License-Identifier: BSD-3-Clause
//
// SIGINT and SIGTERM set a flag, so that `run` can finish its uploads and `restore` can remove its unfinished files.
#pragma once

#include <atomic>
#include <chrono>
#include <thread>

#include "protocol/base/result.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

inline std::atomic<bool> g_interrupted{false};
inline std::atomic<bool> g_snapshot_requested{false};  // SIGUSR1
inline constexpr ErrorText kInterrupted{"interrupted"};

// False if `cancelled` ended the sleep.
inline bool sleep_unless(const std::atomic<bool>& cancelled, std::int64_t duration_ms) {
    for (const std::int64_t end_ms = steady_ms() + duration_ms; !cancelled && steady_ms() < end_ms;)
        std::this_thread::sleep_for(std::chrono::milliseconds{20});
    return !cancelled;
}

}  // namespace keel::backup
