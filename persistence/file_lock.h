// SPDX-License-Identifier: BSD-3-Clause
//
// A lock file stands for something that one process writes alone, or that several write and none depends on. The lock
// is the kernel's (flock), so it ends with the process. The last holder's release() removes the file; one that a killed
// process left is taken over.
//
//     take:  open or make ─> flock ─> does the name still stand for this very file? no: another one removed it, again
//
// One thread takes and releases it. A forked child closes its descriptor (held_locks.h).
#pragma once

#include <string>

namespace keel {

// Whether to wait for a second if another process has the lock: it may be on its way out.
enum class Patience { none, a_second };

enum class Sharing {
    alone,
    shared,  // with other processes that share it
};

enum class LockOutcome {
    taken,
    in_use,       // another process has it
    unsupported,  // the file system has no locks
    no_file,      // the lock file can't be made: nothing else can be written here either
};

class FileLock {
  public:
    FileLock() = default;
    ~FileLock() { release(); }
    FileLock(const FileLock&) = delete;
    FileLock& operator=(const FileLock&) = delete;

    // Gives up the one it had.
    [[nodiscard]] LockOutcome take(const std::string& path, Patience patience, Sharing sharing = Sharing::alone);
    void release();
    // Whether another process holds it alone. Takes nothing and leaves no file.
    [[nodiscard]] static bool held_alone(const std::string& path);

    [[nodiscard]] bool held() const { return fd_ != -1; }
    [[nodiscard]] const std::string& path() const { return path_; }
    [[nodiscard]] Sharing sharing() const { return sharing_; }
    // After the last two: the system's words.
    [[nodiscard]] const std::string& reason() const { return reason_; }

  private:
    [[nodiscard]] bool is_named() const;

    int fd_ = -1;
    std::string path_;
    Sharing sharing_ = Sharing::alone;
    std::string reason_;
};

// flock on an open descriptor. `reason`: the system's words after `unsupported`.
[[nodiscard]] LockOutcome lock_descriptor(int fd, Patience patience, std::string& reason,
                                          Sharing sharing = Sharing::alone);

}  // namespace keel
