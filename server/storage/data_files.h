// SPDX-License-Identifier: BSD-3-Clause
//
// The file system for snapshots and the AOF. Files without keys or values, such as nodes.conf, use system_files().
#pragma once

#include "persistence/file_system.h"

namespace keel {

// Encrypts with the keys that FileEncryption has set. It is never destroyed, because threads may outlive the server.
[[nodiscard]] FileSystem& data_files();

}  // namespace keel
