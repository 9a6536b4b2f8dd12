// SPDX-License-Identifier: BSD-3-Clause
//
// SQLite creates a journal, or -wal and -shm files, next to a database. They get its mode, but belong to their creator.
#pragma once

#include <filesystem>

#include "protocol/base/result.h"

namespace keel::connector {

// Fails if this process cannot create those files.
[[nodiscard]] Status check_journal_directory(const std::filesystem::path& database);

// Fails if it can, and their mode or group would lock the owner of the database out. The owner is assumed to be in the
// database's group, and a default ACL to be correct.
[[nodiscard]] Status check_journal_sharing(const std::filesystem::path& database);

}  // namespace keel::connector
