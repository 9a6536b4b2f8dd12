// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/overflow_watch.h"

#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "protocol/base/log.h"
#include "protocol/base/overflow_file.h"

namespace keel {

namespace {

bool lacks_private_directory(const Memory& memory, const Process& process) {
    return !process.encryption_key_file.empty() && memory.overflow_directory.empty();
}

}  // namespace

Status open_overflow_directory(const Memory& memory) {
    const std::string& path = memory.overflow_directory;
    if (path.empty()) return {};
    if (!path.starts_with('/')) return Error{"memory-overflow-dir must be an absolute path"};
    struct statfs disk {};
    if (::access((path + "/.").c_str(), W_OK | X_OK) != 0 || ::statfs(path.c_str(), &disk) != 0)
        return Error{
            fmt::format("memory-overflow-dir must be a writable directory: {}: {}", path, std::strerror(errno))};
    if (disk.f_type == TMPFS_MAGIC || disk.f_type == RAMFS_MAGIC)
        return Error{fmt::format("memory-overflow-dir must be on a disk, but {} is in memory (tmpfs)", path)};
    overflow::set_directory(path);
    return {};
}

std::optional<std::string> overflow_warning(const Memory& memory, const Process& process) {
    if (memory.limit_bytes == 0 || !memory.uses_overflow_file || !lacks_private_directory(memory, process))
        return std::nullopt;
    return "With encryption-key-file there is no overflow file, so a command that exceeds memory-limit can get the "
           "server killed. Set memory-overflow-dir to a directory on an encrypted volume, or accept that risk with "
           "memory-overflow-file no";
}

OverflowWatch::~OverflowWatch() { overflow::set_max_taken(std::nullopt); }

// The line lies above the reserve of transactions. The rest is page cache, for the program's code and the file itself.
void OverflowWatch::note_footprint(std::uint64_t footprint_bytes, std::int64_t taken_bytes,
                                   std::uint64_t margin_bytes) const {
    constexpr std::uint64_t kCodeBytes = std::uint64_t{4} << 20;
    const std::uint64_t limit = std::min<std::uint64_t>(memory_.limit_bytes, INT64_MAX / 2);
    if (limit == 0 || !memory_.uses_overflow_file || lacks_private_directory(memory_, process_))
        return overflow::set_max_taken(std::nullopt);
    std::uint64_t line = limit - std::min(limit / 4, kCodeBytes + margin_bytes / 2);
    // After the limit was lowered, the kernel evidently does not enforce it. Eviction and compaction need new pages.
    if (footprint_bytes > limit && footprint_bytes < memory_.available_bytes)
        line = footprint_bytes + std::min(4 * margin_bytes, (memory_.available_bytes - footprint_bytes) / 2);
    overflow::set_max_taken(taken_bytes + static_cast<std::int64_t>(line) - static_cast<std::int64_t>(footprint_bytes));
}

std::uint64_t OverflowWatch::recently_untouched(std::int64_t taken_bytes, std::uint64_t resident_bytes) {
    const std::int64_t untouched = taken_bytes - static_cast<std::int64_t>(resident_bytes);
    least_untouched_[1] = std::min(least_untouched_[1], untouched);
    return static_cast<std::uint64_t>(untouched - std::ranges::min(least_untouched_));
}

void OverflowWatch::cron(std::int64_t now_us) {
    constexpr std::uint64_t kSliceBytes = std::uint64_t{2} << 20;
    constexpr std::int64_t kLogEveryUs = 10'000'000;
    constexpr std::int64_t kProbeEveryUs = 1'000'000;
    overflow::bring_back(kSliceBytes);
    // Those who rely on the file do not try it while it is known to fail.
    if (logged_error_ != 0 && now_us >= next_probe_us_ && overflow::figures().last_error != 0) {
        next_probe_us_ = now_us + kProbeEveryUs;
        overflow::probe();
    }
    const overflow::Figures figures = overflow::figures();
    if (now_us >= next_period_us_) {
        constexpr std::int64_t kDecayUs = 2'000'000;  // twice the time after which the allocator returns unused pages
        least_untouched_ = {least_untouched_[1], INT64_MAX};
        next_period_us_ = now_us + kDecayUs;
    }
    if (now_us < next_log_us_ || (figures.total_bytes == logged_bytes_ && figures.last_error == logged_error_)) return;
    next_log_us_ = now_us + kLogEveryUs;
    overflow::log_use(figures.total_bytes - std::exchange(logged_bytes_, figures.total_bytes));
    if (std::exchange(logged_error_, figures.last_error) == figures.last_error || figures.last_error == 0) return;
    log_warning(
        "Memory ran out within a command, and {} cannot hold an overflow file: {}. The kernel may kill the server",
        memory_.overflow_directory.empty() ? "dir" : "memory-overflow-dir", std::strerror(figures.last_error));
}

}  // namespace keel
