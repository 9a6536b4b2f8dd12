// SPDX-License-Identifier: BSD-3-Clause
//
// The progress of a long operation, on standard error: one updated line on a terminal, otherwise a line every 5 seconds.
#pragma once

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "tools/backup/interrupt.h"

namespace keel::backup {

class Progress {
  public:
    explicit Progress(std::string activity) : activity_(std::move(activity)) {}
    Progress(const Progress&) = delete;
    Progress& operator=(const Progress&) = delete;
    ~Progress() {
        if (is_terminal_ && has_printed_) std::fputs("\r\033[K", stderr);
    }

    // An error if the user has interrupted the program.
    [[nodiscard]] Status update(std::int64_t done, std::int64_t total) {
        if (g_interrupted) return kInterrupted;
        if (steady_ms() < next_ms_) return {};
        next_ms_ = steady_ms() + (is_terminal_ ? 200 : 5000);
        const std::int64_t percent = total > 0 ? std::clamp<std::int64_t>(done, 0, total) * 100 / total : 0;
        fmt::print(stderr, "{}: {} %{}", activity_, percent, is_terminal_ ? "\033[K\r" : "\n");
        has_printed_ = true;
        return {};
    }

  private:
    static bool can_update_line() {
        const char* const terminal = std::getenv("TERM");
        return ::isatty(STDERR_FILENO) != 0 && terminal != nullptr && Bytes{terminal} != "dumb";
    }

    std::string activity_;
    bool is_terminal_ = can_update_line();
    bool has_printed_ = false;
    std::int64_t next_ms_ = steady_ms() + 1000;
};

}  // namespace keel::backup
