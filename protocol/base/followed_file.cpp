// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/followed_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace keel {

namespace {

constexpr int kAppend = O_WRONLY | O_APPEND | O_CLOEXEC | O_NOCTTY;

bool same_file(const struct stat& one, const struct stat& other) {
    return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

}  // namespace

int FollowedFile::open(const std::string& path, unsigned new_file_mode) {
    std::error_code unknown;  // of the working directory: then the name stays relative
    const std::string absolute = std::filesystem::absolute(path, unknown).string();
    const std::string& name = unknown ? path : absolute;
    if (name.size() >= sizeof(path_)) return ENAMETOOLONG;
    const int fd = ::open(name.c_str(), kAppend | O_CREAT, new_file_mode);
    if (fd < 0) return errno;
    close();
    name.copy(path_, name.size());
    path_[name.size()] = '\0';
    fd_ = fd;
    return 0;
}

void FollowedFile::close() noexcept {
    const int old = fd_.exchange(-1);
    if (old >= 0) ::close(old);
}

int FollowedFile::follow() const noexcept {
    const int fd = descriptor();
    struct stat written {};
    struct stat named {};
    if (fd < 0 || ::fstat(fd, &written) != 0 || !S_ISREG(written.st_mode)) return 0;
    const bool there = ::stat(path_, &named) == 0;
    if (!there && errno != ENOENT) return errno;
    if (there && (same_file(written, named) || !S_ISREG(named.st_mode))) return 0;
    // O_CREAT only if needed: fs.protected_regular refuses it for files of other users in /tmp.
    int anew = there ? ::open(path_, kAppend) : -1;
    if (!there || (anew < 0 && errno == ENOENT)) anew = ::open(path_, kAppend | O_CREAT, written.st_mode & 0777);
    if (anew < 0) return errno;
    const int error = ::dup3(anew, fd, O_CLOEXEC) < 0 ? errno : 0;
    ::close(anew);
    return error;
}

}  // namespace keel
