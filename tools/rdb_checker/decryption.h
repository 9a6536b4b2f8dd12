// SPDX-License-Identifier: BSD-3-Clause
//
// --key-file and --decrypt of keel-check-rdb and keel-check-aof.
//
// Invariants:
//   1. The target is new, and only its owner can read it. The source does not change.
//   2. After an error no target remains. After a crash, an AOF's directory lacks its manifest, and a file its name.
#pragma once

#include <string>

#include "persistence/encryption/encrypted_file_system.h"

namespace keel::check_rdb {

// New files get the key of this file, or none if it is plain. So a repair does not change which keys the server needs.
void use_key_of(encryption::EncryptedFileSystem& files, const std::string& path);

// These print their errors to standard error, and return whether they have succeeded.

// Does nothing for an empty path.
[[nodiscard]] bool use_key_file(encryption::EncryptedFileSystem& files, const std::string& key_file);
// `is_complete`: the check has found the end of the data, so an incomplete write or zeros after it do not matter.
[[nodiscard]] bool decrypt_file(FileSystem& files, const std::string& path, const std::string& target,
                                bool is_complete = false);
[[nodiscard]] bool decrypt_aof(FileSystem& files, const std::string& manifest_path,
                               const std::string& target_directory);

}  // namespace keel::check_rdb
