// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_session.h"

#include "tools/store/sqlite_replacement.h"
#include "tools/store/statement.h"

namespace keel::connector {

Status SqliteSession::open(const StoreConfig& store, bool is_hash) {
    is_hash_ = is_hash;
    KEEL_TRY(load_.prepare(db_, store, is_hash));
    KEEL_TRY(may_replace_, ReplacementWatch::is_needed(db_, store));
    for (std::size_t i = 0; i < layout().fields.size(); ++i) {
        const char* const declared = sqlite3_column_decltype(load_.get(), static_cast<int>(i));
        types_.push_back(classify_declared_type(declared != nullptr ? declared : ""));
    }
    return {};
}

Result<SqlSession::Handle> SqliteSession::prepare(const std::string& sql) {
    KEEL_TRY(SqliteStatement compiled, compile_strictly(db_, sql));
    if (sql != layout().sql &&
        (sqlite3_stmt_readonly(compiled.get()) != 0 || sqlite3_stmt_isexplain(compiled.get()) != 0))
        return Error{"the statement must change the database"};
    const std::vector<std::string> names = Statement{sql}.parameters();
    const auto count = static_cast<std::size_t>(sqlite3_bind_parameter_count(compiled.get()));
    for (std::size_t i = 0; i < std::max(count, names.size()); ++i) {
        const char* const name = sqlite3_bind_parameter_name(compiled.get(), static_cast<int>(i) + 1);
        if (name == nullptr || i >= names.size() || names[i] != name)
            return Error{fmt::format("the parameter {} is not $key, or $ and a column of the load statement",
                                     name != nullptr ? name : "?")};
    }
    statements_.push_back(std::move(compiled));
    return statements_.size() - 1;
}

// The transaction holds the lock of the whole file.
std::optional<SqlSession::Handle> SqliteSession::prepare_locking(const std::string&) { return std::nullopt; }

// With fewer values than columns, some column is generated, and the positions are unknown.
std::vector<std::string> SqliteSession::inserted_columns(const std::string& table, std::size_t count) {
    const auto query = compile_strictly(db_, "SELECT * FROM " + table);
    std::vector<std::string> names = query ? column_names(query->get()) : std::vector<std::string>{};
    if (names.size() != count) names.clear();
    return names;
}

// A string in a BLOB column is saved as a BLOB, without reading the value that it replaces.
bool SqliteSession::needs_present_value(std::size_t field) const {
    const DeclaredType type = types_[field];
    return type != DeclaredType::text && type != DeclaredType::number && (is_hash_ || type != DeclaredType::blob);
}

Status SqliteSession::add(Handle statement, std::span<const Argument> arguments, bool is_query) {
    sqlite3_stmt* const compiled = statements_[statement].get();
    int number = 0;
    for (const Argument& argument : arguments) {
        KEEL_TRY(bind(compiled, ++number, argument));
    }
    SqlResult& result = results_.emplace_back();
    std::optional<ReplacementWatch> watch;
    if (may_replace_) watch.emplace(compiled);
    int code = SQLITE_OK;
    while ((code = sqlite3_step(compiled)) == SQLITE_ROW) {  // also of RETURNING
        if (!is_query || ++result.count > 1) continue;
        auto row = read_sqlite_row(compiled);
        has_failed_ = !row;
        KEEL_TRY(result.row, std::move(row));
    }
    sqlite3_reset(compiled);
    if (code != SQLITE_DONE) return error_of(code);
    if (watch) {
        KEEL_TRY(watch->check(db_, layout()));
    }
    if (!is_query) result.count = static_cast<std::size_t>(sqlite3_changes(db_.get()));
    return {};
}

Status SqliteSession::bind(sqlite3_stmt* statement, int number, const Argument& argument) {
    int code = SQLITE_OK;
    if (argument.value == nullptr) {
        code = sqlite3_bind_null(statement, number);
    } else if (argument.role == Argument::Role::key) {
        code = load_.bind_key(statement, number, argument.index, *argument.value);
    } else {
        Storage storage = argument.present;
        if (argument.role == Argument::Role::written) {
            KEEL_TRY(storage, choose_storage(types_[argument.index], argument.present, *argument.value));
        }
        code = bind_value(statement, number, storage, *argument.value);
    }
    return code == SQLITE_OK ? Status{} : error_of(code);
}

// The statements were compiled for the current schema, so SQLITE_ERROR comes from a function such as json().
Error SqliteSession::error_of(int code) {
    has_failed_ = code != SQLITE_CONSTRAINT && code != SQLITE_MISMATCH && code != SQLITE_TOOBIG && code != SQLITE_ERROR;
    return db_.last_error();
}

}  // namespace keel::connector
