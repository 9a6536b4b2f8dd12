// SPDX-License-Identifier: BSD-3-Clause
//
// Notices when a save deletes the row of another key. SQLite does that for a constraint with ON CONFLICT REPLACE, and
// does not count the row as changed. OR ABORT in the statement would prevent it, but also override the conflict
// clauses in the database's triggers.
#pragma once

#include "tools/store/sql_session.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

// Watches one execution of a statement, but not its triggers and cascades.
class ReplacementWatch {
  public:
    ReplacementWatch(sqlite3_stmt* statement, std::span<const Argument> arguments);
    ReplacementWatch(const ReplacementWatch&) = delete;
    ReplacementWatch& operator=(const ReplacementWatch&) = delete;
    ~ReplacementWatch();

    // After the statement has ended. `load` is the store's query, which names the column of the key.
    [[nodiscard]] bool has_replaced_other_row(const SqliteConnection& db, Bytes load) const;

  private:
    using Texts = std::vector<std::optional<std::string>>;

    void on_change(sqlite3* db, int operation, Bytes table);

    sqlite3_stmt* statement_;
    std::span<const Argument> arguments_;
    std::string table_;
    std::vector<Texts> deleted_;
    Texts inserted_;  // in their place
};

}  // namespace keel::connector
