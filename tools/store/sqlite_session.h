// SPDX-License-Identifier: BSD-3-Clause
//
// The statements of an SQLite writer, compiled for one version of the schema. Each runs when it is added.
#pragma once

#include "tools/store/sql_session.h"
#include "tools/store/sqlite_query.h"
#include "tools/store/sqlite_values.h"

namespace keel::connector {

class SqliteSession final : public SqlSession {
  public:
    explicit SqliteSession(const SqliteConnection& db) : db_(db) {}

    [[nodiscard]] Status open(const StoreConfig& store, bool is_hash);
    [[nodiscard]] const RowLayout& layout() const { return load_.layout(); }
    void begin_batch(std::size_t rows) {
        results_.clear();
        results_.reserve(rows);
    }
    // Whether an Error was caused by the database, and not by a row.
    [[nodiscard]] bool has_failed() const { return has_failed_; }

    Result<Handle> prepare(const std::string& sql) override;
    std::optional<Handle> prepare_locking(const std::string& query) override;
    std::vector<std::string> inserted_columns(const std::string& table, std::size_t count) override;
    [[nodiscard]] bool needs_present_value(std::size_t field) const override;
    Status add(Handle statement, std::span<const Argument> arguments, bool is_query) override;
    Result<std::vector<SqlResult>> flush() override { return std::exchange(results_, {}); }

  private:
    Status bind(sqlite3_stmt* statement, int number, const Argument& argument);
    Error error_of(int code);

    const SqliteConnection& db_;
    bool is_hash_ = false;
    bool has_failed_ = false;
    bool may_replace_ = false;
    SqliteQuery load_;
    std::vector<DeclaredType> types_;  // of the fields
    std::vector<SqliteStatement> statements_;
    std::vector<SqlResult> results_;
};

}  // namespace keel::connector
