// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <ctime>

#include "persistence/held_locks.h"

namespace keel {

LockOutcome lock_descriptor(int fd, Patience patience, std::string& reason, Sharing sharing) {
    constexpr int kTries = 100;
    const int kind = sharing == Sharing::alone ? LOCK_EX : LOCK_SH;
    for (int i = 0; i < kTries; ++i) {
        if (flock(fd, kind | LOCK_NB) == 0) return LockOutcome::taken;
        if (errno != EWOULDBLOCK && errno != EINTR) {
            reason = std::strerror(errno);
            return LockOutcome::unsupported;
        }
        if (patience == Patience::none) break;
        constexpr timespec kPause{0, 10'000'000};
        nanosleep(&kPause, nullptr);
    }
    return LockOutcome::in_use;
}

LockOutcome FileLock::take(const std::string& path, Patience patience, Sharing sharing) {
    release();
    path_ = path;
    sharing_ = sharing;
    for (;;) {
        // NFS locks exclusively only what is open for writing.
        fd_ = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
        // Left by a server that ran as another user.
        const int error = errno;
        if (fd_ == -1 && error == EACCES) fd_ = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (fd_ == -1) {
            reason_ = std::strerror(error);
            return LockOutcome::no_file;
        }
        const LockOutcome outcome = lock_descriptor(fd_, patience, reason_, sharing);
        if (outcome == LockOutcome::taken && is_named()) {
            held_lock_descriptors().push_back(fd_);
            return outcome;
        }
        if (outcome == LockOutcome::unsupported) unlink(path.c_str());
        close(fd_);
        fd_ = -1;
        if (outcome != LockOutcome::taken) return outcome;
    }
}

bool FileLock::is_named() const {
    struct stat ours {};
    struct stat named {};
    return fstat(fd_, &ours) == 0 && stat(path_.c_str(), &named) == 0 && ours.st_dev == named.st_dev &&
           ours.st_ino == named.st_ino;
}

void FileLock::release() {
    if (fd_ == -1) return;
    const bool last = sharing_ == Sharing::alone || flock(fd_, LOCK_EX | LOCK_NB) == 0;
    if (last && is_named()) unlink(path_.c_str());
    flock(fd_, LOCK_UN);  // for a child, too, that still has it
    std::erase(held_lock_descriptors(), fd_);
    close(fd_);
    fd_ = -1;
}

bool FileLock::held_alone(const std::string& path) {
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd == -1) return false;
    std::string reason;
    const LockOutcome outcome = lock_descriptor(fd, Patience::none, reason, Sharing::shared);
    close(fd);
    return outcome == LockOutcome::in_use;
}

}  // namespace keel
