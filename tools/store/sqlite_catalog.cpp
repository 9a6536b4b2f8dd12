// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_catalog.h"

#include "protocol/base/number.h"
#include "tools/store/clauses.h"
#include "tools/store/sqlite_values.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// `hidden` is 1 for a hidden column of a virtual table, and more for a generated column.
constexpr char kSqliteColumnsSql[] = R"(SELECT name, type, pk, hidden > 1, "notnull",
    EXISTS (SELECT 1 FROM sqlite_master WHERE name = ?1 COLLATE NOCASE AND type = 'view'), dflt_value
    FROM pragma_table_xinfo(?1) WHERE hidden <> 1 ORDER BY cid)";

// After DEFAULT, a name stands for a string.
std::string default_expression(const std::string& text) {
    const bool is_keyword =
        is_one_of(text, {"null", "true", "false", "current_time", "current_date", "current_timestamp"});
    if (!is_keyword && is_qualified_name(Statement{text}.tokens())) return quote_name(unquote_name(text), '\'');
    return fmt::format("({}\n)", text);  // it may end with a comment
}

RowLayout::Id sqlite_id_of(const SqliteConnection& db, const std::string& table, const TableColumn& column) {
    if (upper(column.type).find("INT") != std::string::npos) return {.type = IdType::integer};
    const DeclaredType type = classify_declared_type(column.type);
    if (type == DeclaredType::blob || type == DeclaredType::binary) return {.type = IdType::binary};
    const char* collation = nullptr;
    sqlite3_table_column_metadata(db.get(), nullptr, table.c_str(), column.name.c_str(), nullptr, &collation, nullptr,
                                  nullptr, nullptr);
    return {.is_exact = type == DeclaredType::text && collation != nullptr && equal_nocase(collation, "binary"),
            .may_be_integer = type == DeclaredType::none};
}

}  // namespace

Result<Table> read_sqlite_columns(const SqliteConnection& db, const std::string& name) {
    KEEL_TRY(const SqliteStatement query, db.compile(kSqliteColumnsSql));
    Table table{.name = quote_name(name), .allows_upsert = true};
    int code = bind_bytes(query.get(), 1, name, false);
    if (code != SQLITE_OK) return db.last_error();
    while ((code = sqlite3_step(query.get())) == SQLITE_ROW) {
        KEEL_TRY(const Row row, read_sqlite_row(query.get()));
        table.columns.push_back({.name = row[0].value.value_or(""),
                                 .type = row[1].value.value_or(""),
                                 .key_position = parse_unsigned(row[2].value.value_or("")).value_or(0),
                                 .is_generated = row[3].value == "1",
                                 .is_nullable = row[4].value == "0",
                                 .default_sql = row[6].value ? default_expression(*row[6].value) : ""});
        table.is_view = row[5].value == "1";
        table.counts_rows = !table.is_view;
    }
    if (code != SQLITE_DONE) return db.last_error();
    if (table.columns.empty()) return Error{fmt::format("the database has no table or view {}", table.name)};
    return table;
}

Result<RowLayout> read_sqlite_layout(const SqliteConnection& db, const TableLine& line, bool is_hash) {
    if (line.name.size() > 1 && !equal_nocase(line.name[0], "main")) return Error{"SQLite has only the schema main"};
    KEEL_TRY(Table table, read_sqlite_columns(db, line.name.back()));
    KEEL_TRY(table.choose_columns(line, is_hash));
    std::vector<RowLayout::Id> ids;
    for (const std::size_t index : table.key) {
        ids.push_back(sqlite_id_of(db, line.name.back(), table.columns[index]));
        if (ids.back().may_be_integer) table.allows_upsert = false;  // '7' does not conflict with 7
    }
    return RowLayout::of_table(std::move(table), ids, Driver::sqlite);
}

Result<Table> inspect_sqlite_table(const StoreConfig& store, const StoreDescription& description) {
    SqliteConnection db;
    KEEL_TRY(store.place.locate(db.open(store.location, description)));
    KEEL_TRY(RowLayout layout, store.load.place.locate(read_sqlite_layout(db, store.table, description.is_hash)));
    return std::move(layout.table).value_or(Table{});
}

}  // namespace keel::connector
