// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_query.h"

#include "protocol/base/number.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// SQLite's parameters have no type, so the id has the declared type of the column that $key is compared with.
// The authorizer reports which of the statement's tables have that column.
class IdColumn {
  public:
    explicit IdColumn(Bytes name)
        : name_(name.starts_with('"') || name.starts_with('`') ? name.substr(1, name.size() - 2) : name) {}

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

Status SqliteQuery::prepare(const SqliteConnection& db, const std::string& sql, bool is_hash) {
    IdColumn id{Statement{sql}.key_column()};
    sqlite3_set_authorizer(db.get(), IdColumn::authorize, &id);
    auto compiled = db.compile(sql.c_str());
    sqlite3_set_authorizer(db.get(), nullptr, nullptr);
    KEEL_TRY(statement_, std::move(compiled));
    if (sqlite3_stmt_readonly(get()) == 0) return kNotAQuery;
    if (sqlite3_bind_parameter_count(get()) != 1) return kOtherParameter;
    id_type_ = id.type(db.get());
    return check_columns(columns(), is_hash);
}

std::vector<std::string> SqliteQuery::columns() const {
    std::vector<std::string> names(static_cast<std::size_t>(sqlite3_column_count(get())));
    int i = 0;
    for (std::string& name : names) name = sqlite3_column_name(get(), i++);
    return names;
}

bool SqliteQuery::is_blob_column(Bytes name) const {
    for (int i = 0; i < sqlite3_column_count(get()); ++i) {
        const char* const declared = sqlite3_column_decltype(get(), i);
        if (sqlite3_column_name(get(), i) == name && declared != nullptr)
            return upper(declared).find("BLOB") != std::string::npos;
    }
    return false;
}

int SqliteQuery::start(Bytes key) {
    if (const int bound = bind_bytes(get(), 1, key, id_type_ == IdType::binary); bound != SQLITE_OK) return bound;
    const int code = sqlite3_step(get());
    // In a column without a type, 7 differs from '7'.
    const auto number = code == SQLITE_DONE && !id_type_ ? parse_integer(key) : std::nullopt;
    tried_integer_ = number.has_value();
    if (!number) return code;
    sqlite3_reset(get());
    sqlite3_bind_int64(get(), 1, *number);
    return sqlite3_step(get());
}

int SqliteQuery::find(Bytes key) {
    const int code = start(key);
    sqlite3_reset(get());
    return code;
}

int SqliteQuery::find_value(Bytes key) {
    const int code = start(key);
    bool has_value = false;
    for (int i = 0; i < sqlite3_data_count(get()); ++i) has_value |= sqlite3_column_type(get(), i) != SQLITE_NULL;
    sqlite3_reset(get());
    return code == SQLITE_ROW && !has_value ? SQLITE_DONE : code;
}

int SqliteQuery::bind_key(sqlite3_stmt* statement, int number, Bytes key) {
    const auto integer = parse_integer(key);
    bool is_integer = id_type_ == IdType::integer;
    if (integer && !id_type_) {
        const int code = find(key);
        if (code != SQLITE_ROW && code != SQLITE_DONE) return code;
        is_integer = code == SQLITE_ROW && tried_integer_;
    }
    return integer && is_integer ? sqlite3_bind_int64(statement, number, *integer)
                                 : bind_bytes(statement, number, key, id_type_ == IdType::binary);
}

}  // namespace keel::connector
