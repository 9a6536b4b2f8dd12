// SPDX-License-Identifier: BSD-3-Clause
//
// A file that is written to for as long as the server runs, and found again by its name after logrotate:
//
//     logrotate          renames keel.log to keel.log.1 and creates a new keel.log; no signal is sent
//     the descriptor     still writes to keel.log.1
//     follow()           puts the new keel.log behind the same descriptor
//
// Invariants:
//   1. The descriptor keeps its number. dup3(2) replaces the file behind it in one step: another thread writes to the
//      old file or to the new one, and never to a closed descriptor.
//   2. follow() is async-signal-safe: it takes no lock and allocates nothing. Threads, signal handlers and forked
//      children may call it at any time.
//   3. Only a regular file is replaced, and only by a regular file. A log that is a pipe or /dev/null stays as it is.
#pragma once

#include <linux/limits.h>

#include <atomic>
#include <string>

namespace keel {

class FollowedFile {
  public:
    // Opens the file for appending; creates it if there is none. Returns 0 or the error number; after an error the file
    // from before stays open. Not beside other threads that use this object.
    int open(const std::string& path, unsigned new_file_mode = 0644);
    void close() noexcept;
    // -1 if no file is open.
    [[nodiscard]] int descriptor() const noexcept { return fd_.load(std::memory_order_relaxed); }
    [[nodiscard]] const char* path() const noexcept { return path_; }

    // Opens the file that has the name now, if it is another one. Creates it if there is none, with the mode of the old
    // one. Returns 0 or the error number; after an error the old file stays in use, and the next call tries again.
    int follow() const noexcept;

  private:
    std::atomic<int> fd_{-1};
    char path_[PATH_MAX] = "";  // absolute: the server may change its working directory
};

}  // namespace keel
