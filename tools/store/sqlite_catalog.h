// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the table of a `table` line from SQLite's catalog.
#pragma once

#include "tools/store/row_layout.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

// No key or fields are chosen.
[[nodiscard]] Result<Table> read_sqlite_columns(const SqliteConnection& db, const std::string& name);
[[nodiscard]] Result<RowLayout> read_sqlite_layout(const SqliteConnection& db, const TableLine& line, bool is_hash);

}  // namespace keel::connector
