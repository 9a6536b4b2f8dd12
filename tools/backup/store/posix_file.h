// SPDX-License-Identifier: BSD-3-Clause
//
// File descriptors, with errors that name the path.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/result.h"

namespace keel::backup::posix {

inline constexpr std::size_t kCopyBytes = 256 * 1024;

// Owns the result of open(), which may be -1.
class Descriptor {
  public:
    explicit Descriptor(int number) : number_(number) {}
    Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
    ~Descriptor();

    explicit operator bool() const { return number_ >= 0; }
    [[nodiscard]] int get() const { return number_; }

  private:
    int number_;
};

// "cannot ACTION PATH: " and the text of errno.
Error last_error(Bytes action, Bytes path);

// False: see errno.
[[nodiscard]] bool write_at(int descriptor, std::uint64_t position, Bytes bytes);
// Returns fewer than `size` bytes only at the end of the file.
[[nodiscard]] Result<std::string> read_next(const Descriptor& file, std::size_t size, Bytes path);
[[nodiscard]] Status sync_directory(const std::string& path);
// False: `to` exists.
[[nodiscard]] Result<bool> rename_exclusively(const std::string& from, const std::string& to);

// The lines of a small text file or pipe, without a byte order mark and line feeds.
[[nodiscard]] Result<std::vector<std::string>> read_indented_lines(const std::string& path);
// The same without surrounding blanks.
[[nodiscard]] Result<std::vector<std::string>> read_lines(const std::string& path);
[[nodiscard]] Bytes trim_blanks(Bytes text);

}  // namespace keel::backup::posix
