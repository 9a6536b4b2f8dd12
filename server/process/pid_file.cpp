// SPDX-License-Identifier: BSD-3-Clause
#include "server/process/pid_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

namespace keel {

namespace {

std::string our_line() { return fmt::format("{}\n", ::getpid()); }

// The beginning of a file, which is all of a process id.
std::string beginning_of(int fd) {
    std::array<char, 32> text;
    const ssize_t size = ::pread(fd, text.data(), text.size(), 0);
    return {text.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
}

bool is_process_id(Bytes text) { return text.find_first_not_of("0123456789 \t\r\n") == Bytes::npos; }

Error last_error() { return Error{std::string{std::strerror(errno)}}; }

}  // namespace

Status write_pid_file(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) return last_error();
    Status written;
    const std::string line = our_line();
    if (!is_process_id(beginning_of(fd))) {
        written = Error{"the file exists and does not contain a process ID"};
    } else if (::ftruncate(fd, 0) != 0 ||
               ::pwrite(fd, line.data(), line.size(), 0) != static_cast<ssize_t>(line.size())) {
        written = last_error();
    }
    ::close(fd);
    return written;
}

void remove_pid_file(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    const bool ours = beginning_of(fd) == our_line();
    ::close(fd);
    if (ours) ::unlink(path.c_str());
}

}  // namespace keel
