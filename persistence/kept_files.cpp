// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/kept_files.h"

#include <fmt/core.h>

namespace keel {

namespace {

Result<std::string> unused_name(FileSystem& files, const std::string& path, Bytes word) {
    std::string name = fmt::format("{}.{}", path, word);
    for (int number = 2;; ++number) {
        KEEL_TRY(const bool taken, files.exists(name));
        if (!taken) return name;
        name = fmt::format("{}.{}-{}", path, word, number);
    }
}

Status copy(ReadFile& from, AppendFile& to) {
    constexpr std::size_t kPiece = 256 * 1024;
    std::string piece(kPiece, '\0');
    for (;;) {
        KEEL_TRY(const std::size_t got, from.read(piece));
        if (got == 0) return to.sync();
        KEEL_TRY(append_all(to, Bytes{piece}.substr(0, got)));
    }
}

}  // namespace

Result<std::string> add_name(FileSystem& files, const std::string& path, Bytes word) {
    KEEL_TRY(std::string name, unused_name(files, path, word));
    KEEL_TRY(files.link(path, name));
    KEEL_TRY(files.sync_folder(folder_of(path)));
    return name;
}

Result<std::string> set_aside(FileSystem& files, const std::string& path, Bytes word) {
    if (auto linked = add_name(files, path, word)) return linked;
    KEEL_TRY(std::string name, unused_name(files, path, word));
    KEEL_TRY(files.rename(path, name));
    KEEL_TRY(files.sync_folder(folder_of(path)));
    return name;
}

Result<std::string> copy_end(FileSystem& files, const std::string& path, std::uint64_t offset, Bytes word) {
    KEEL_TRY(std::string name, unused_name(files, path, word));
    KEEL_TRY(const auto from, files.open_read(path));
    KEEL_TRY(from->seek(offset));
    KEEL_TRY(const auto to, files.create(name));
    Status copied = copy(*from, *to);
    if (copied) copied = files.sync_folder(folder_of(path));
    if (!copied) {
        static_cast<void>(files.remove(name));
        if (is_corruption(copied.error())) return copy_end(files.underlying(), path, 0, word);
        return std::move(copied).error();
    }
    return name;
}

}  // namespace keel
