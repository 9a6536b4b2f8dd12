// SPDX-License-Identifier: BSD-3-Clause
//
// Notices when a constraint with ON CONFLICT REPLACE makes a save delete another key's row, reset columns of its own,
// or run ON DELETE actions. SQLite does not count the deleted row as changed. OR ABORT in the statement would prevent the
// deletion, but also override the conflict clauses in the database's triggers.
#pragma once

#include "tools/store/row_layout.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

// Watches one execution of a statement, but not its triggers.
class ReplacementWatch {
  public:
    // False if neither the store's statements nor the present schema can replace a row.
    [[nodiscard]] static Result<bool> is_needed(const SqliteConnection& db, const StoreConfig& store);

    explicit ReplacementWatch(sqlite3_stmt* statement);
    ReplacementWatch(const ReplacementWatch&) = delete;
    ReplacementWatch& operator=(const ReplacementWatch&) = delete;
    ~ReplacementWatch();

    // After the statement has ended. An Error is the reason to roll it back.
    [[nodiscard]] Status check(const SqliteConnection& db, const RowLayout& layout) const;

  private:
    using Values = std::vector<std::optional<std::string>>;

    void on_change(sqlite3* db, int operation, Bytes table);

    sqlite3_stmt* statement_;
    std::string table_;
    std::size_t deletions_ = 0;
    bool has_replaced_ = false;   // a row was written after a deletion
    std::string cascaded_table_;  // changed by a foreign key between those two
    Values deleted_;
    std::vector<bool> had_default_;  // for each column: it was added after the deleted row was written
    Values inserted_;                // empty after an UPDATE
};

}  // namespace keel::connector
