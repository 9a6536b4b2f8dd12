// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/temp_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <vector>

#include "persistence/file_system.h"
#include "persistence/scratch_cipher.h"

namespace keel {

struct TempFile::Encryption {
    static constexpr std::size_t kBlockBytes = std::size_t{16} << 10;

    ScratchCipher cipher;
    std::vector<ScratchCipher::Tag> tags;  // one for each block on disk
    std::string tail;
};

TempFile::TempFile(int descriptor, std::string directory) : descriptor_(descriptor), directory_(std::move(directory)) {}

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

Result<TempFile> TempFile::create_spool(const std::string& directory) {
    KEEL_TRY(TempFile file, create(directory));
    if (ScratchPolicy::is_encrypted())
        file.encryption_ = std::make_unique<Encryption>();
    else
        file.mark_plain();
    return file;
}

Result<TempFile> TempFile::create_in_memory() {
    const int descriptor = ::memfd_create("keel", MFD_CLOEXEC);
    if (descriptor < 0) return io_error("cannot create a temporary file in", "memory", errno);
    return TempFile{descriptor, "memory"};
}

TempFile::TempFile(TempFile&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      directory_(std::move(other.directory_)),
      size_(other.size_.exchange(0)),
      encryption_(std::move(other.encryption_)),
      plain_mark_(std::move(other.plain_mark_)) {}

TempFile& TempFile::operator=(TempFile&& other) noexcept {
    TempFile taken{std::move(other)};
    std::swap(descriptor_, taken.descriptor_);
    std::swap(directory_, taken.directory_);
    std::swap(encryption_, taken.encryption_);
    std::swap(plain_mark_, taken.plain_mark_);
    size_ = taken.size();
    return *this;
}

TempFile::~TempFile() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

Status TempFile::append(Bytes bytes) {
    KEEL_TRY(encryption_ ? append_encrypted(bytes) : write_at(size_, bytes));
    size_ += bytes.size();
    return {};
}

// `position` is the end of the file on disk.
Status TempFile::write_at(std::uint64_t position, Bytes bytes) const {
    for (std::size_t done = 0; done < bytes.size();) {
        const ssize_t count =
            ::pwrite(descriptor_, &bytes[done], bytes.size() - done, static_cast<off_t>(position + done));
        if (count > 0) done += static_cast<std::size_t>(count);
        if (count >= 0 || errno == EINTR) continue;
        Error error = io_error("cannot write a temporary file in", directory_, errno);
        // Frees the space of a partial write.
        [[maybe_unused]] const int ignored = ::ftruncate(descriptor_, static_cast<off_t>(position));
        return error;
    }
    return {};
}

Status TempFile::append_encrypted(Bytes bytes) {
    constexpr std::size_t kBlockBytes = Encryption::kBlockBytes;
    auto& [cipher, tags, tail] = *encryption_;
    if (const std::size_t count = (tail.size() + bytes.size()) / kBlockBytes; count != 0) {
        const std::uint64_t position = size_ - tail.size();
        const std::size_t taken = count * kBlockBytes - tail.size();
        std::string blocks = tail;
        blocks += bytes.substr(0, taken);
        std::vector<ScratchCipher::Tag> added(count);
        for (std::size_t i = 0; i < count; ++i)
            added[i] = cipher.encrypt({&blocks[i * kBlockBytes], kBlockBytes}, {position + i * kBlockBytes});
        KEEL_TRY(write_at(position, blocks));
        tags.insert(tags.end(), added.begin(), added.end());
        tail.clear();
        bytes.remove_prefix(taken);
    }
    tail += bytes;
    return {};
}

Status TempFile::truncate(std::uint64_t size) {
    std::string tail;
    if (encryption_) {
        KEEL_CHECK(size <= size_);
        tail.resize(size % Encryption::kBlockBytes);
        KEEL_TRY(read_encrypted(size - tail.size(), tail.data(), tail.size()));
    }
    if (::ftruncate(descriptor_, static_cast<off_t>(size - tail.size())) != 0) {
        return io_error("cannot truncate a temporary file in", directory_, errno);
    }
    if (encryption_) {
        encryption_->tags.resize(size / Encryption::kBlockBytes);
        encryption_->tail = std::move(tail);
    }
    size_ = size;
    return {};
}

Result<std::size_t> TempFile::read(std::uint64_t position, char* buffer, std::size_t size) const {
    const std::size_t wanted = position < size_ ? std::min<std::uint64_t>(size, size_ - position) : 0;
    KEEL_TRY(encryption_ ? read_encrypted(position, buffer, wanted) : read_at(position, buffer, wanted));
    return wanted;
}

Status TempFile::read_at(std::uint64_t position, char* buffer, std::size_t size) const {
    for (std::size_t done = 0; done < size;) {
        const ssize_t count = ::pread(descriptor_, buffer + done, size - done, static_cast<off_t>(position + done));
        if (count < 0 && errno == EINTR) continue;
        if (count == 0) errno = EIO;
        if (count <= 0) return io_error("cannot read a temporary file in", directory_, errno);
        done += static_cast<std::size_t>(count);
    }
    return {};
}

Status TempFile::read_encrypted(std::uint64_t position, char* buffer, std::size_t size) const {
    constexpr std::size_t kBlockBytes = Encryption::kBlockBytes;
    const auto& [cipher, tags, tail] = *encryption_;
    std::string block;
    for (std::size_t done = 0; done < size;) {
        const std::uint64_t index = (position + done) / kBlockBytes;
        const bool is_on_disk = index < tags.size();
        if (is_on_disk) {
            block.resize(kBlockBytes);
            KEEL_TRY(read_at(index * kBlockBytes, block.data(), kBlockBytes));
            if (!cipher.decrypt(block, {index * kBlockBytes}, tags[index]))
                return Error{"cannot read a temporary file in " + directory_ + ": it is corrupt"};
        }
        done += (is_on_disk ? block : tail).copy(buffer + done, size - done, (position + done) % kBlockBytes);
    }
    return {};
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
