// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/read_window.h"

#include <algorithm>
#include <cstring>

#include "persistence/encryption/file_format.h"

namespace keel::encryption {

Result<std::size_t> read_fully(ReadFile& file, std::span<char> to) {
    std::size_t filled = 0;
    while (filled < to.size()) {
        KEEL_TRY(const std::size_t count, file.read(to.subspan(filled)));
        if (count == 0) break;
        filled += count;
    }
    return filled;
}

Result<std::uint64_t> size_without_zeros(ReadFile& file, std::uint64_t size) {
    std::array<char, 4096> page;
    while (size > 0) {
        const std::size_t wanted = std::min<std::uint64_t>(size, page.size());
        size -= wanted;
        KEEL_TRY(file.seek(size));
        KEEL_TRY(const std::size_t count, read_fully(file, std::span{page}.first(wanted)));
        const std::size_t last = Bytes{page.data(), count}.find_last_not_of('\0');
        if (last != Bytes::npos) return size + last + 1;
    }
    return size;
}

ReadWindow::ReadWindow(std::unique_ptr<ReadFile> file, std::uint64_t size)
    : file_(std::move(file)),
      size_(size),
      buffer_(std::make_unique_for_overwrite<char[]>(std::min<std::uint64_t>(size, kMaxTransferBytes))) {}

Result<Bytes> ReadWindow::view(std::uint64_t position, std::size_t bytes) {
    if (position >= size_) return Bytes{};
    if (position < begin_ || std::min(position + bytes, size_) > end_) {
        KEEL_TRY(fill(position, bytes));
    }
    return Bytes{buffer_.get() + (position - begin_), std::min<std::uint64_t>(bytes, end_ - position)};
}

// Reads ahead only if the access is sequential.
Status ReadWindow::fill(std::uint64_t position, std::size_t bytes) {
    KEEL_CHECK(bytes <= kMaxTransferBytes);
    const std::size_t kept = position >= begin_ && position < end_ ? end_ - position : 0;
    if (kept > 0) std::memmove(buffer_.get(), buffer_.get() + (position - begin_), kept);
    begin_ = end_ = position;  // stays empty after an error
    if (kept == 0) {
        KEEL_TRY(file_->seek(position));
    }
    const std::size_t wanted = std::min<std::uint64_t>(kept > 0 ? kMaxTransferBytes : bytes, size_ - position);
    KEEL_TRY(const std::size_t count, read_fully(*file_, {buffer_.get() + kept, wanted - kept}));
    end_ += kept + count;
    return {};
}

}  // namespace keel::encryption
