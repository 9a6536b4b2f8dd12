// SPDX-License-Identifier: BSD-3-Clause
//
// SQLite creates a journal, or -wal and -shm files, next to a database. They get its mode, but belong to their creator.
#pragma once

#include <filesystem>

#include "protocol/base/result.h"

namespace keel::connector {

// Fails if this process cannot create those files.
[[nodiscard]] Status check_journal_directory(const std::filesystem::path& database);

// Fails if it can, and they would lock the owner of the database out.
[[nodiscard]] Status check_journal_sharing(const std::filesystem::path& database);

}  // namespace keel::connector
