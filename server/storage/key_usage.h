// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the data files of a server, and reads from their headers which encryption keys they use. It changes no file,
// needs no key, and may run on any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "persistence/aof/folder.h"
#include "persistence/encryption/encrypted_file_system.h"

namespace keel {

struct DataPaths {
    std::string directory;
    std::string snapshot_name;
    aof::Folder aof;  // outside `directory` if that has changed while the AOF was open
    bool is_aof_enabled = false;
};

struct DataFile {
    // Startup reads all but `other`: a disabled AOF, and history, temporary, .unread and .cut files.
    enum class Use : std::uint8_t { snapshot, aof, other };

    std::string path;
    Use use = Use::other;
    std::optional<encryption::KeyId> key{};  // none if it is plain or unreadable
    std::string error{};                     // why the file, manifest or directory is unreadable

    bool operator==(const DataFile&) const = default;
};

// Without empty files, which take the key that is current at their first write.
[[nodiscard]] std::vector<DataFile> scan_key_usage(encryption::EncryptedFileSystem& files, const DataPaths& paths);

}  // namespace keel
