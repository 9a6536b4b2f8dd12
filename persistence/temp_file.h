// SPDX-License-Identifier: BSD-3-Clause
//
// A file without a name, which disappears with the process. There is no buffering, and no file position: several threads
// and forked children may read at once, also while one thread appends.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include "protocol/base/result.h"

namespace keel {

using ByteConsumer = std::function<Status(Bytes)>;

class TempFile {
  public:
    [[nodiscard]] static Result<TempFile> create(const std::string& directory);
    [[nodiscard]] static Result<TempFile> create_in_memory();
    TempFile(TempFile&& other) noexcept;
    TempFile& operator=(TempFile&& other) noexcept;
    ~TempFile();

    [[nodiscard]] std::uint64_t size() const { return size_; }
    // After an error the size is unchanged.
    [[nodiscard]] Status append(Bytes bytes);
    [[nodiscard]] Status truncate(std::uint64_t size);
    // Returns fewer than `size` bytes only at the end of the file.
    [[nodiscard]] Result<std::size_t> read(std::uint64_t position, char* buffer, std::size_t size) const;
    // Passes everything from `position` on to `consume`, in pieces.
    [[nodiscard]] Status read_from(std::uint64_t position, const ByteConsumer& consume) const;

  private:
    TempFile(int descriptor, std::string directory) : descriptor_(descriptor), directory_(std::move(directory)) {}

    int descriptor_;
    std::string directory_;
    std::atomic<std::uint64_t> size_ = 0;
};

}  // namespace keel
