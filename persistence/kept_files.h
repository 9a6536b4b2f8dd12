// SPDX-License-Identifier: BSD-3-Clause
//
// Before data that nobody read is written over or cut off, it is kept under another name:
//
//     dump.rdb                 set_aside()   ->  dump.rdb.unread, then dump.rdb.unread-2, ...
//     appendonly.aof.3.incr.aof  copy_end()  ->  appendonly.aof.3.incr.aof.cut
//
// Always true: no file that was kept earlier is replaced, and none is ever removed by keel.
#pragma once

#include <cstdint>
#include <string>

#include "persistence/file_system.h"

namespace keel {

// The file gets a second name, "<path>.<word>", which is returned: `path` can then be replaced. Where the file system
// knows no second names the file is renamed, and `path` is gone.
[[nodiscard]] Result<std::string> set_aside(FileSystem& files, const std::string& path, Bytes word);

// The same, and an error where the file system knows no second names.
[[nodiscard]] Result<std::string> add_name(FileSystem& files, const std::string& path, Bytes word);

// Copies what stands in the file from `offset` on to a new file, "<path>.<word>", which is returned; it is on the disk.
// If that part cannot be decrypted, it copies the whole file as it is.
[[nodiscard]] Result<std::string> copy_end(FileSystem& files, const std::string& path, std::uint64_t offset,
                                           Bytes word);

// The incomplete write at the end of an encrypted file.
struct TornWrite {
    std::uint64_t bytes = 0;  // on disk; 0 if there is none
    std::string copy{};       // the path, if it was kept
    std::string message{};    // for the operator
};

// Before a truncation: copies it to "<path>.torn" (docs/reference/file-formats.md), unless the file ends within its
// first record. A failure, such as a full disk, is only reported in the message.
[[nodiscard]] TornWrite keep_torn_write(FileSystem& files, const std::string& path);

}  // namespace keel
