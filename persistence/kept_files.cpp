// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/kept_files.h"

#include <fmt/core.h>

#include <algorithm>

#include "persistence/encryption/file_format.h"
#include "persistence/encryption/read_window.h"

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

// Creates a file of `prefix` and the rest of `from`. After an error it does not exist.
Status create_copy(FileSystem& files, const std::string& name, Bytes prefix, ReadFile& from) {
    KEEL_TRY(const auto to, files.create(name));
    Status copied = append_all(*to, prefix);
    if (copied) copied = copy(from, *to);
    if (copied) copied = files.sync_folder(folder_of(name));
    if (!copied) static_cast<void>(files.remove(name));
    return copied;
}

// Returns the path of the copy, or an empty one if there is too little to keep.
Result<std::string> copy_torn_write(FileSystem& disk, const std::string& path, std::uint64_t torn_bytes) {
    using encryption::kFileHeaderBytes;
    KEEL_TRY(const auto from, disk.open_read(path));
    KEEL_TRY(const std::uint64_t size, from->size());
    const auto position = std::max<std::uint64_t>(size - torn_bytes, kFileHeaderBytes);
    if (position + encryption::kRecordHeaderBytes > size) return std::string{};
    std::string prefix(kFileHeaderBytes + sizeof position, '\0');
    KEEL_TRY(encryption::read_fully(*from, prefix));
    store_le(&prefix[kFileHeaderBytes], position);
    std::string record_header(encryption::kRecordHeaderBytes, '\0');
    KEEL_TRY(from->seek(position));
    KEEL_TRY(encryption::read_fully(*from, record_header));
    const auto first = encryption::Record::parse(record_header, position);
    if (!first || first->end_position() - sizeof encryption::kRecordEndMark > size) return std::string{};
    KEEL_TRY(from->seek(position - encryption::kTrailerBytes));
    KEEL_TRY(std::string name, unused_name(disk, path, "torn"));
    KEEL_TRY(create_copy(disk, name, prefix, *from));
    return name;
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
    if (Status copied = create_copy(files, name, {}, *from); !copied) {
        if (is_corruption(copied.error())) return copy_end(files.underlying(), path, 0, word);
        return std::move(copied).error();
    }
    return name;
}

TornWrite keep_torn_write(FileSystem& files, const std::string& path) {
    const auto file = files.open_read(path);
    TornWrite torn{.bytes = file ? (*file)->torn_bytes() : 0};
    if (torn.bytes == 0) return torn;
    torn.message = fmt::format("Removing an incomplete encrypted write of {} bytes from {}", torn.bytes, path);
    if (auto kept = copy_torn_write(files.underlying(), path, torn.bytes); !kept) {
        torn.message += fmt::format(". It could not be kept: {}", kept.error().text());
    } else if (!kept->empty()) {
        torn.copy = *std::move(kept);
        torn.message += ". It is kept as " + torn.copy;
    }
    return torn;
}

}  // namespace keel
