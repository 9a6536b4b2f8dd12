// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/posix_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>

namespace keel::backup::posix {

Descriptor::~Descriptor() {
    if (number_ >= 0) ::close(number_);
}

Error last_error(Bytes action, Bytes path) {
    const int number = errno;
    return Error{fmt::format("cannot {} {}: {}", action, path, std::generic_category().message(number))};
}

bool write_at(int descriptor, std::uint64_t position, Bytes bytes) {
    while (!bytes.empty()) {
        const ssize_t count = ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(position));
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return false;
        bytes.remove_prefix(static_cast<std::size_t>(count));
        position += static_cast<std::uint64_t>(count);
    }
    return true;
}

Result<std::string> read_next(const Descriptor& file, std::size_t size, Bytes path) {
    std::string bytes(size, '\0');
    std::size_t done = 0;
    while (done < size) {
        const ssize_t count = ::read(file.get(), bytes.data() + done, size - done);
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return last_error("read", path);
        if (count == 0) break;
        done += static_cast<std::size_t>(count);
    }
    bytes.resize(done);
    return bytes;
}

Status sync_directory(const std::string& path) {
    const Descriptor directory{::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    // EINVAL: some network file systems have no fsync for directories.
    if (!directory || (::fsync(directory.get()) != 0 && errno != EINVAL)) return last_error("sync", path);
    return {};
}

Result<bool> rename_exclusively(const std::string& from, const std::string& to) {
    if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return true;
    if ((errno == EINVAL || errno == ENOSYS) && ::link(from.c_str(), to.c_str()) == 0) {  // NFS lacks the flag
        ::unlink(from.c_str());
        return true;
    }
    if (errno == EEXIST) return false;
    return last_error("create", to);
}

Result<std::vector<std::string>> read_indented_lines(const std::string& path) {
    constexpr std::size_t kMaxTextBytes = 256 * 1024;
    constexpr Bytes kByteOrderMark = "\xEF\xBB\xBF";
    const Descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
    if (!file) return last_error("open", path);
    KEEL_TRY(const std::string text, read_next(file, kMaxTextBytes + 1, path));
    if (text.size() > kMaxTextBytes) return Error{fmt::format("{} has more than {} bytes", path, kMaxTextBytes)};

    std::vector<std::string> lines;
    for (std::size_t start = text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0; start < text.size();) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        lines.emplace_back(Bytes{text}.substr(start, end - start));
        start = end + 1;
    }
    return lines;
}

Result<std::vector<std::string>> read_lines(const std::string& path) {
    KEEL_TRY(std::vector<std::string> lines, read_indented_lines(path));
    for (std::string& line : lines) line = std::string{trim_blanks(line)};
    return lines;
}

Bytes trim_blanks(Bytes text) {
    constexpr Bytes kBlanks = " \t\r\n";
    const std::size_t first = text.find_first_not_of(kBlanks);
    return first == Bytes::npos ? "" : text.substr(first, text.find_last_not_of(kBlanks) + 1 - first);
}

}  // namespace keel::backup::posix
