// SPDX-License-Identifier: BSD-3-Clause
//
// The compiled query that loads a row, from a load statement or a table. It also defines the store's ids and columns
// for the writer.
#pragma once

#include "tools/store/row_layout.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

// Compiles a statement of the store. In it, a name in double quotes is never taken for a string.
[[nodiscard]] Result<SqliteStatement> compile_strictly(const SqliteConnection& db, const std::string& sql);
[[nodiscard]] std::vector<std::string> column_names(sqlite3_stmt* statement);

class SqliteQuery {
  public:
    // An error names the line of the configuration.
    [[nodiscard]] Status prepare(const SqliteConnection& db, const StoreConfig& store, bool is_hash);

    [[nodiscard]] sqlite3_stmt* get() const { return statement_.get(); }
    [[nodiscard]] const RowLayout& layout() const { return layout_; }

    // These return SQLite's result code. After start(), the caller reads the rows and resets the statement.
    int start(std::span<const Bytes> key);
    // Binds a part of the key to another statement, with the type under which this query finds its row.
    int bind_key(sqlite3_stmt* statement, int number, std::size_t part, Bytes value);

  private:
    Status prepare_table(const SqliteConnection& db, const TableLine& line, bool is_hash);
    Status prepare_statement(const SqliteConnection& db, const std::string& sql, bool is_hash);

    SqliteStatement statement_;
    RowLayout layout_;
    bool is_id_untyped_ = false;  // only with a load statement
    bool tried_integer_ = false;  // in the last start()
};

}  // namespace keel::connector
