// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/temp_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "tools/backup/store/posix_file.h"

namespace keel::backup {

Result<TempFile> TempFile::create(const std::string& directory) {
    int descriptor = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (descriptor < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {  // NFS, for example
        std::string path = directory + "/.keel-backup-XXXXXX";
        descriptor = ::mkostemp(path.data(), O_CLOEXEC);
        if (descriptor >= 0) ::unlink(path.c_str());
    }
    if (descriptor < 0) return posix::last_error("create a temporary file in", directory);
    return TempFile{descriptor, directory};
}

Result<TempFile> TempFile::create_in_memory() {
    const int descriptor = ::memfd_create("keel-backup", MFD_CLOEXEC);
    if (descriptor < 0) return posix::last_error("create a temporary file in", "memory");
    return TempFile{descriptor, "memory"};
}

TempFile::TempFile(TempFile&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      directory_(std::move(other.directory_)),
      size_(std::exchange(other.size_, 0)) {}

TempFile& TempFile::operator=(TempFile&& other) noexcept {
    TempFile taken{std::move(other)};
    std::swap(descriptor_, taken.descriptor_);
    std::swap(directory_, taken.directory_);
    std::swap(size_, taken.size_);
    return *this;
}

TempFile::~TempFile() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

Status TempFile::append(Bytes bytes) {
    if (!posix::write_at(descriptor_, size_, bytes)) {
        Error error = posix::last_error("write a temporary file in", directory_);
        static_cast<void>(truncate(size_));  // frees the space of a partial write
        return error;
    }
    size_ += bytes.size();
    return {};
}

Status TempFile::truncate(std::uint64_t size) {
    if (::ftruncate(descriptor_, static_cast<off_t>(size)) != 0) {
        return posix::last_error("truncate a temporary file in", directory_);
    }
    size_ = size;
    return {};
}

Result<std::size_t> TempFile::read(std::uint64_t position, char* buffer, std::size_t size) const {
    const std::size_t wanted = position < size_ ? std::min<std::uint64_t>(size, size_ - position) : 0;
    for (std::size_t done = 0; done < wanted;) {
        const ssize_t count = ::pread(descriptor_, buffer + done, wanted - done, static_cast<off_t>(position + done));
        if (count < 0 && errno == EINTR) continue;
        if (count == 0) errno = EIO;
        if (count <= 0) return posix::last_error("read a temporary file in", directory_);
        done += static_cast<std::size_t>(count);
    }
    return wanted;
}

Status TempFile::read_from(std::uint64_t position, const ByteConsumer& consume) const {
    std::string buffer(std::min<std::uint64_t>(posix::kCopyBytes, size_), '\0');
    while (position < size_) {
        KEEL_TRY(const std::size_t count, read(position, buffer.data(), buffer.size()));
        KEEL_TRY(consume(Bytes{buffer.data(), count}));
        position += count;
    }
    return {};
}

}  // namespace keel::backup
