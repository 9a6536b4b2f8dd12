// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/temp_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "persistence/file_system.h"

namespace keel {

Result<TempFile> TempFile::create(const std::string& directory) {
    int descriptor = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (descriptor < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {  // NFS, for example
        std::string path = directory + "/.keel-temp-XXXXXX";
        descriptor = ::mkostemp(path.data(), O_CLOEXEC);
        if (descriptor >= 0) ::unlink(path.c_str());
    }
    if (descriptor < 0) return io_error("cannot create a temporary file in", directory, errno);
    return TempFile{descriptor, directory};
}

Result<TempFile> TempFile::create_in_memory() {
    const int descriptor = ::memfd_create("keel", MFD_CLOEXEC);
    if (descriptor < 0) return io_error("cannot create a temporary file in", "memory", errno);
    return TempFile{descriptor, "memory"};
}

TempFile::TempFile(TempFile&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      directory_(std::move(other.directory_)),
      size_(other.size_.exchange(0)) {}

TempFile& TempFile::operator=(TempFile&& other) noexcept {
    TempFile taken{std::move(other)};
    std::swap(descriptor_, taken.descriptor_);
    std::swap(directory_, taken.directory_);
    size_ = taken.size();
    return *this;
}

TempFile::~TempFile() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

Status TempFile::append(Bytes bytes) {
    for (std::size_t done = 0; done < bytes.size();) {
        const ssize_t count =
            ::pwrite(descriptor_, &bytes[done], bytes.size() - done, static_cast<off_t>(size_ + done));
        if (count > 0) done += static_cast<std::size_t>(count);
        if (count >= 0 || errno == EINTR) continue;
        Error error = io_error("cannot write a temporary file in", directory_, errno);
        static_cast<void>(truncate(size_));  // frees the space of a partial write
        return error;
    }
    size_ += bytes.size();
    return {};
}

Status TempFile::truncate(std::uint64_t size) {
    if (::ftruncate(descriptor_, static_cast<off_t>(size)) != 0) {
        return io_error("cannot truncate a temporary file in", directory_, errno);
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
        if (count <= 0) return io_error("cannot read a temporary file in", directory_, errno);
        done += static_cast<std::size_t>(count);
    }
    return wanted;
}

Status TempFile::read_from(std::uint64_t position, const ByteConsumer& consume) const {
    constexpr std::uint64_t kPieceBytes = std::uint64_t{256} << 10;
    std::string buffer(std::min(kPieceBytes, size()), '\0');
    while (position < size_) {
        KEEL_TRY(const std::size_t count, read(position, buffer.data(), buffer.size()));
        KEEL_TRY(consume(Bytes{buffer.data(), count}));
        position += count;
    }
    return {};
}

}  // namespace keel
