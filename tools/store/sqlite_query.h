// SPDX-License-Identifier: BSD-3-Clause
//
// A compiled load statement. It also defines the store's ids and columns for the writer.
#pragma once

#include "tools/store/row.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

class SqliteQuery {
  public:
    [[nodiscard]] Status prepare(const SqliteConnection& db, const std::string& sql, bool is_hash);

    [[nodiscard]] sqlite3_stmt* get() const { return statement_.get(); }
    [[nodiscard]] std::vector<std::string> columns() const;
    [[nodiscard]] bool is_blob_column(Bytes name) const;
    [[nodiscard]] Status check_key(Bytes key) const { return check_id(key, id_type_.value_or(IdType::text)); }

    // These return SQLite's result code. After start(), the caller reads the rows and resets the statement.
    int start(Bytes key);
    int find(Bytes key);
    // Like a load, it takes a row of NULLs for a missing one.
    int find_value(Bytes key);
    // Binds the key to another statement, with the type under which this query finds its row.
    int bind_key(sqlite3_stmt* statement, int number, Bytes key);

  private:
    SqliteStatement statement_;
    std::optional<IdType> id_type_;
    bool tried_integer_ = false;  // in the last start()
};

}  // namespace keel::connector
