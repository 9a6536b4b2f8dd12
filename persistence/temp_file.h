// SPDX-License-Identifier: BSD-3-Clause
//
// A file without a name, which disappears with the process. There is no buffering, and no file position: several threads
// and forked children may read at once, also while one thread appends.
//
// An encrypted spool is for one thread at a time. Its whole blocks are on disk, at their own offsets; their tags and the
// incomplete last block are in memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "persistence/scratch_policy.h"
#include "protocol/base/result.h"

namespace keel {

using ByteConsumer = std::function<Status(Bytes)>;

class TempFile {
  public:
    [[nodiscard]] static Result<TempFile> create(const std::string& directory);
    // For keys and values: encrypted if ScratchPolicy says so, and otherwise counted there.
    [[nodiscard]] static Result<TempFile> create_spool(const std::string& directory);
    [[nodiscard]] static Result<TempFile> create_in_memory();
    TempFile(TempFile&& other) noexcept;
    TempFile& operator=(TempFile&& other) noexcept;
    ~TempFile();

    // Counts the file in ScratchPolicy::plain_files() until it is closed.
    void mark_plain() { plain_mark_ = ScratchPolicy::PlainMark{true}; }

    [[nodiscard]] std::uint64_t size() const { return size_; }
    // After an error the size is unchanged.
    [[nodiscard]] Status append(Bytes bytes);
    [[nodiscard]] Status truncate(std::uint64_t size);
    // Returns fewer than `size` bytes only at the end of the file.
    [[nodiscard]] Result<std::size_t> read(std::uint64_t position, char* buffer, std::size_t size) const;
    // Passes everything from `position` on to `consume`, in pieces.
    [[nodiscard]] Status read_from(std::uint64_t position, const ByteConsumer& consume) const;

  private:
    struct Encryption;

    TempFile(int descriptor, std::string directory);

    [[nodiscard]] Status write_at(std::uint64_t position, Bytes bytes) const;
    [[nodiscard]] Status read_at(std::uint64_t position, char* buffer, std::size_t size) const;
    [[nodiscard]] Status append_encrypted(Bytes bytes);
    [[nodiscard]] Status read_encrypted(std::uint64_t position, char* buffer, std::size_t size) const;

    int descriptor_;
    std::string directory_;
    std::atomic<std::uint64_t> size_ = 0;
    std::unique_ptr<Encryption> encryption_;
    ScratchPolicy::PlainMark plain_mark_;
};

}  // namespace keel
