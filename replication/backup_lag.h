// SPDX-License-Identifier: BSD-3-Clause
//
// The age of the newest restorable time that a backup has reported (ack.h). It outlives the backup's connection, so that
// it keeps growing when the backup has failed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "protocol/base/clock.h"

namespace keel::repl {

class BackupLag {
  public:
    explicit BackupLag(const Clock& clock) : clock_(clock) {}

    // `connected_us`: when the reporting connection was opened. A time in the future would hide a later failure.
    void on_report(UnixMs archived_ms, std::int64_t connected_us) {
        if (connected_us >= demoted_us_) archived_ms_ = std::max(archived_ms_, std::min(archived_ms, clock_.wall_ms()));
    }
    // The backup moves to the new primary. Its last reports on the old connection are ignored.
    void on_demoted() {
        archived_ms_ = 0;
        demoted_us_ = clock_.steady_us();
    }
    // None if no time was reported.
    [[nodiscard]] std::optional<std::int64_t> seconds() const {
        if (archived_ms_ == 0) return std::nullopt;
        return std::max<std::int64_t>(clock_.wall_ms() - archived_ms_, 0) / 1000;
    }

  private:
    const Clock& clock_;
    UnixMs archived_ms_ = 0;
    std::int64_t demoted_us_ = 0;
};

}  // namespace keel::repl
