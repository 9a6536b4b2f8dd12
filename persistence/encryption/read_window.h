// SPDX-License-Identifier: BSD-3-Clause
//
// Buffered random access to the bytes of an encrypted file as they are on disk.
#pragma once

#include "persistence/file_system.h"

namespace keel::encryption {

// Reads until `to` is full or the file ends, and returns the number of bytes.
[[nodiscard]] Result<std::size_t> read_fully(ReadFile& file, std::span<char> to);

// The size of a file without the zeros at its end, which a power loss can leave.
[[nodiscard]] Result<std::uint64_t> size_without_zeros(ReadFile& file, std::uint64_t size);

class ReadWindow {
  public:
    // Only the first `size` bytes of the file are read.
    ReadWindow(std::unique_ptr<ReadFile> file, std::uint64_t size);

    // Returns `bytes` bytes, at most kMaxTransferBytes, or fewer at the end of the file. Valid until the next call.
    [[nodiscard]] Result<Bytes> view(std::uint64_t position, std::size_t bytes);

    [[nodiscard]] std::uint64_t size() const { return size_; }
    [[nodiscard]] const std::string& path() const { return file_->path(); }

  private:
    [[nodiscard]] Status fill(std::uint64_t position, std::size_t bytes);

    std::unique_ptr<ReadFile> file_;
    std::uint64_t size_;
    std::unique_ptr<char[]> buffer_;
    std::uint64_t begin_ = 0;  // the positions of the buffered bytes
    std::uint64_t end_ = 0;    // and of the file, if there are any
};

}  // namespace keel::encryption
