// SPDX-License-Identifier: BSD-3-Clause
//
// Time, waiting and interruption. SIGINT and SIGTERM only set a flag, which ends the next wait with an error, so that a
// command stops between two steps. A second signal ends the program at once.
#pragma once

#include <functional>
#include <string>

#include "protocol/base/result.h"

namespace keel::cluster_tool {

void install_signal_handlers();
// The signal that interrupted the program, or 0.
[[nodiscard]] int interrupting_signal();

// Seconds on a monotonic clock.
[[nodiscard]] double now_s();
// Fails if the program is interrupted, also for 0 seconds.
[[nodiscard]] Status sleep_for(double seconds);

// Returns what is still missing, in words, or "" if nothing is. An Error ends the wait.
using Pending = std::function<Result<std::string>()>;
// Polls until nothing is pending. A long wait is reported on standard error.
[[nodiscard]] Status wait_for(Bytes what, double timeout_s, const Pending& pending);

}  // namespace keel::cluster_tool
