// SPDX-License-Identifier: BSD-3-Clause
//
// SQLite's storage classes. A hash has only bytes, so the class of a written value follows from the column's declared
// type, and where that leaves it open, from the value that it replaces.
#pragma once

#include "tools/store/row.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

enum class DeclaredType : std::uint8_t {
    none,
    blob,
    text,
    number,
    // SQLite gives these numeric affinity, so it would store the text 0012 as the integer 12.
    binary,  // such as VARBINARY(16)
    other,   // such as STRING or UUID
};

[[nodiscard]] DeclaredType classify_declared_type(Bytes declared);
// An Error is the reason to reject the value.
[[nodiscard]] Result<Storage> choose_storage(DeclaredType type, Storage present, Bytes value);

// `value` must stay valid while the statement runs. Returns SQLite's result code.
int bind_value(sqlite3_stmt* statement, int number, Storage storage, Bytes value);
// The current row. Binding a value with its storage class restores it exactly.
[[nodiscard]] Result<Row> read_sqlite_row(sqlite3_stmt* query);

}  // namespace keel::connector
