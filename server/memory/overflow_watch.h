// SPDX-License-Identifier: BSD-3-Clause
//
// OverflowWatch: tells the overflow file (protocol/base/overflow_file.h) how much memory is left, brings its contents
// back when they fit, and reports its use.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "conf/settings/memory.h"
#include "conf/settings/process.h"
#include "protocol/base/result.h"

namespace keel {

// At startup. Fails if `memory-overflow-dir` can never hold the file. Writes nothing.
[[nodiscard]] Status open_overflow_directory(const Memory& memory);
// For settings that turn the file off as a side effect.
[[nodiscard]] std::optional<std::string> overflow_warning(const Memory& memory, const Process& process);

class OverflowWatch {
  public:
    OverflowWatch(const Memory& memory, const Process& process) : memory_(memory), process_(process) {}
    ~OverflowWatch();
    OverflowWatch(const OverflowWatch&) = delete;
    OverflowWatch& operator=(const OverflowWatch&) = delete;

    // After each measurement. The footprint excludes the file's shared bytes. `taken_bytes` is from the same moment,
    // because other threads keep allocating. `margin_bytes` is that of the MemoryGuard.
    void note_footprint(std::uint64_t footprint_bytes, std::int64_t taken_bytes, std::uint64_t margin_bytes) const;
    // With each measurement: by how much the taken pages have grown beyond the resident ones in the last seconds. An older
    // difference is padding, or the allocator's own records.
    [[nodiscard]] std::uint64_t recently_untouched(std::int64_t taken_bytes, std::uint64_t resident_bytes);
    void cron(std::int64_t now_us);

  private:
    const Memory& memory_;
    const Process& process_;
    std::uint64_t logged_bytes_ = 0;
    int logged_error_ = 0;
    std::int64_t next_log_us_ = 0;
    std::int64_t next_probe_us_ = 0;
    std::array<std::int64_t, 2> least_untouched_{INT64_MAX, INT64_MAX};  // in the previous period, and in this one
    std::int64_t next_period_us_ = 0;
};

}  // namespace keel
