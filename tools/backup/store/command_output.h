// SPDX-License-Identifier: BSD-3-Clause
//
// Runs a program without a shell, and returns its standard output. It has no input, and shares the standard error.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel::backup {

// The program is killed when it reaches one of these.
struct CommandLimits {
    std::size_t output_bytes = 0;
    std::int64_t duration_ms = 0;
    const std::atomic<bool>* cancelled = nullptr;
};

// An exit status other than 0 is an error.
[[nodiscard]] Result<std::string> command_output(std::vector<std::string> command, const CommandLimits& limits);

}  // namespace keel::backup
