// SPDX-License-Identifier: BSD-3-Clause
//
// The table or view of a `table` line, as the database's catalog describes it.
#pragma once

#include "tools/store/row.h"

namespace keel::connector {

struct TableColumn {
    std::string name{};
    std::string type{};
    std::size_t key_position = 0;  // in the primary key, from 1
    bool is_generated = false;     // the database refuses a value for it
    bool is_nullable = true;
    std::string default_sql{};  // for an UPDATE; empty if there is no default
    bool may_select = true;
    bool may_insert = true;
    bool may_update = true;

    bool operator==(const TableColumn&) const = default;
};

struct Table {
    // ---- From the catalog.
    std::string name{};  // as in SQL
    std::vector<TableColumn> columns{};
    bool allows_upsert = false;  // on the key
    bool is_view = false;
    bool counts_rows = true;  // SQLite reports no changed rows for a view

    // ---- From choose_columns(). The numbers are indexes of `columns`.
    std::vector<std::size_t> key{};
    std::vector<std::size_t> fields{};
    std::vector<std::string> missing{};  // listed in the line, but not in the table

    bool operator==(const Table&) const = default;

    // A hash has the key's columns too, so that a row is never empty.
    [[nodiscard]] Status choose_columns(const TableLine& line, bool is_hash);
    // As in SQL.
    [[nodiscard]] std::vector<std::string> key_names() const;
};

// Connects, and reads the table of a store. An error names its line.
[[nodiscard]] Result<Table> inspect_sqlite_table(const StoreConfig& store, const StoreDescription& description);
[[nodiscard]] Result<Table> inspect_postgres_table(const StoreConfig& store, const StoreDescription& description);

}  // namespace keel::connector
