// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_query.h"

#include "protocol/base/number.h"
#include "tools/store/sqlite_catalog.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// SQLite's parameters have no type, so the id has the declared type of the column that $key is compared with.
// The authorizer reports which of the statement's tables have that column.
class IdColumn {
  public:
    explicit IdColumn(Bytes name) : name_(unquote_name(name)) {}

    static int authorize(void* context, int action, const char* table, const char* column, const char*, const char*) {
        auto& self = *static_cast<IdColumn*>(context);
        if (action == SQLITE_READ && column != nullptr && equal_nocase(column, self.name_))
            self.tables_.emplace_back(table);
        return SQLITE_OK;
    }

    // None if it is undeclared or ambiguous.
    std::optional<IdType> type(sqlite3* db) const {
        if (equal_nocase(name_, "rowid")) return IdType::integer;
        std::optional<IdType> found;
        for (const std::string& table : tables_) {
            const char* declared = nullptr;
            sqlite3_table_column_metadata(db, nullptr, table.c_str(), name_.c_str(), &declared, nullptr, nullptr,
                                          nullptr, nullptr);
            if (declared == nullptr) continue;
            const auto type = type_named(upper(declared));
            if (!type || (found && found != type)) return std::nullopt;
            found = type;
        }
        return found;
    }

    [[nodiscard]] bool has_binary_collation(sqlite3* db) const {
        bool is_known = false;
        for (const std::string& table : tables_) {
            const char* collation = nullptr;
            sqlite3_table_column_metadata(db, nullptr, table.c_str(), name_.c_str(), nullptr, &collation, nullptr,
                                          nullptr, nullptr);
            if (collation != nullptr && !equal_nocase(collation, "binary")) return false;
            is_known |= collation != nullptr;
        }
        return is_known;
    }

  private:
    static std::optional<IdType> type_named(Bytes declared) {
        const auto has = [declared](Bytes part) { return declared.find(part) != Bytes::npos; };
        if (has("INT") || has("NUMERIC")) return IdType::integer;
        if (has("CHAR") || has("TEXT")) return IdType::text;
        return has("BLOB") ? std::optional{IdType::binary} : std::nullopt;
    }

    std::string name_;
    std::vector<std::string> tables_;
};

}  // namespace

// SQLITE_DBCONFIG_DQS_DML would also affect the database's own views and triggers.
Result<SqliteStatement> compile_strictly(const SqliteConnection& db, const std::string& sql) {
    auto compiled = db.compile(Statement{sql}.with_backticks().c_str());
    if (compiled || !db.compile(sql.c_str())) return compiled;
    return Error{fmt::format("{}; if it is a string, write it in single quotes", compiled.error().text())};
}

std::vector<std::string> column_names(sqlite3_stmt* statement) {
    std::vector<std::string> names(static_cast<std::size_t>(sqlite3_column_count(statement)));
    int i = 0;
    for (std::string& name : names) name = sqlite3_column_name(statement, i++);
    return names;
}

Status SqliteQuery::prepare(const SqliteConnection& db, const StoreConfig& store, bool is_hash) {
    return store.load.place.locate(store.has_table() ? prepare_table(db, store.table, is_hash)
                                                     : prepare_statement(db, store.load.sql, is_hash));
}

Status SqliteQuery::prepare_table(const SqliteConnection& db, const TableLine& line, bool is_hash) {
    KEEL_TRY(layout_, read_sqlite_layout(db, line, is_hash));
    KEEL_TRY(statement_, compile_strictly(db, layout_.sql));
    return {};
}

Status SqliteQuery::prepare_statement(const SqliteConnection& db, const std::string& sql, bool is_hash) {
    IdColumn column{Statement{sql}.key_column()};
    sqlite3_set_authorizer(db.get(), IdColumn::authorize, &column);
    auto compiled = compile_strictly(db, sql);
    sqlite3_set_authorizer(db.get(), nullptr, nullptr);
    KEEL_TRY(statement_, std::move(compiled));
    if (sqlite3_stmt_readonly(get()) == 0) return kNotAQuery;
    if (sqlite3_bind_parameter_count(get()) != 1) return kOtherParameter;
    const std::vector<std::string> names = column_names(get());
    KEEL_TRY(check_columns(names, is_hash));

    const std::optional<IdType> type = column.type(db.get());
    is_id_untyped_ = !type;
    const RowLayout::Id id{.type = type.value_or(IdType::text),
                           .is_exact = type && (type != IdType::text || column.has_binary_collation(db.get()))};
    const LoadForm form{sql};
    layout_ = RowLayout::of_statement(form, names, id, Driver::sqlite, is_hash);
    if (!compile_strictly(db, layout_.sql)) layout_.drop_spellings(form);
    KEEL_TRY(statement_, compile_strictly(db, layout_.sql));  // removing the authorizer has expired the first one
    return {};
}

int SqliteQuery::start(std::span<const Bytes> key) {
    for (std::size_t i = 0; i < key.size(); ++i) {
        const int bound = bind_bytes(get(), static_cast<int>(i) + 1, key[i], layout_.id_types[i] == IdType::binary);
        if (bound != SQLITE_OK) return bound;
    }
    const int code = sqlite3_step(get());
    // In a column without a type, 7 differs from '7'.
    const auto number = code == SQLITE_DONE && is_id_untyped_ ? parse_integer(key[0]) : std::nullopt;
    tried_integer_ = number.has_value();
    if (!number) return code;
    sqlite3_reset(get());
    sqlite3_bind_int64(get(), 1, *number);
    return sqlite3_step(get());
}

int SqliteQuery::bind_key(sqlite3_stmt* statement, int number, std::size_t part, Bytes value) {
    const auto integer = parse_integer(value);
    bool is_integer = layout_.id_types[part] == IdType::integer;
    if (integer && is_id_untyped_) {
        const int code = start({&value, 1});
        sqlite3_reset(get());
        if (code != SQLITE_ROW && code != SQLITE_DONE) return code;
        is_integer = code == SQLITE_ROW && tried_integer_;
    }
    return integer && is_integer ? sqlite3_bind_int64(statement, number, *integer)
                                 : bind_bytes(statement, number, value, layout_.id_types[part] == IdType::binary);
}

}  // namespace keel::connector
