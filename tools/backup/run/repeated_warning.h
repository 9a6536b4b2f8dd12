// SPDX-License-Identifier: BSD-3-Clause
//
// Logs the failure of an operation that is retried: at once, and then twice a minute.
#pragma once

#include <optional>

#include "protocol/base/log.h"
#include "protocol/base/single_line.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

class RepeatedWarning {
  public:
    void report(Bytes event, const Error& cause) {
        if (logged_ms_ && steady_ms() - *logged_ms_ < 30'000) return;
        logged_ms_ = steady_ms();
        log_warning("{}: {}", event, single_line(cause.text()));
    }
    // After a success. True if a failure had been reported.
    bool clear() { return std::exchange(logged_ms_, std::nullopt).has_value(); }

  private:
    std::optional<std::int64_t> logged_ms_;
};

}  // namespace keel::backup
