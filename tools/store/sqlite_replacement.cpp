// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_replacement.h"

#include <algorithm>

#include "tools/store/sqlite_catalog.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

constexpr ErrorText kReplacesOtherRow{"the value conflicts with another row, which ON CONFLICT REPLACE would delete"};

// The tokens from the first use of the name on.
Tokens find_name(Tokens tokens, Bytes name) {
    const auto is_same = [name, literal = quote_name(name, '\'')](Bytes token) {  // SQLite takes that for a name too
        return equal_nocase(unquote_name(token), name) || equal_nocase(token, literal);
    };
    return {std::ranges::find_if(tokens, is_same), tokens.end()};
}

std::vector<std::optional<std::string>> values_of_change(sqlite3* db, decltype(sqlite3_preupdate_old)* read) {
    std::vector<std::optional<std::string>> values(static_cast<std::size_t>(sqlite3_preupdate_count(db)));
    for (std::size_t i = 0; i < values.size(); ++i) {
        sqlite3_value* value = nullptr;
        if (read(db, static_cast<int>(i), &value) != SQLITE_OK || sqlite3_value_type(value) == SQLITE_NULL) continue;
        if (sqlite3_value_type(value) == SQLITE_INTEGER) {
            values[i] = std::to_string(sqlite3_value_int64(value));
        } else if (sqlite3_value_type(value) == SQLITE_FLOAT) {
            values[i] = fmt::format("{}", sqlite3_value_double(value));  // the hook may report 1.0 as 1
        } else {
            const auto* const bytes = static_cast<const char*>(sqlite3_value_blob(value));
            values[i].emplace(bytes, bytes + sqlite3_value_bytes(value));
        }
    }
    return values;
}

// ADD COLUMN rewrites no rows. For a column that a row does not store, some versions of SQLite give the hook NULL instead
// of the default. Unlike a stored NULL, that is the library's shared object for all values that do not exist.
std::vector<bool> unstored_columns(sqlite3* db) {
    const sqlite3_value* const nonexistent = sqlite3_column_value(nullptr, 0);
    std::vector<bool> unstored(static_cast<std::size_t>(sqlite3_preupdate_count(db)));
    for (std::size_t i = 0; i < unstored.size(); ++i) {
        sqlite3_value* value = nullptr;
        unstored[i] = sqlite3_preupdate_old(db, static_cast<int>(i), &value) == SQLITE_OK && value == nonexistent;
    }
    return unstored;
}

// The list of an INSERT, from the name of its table on. Empty if it has values for all columns.
Tokens column_list(Tokens target) {
    Tokens rest = target.subspan(1);
    if (take_words(rest, {"as"}) && !rest.empty()) rest = rest.subspan(1);
    return take_parentheses(rest);
}

}  // namespace

Result<bool> ReplacementWatch::is_needed(const SqliteConnection& db, const StoreConfig& store) {
    if (upper(store.save.sql + store.remove.sql).find("REPLACE") != std::string::npos) return true;
    KEEL_TRY(const SqliteStatement query,
             db.compile("SELECT 1 FROM sqlite_master WHERE type = 'table' AND sql LIKE '%replace%'"));
    const int code = sqlite3_step(query.get());
    if (code != SQLITE_ROW && code != SQLITE_DONE) return db.last_error();
    return code == SQLITE_ROW;
}

ReplacementWatch::ReplacementWatch(sqlite3_stmt* statement) : statement_(statement) {
    const auto hook = [](void* self, sqlite3* db, int operation, const char*, const char* table, sqlite3_int64,
                         sqlite3_int64) { static_cast<ReplacementWatch*>(self)->on_change(db, operation, table); };
    sqlite3_preupdate_hook(sqlite3_db_handle(statement), hook, this);
}

ReplacementWatch::~ReplacementWatch() { sqlite3_preupdate_hook(sqlite3_db_handle(statement_), nullptr, nullptr); }

// The conflicting rows are deleted before the new one is written. That runs foreign key actions, but no DELETE triggers.
void ReplacementWatch::on_change(sqlite3* db, int operation, Bytes table) {
    if (operation != SQLITE_DELETE && deletions_ == 0) return;
    if (sqlite3_preupdate_depth(db) != 0) {
        if (deletions_ != 0 && !has_replaced_ && cascaded_table_.empty()) cascaded_table_ = table;
        return;
    }
    const Bytes sql = sqlite3_sql(statement_);
    if (equal_nocase(sql.substr(0, 6), "delete")) return;
    // The shadow tables of a virtual table, such as a full-text index, also have depth 0.
    if (find_name(Statement{sql}.tokens(), table).empty()) return;
    table_ = table;
    if (operation == SQLITE_DELETE && ++deletions_ == 1) {
        deleted_ = values_of_change(db, sqlite3_preupdate_old);
        had_default_ = unstored_columns(db);
    }
    if (operation == SQLITE_INSERT) inserted_ = values_of_change(db, sqlite3_preupdate_new);
    has_replaced_ = has_replaced_ || operation != SQLITE_DELETE;
}

// Only a hand-written INSERT can replace the row of its own key.
Status ReplacementWatch::check(const SqliteConnection& db, const RowLayout& layout) const {
    if (!has_replaced_) return {};
    if (layout.table || deletions_ > 1 || inserted_.empty()) return kReplacesOtherRow;
    KEEL_TRY(const Table table, read_sqlite_columns(db, table_));
    if (deleted_.size() != table.columns.size() || inserted_.size() != table.columns.size()) return kReplacesOtherRow;
    // Depending on SQLite's version, the hook has virtual columns in their places or at the end.
    if (!std::ranges::is_sorted(table.columns, {}, &TableColumn::is_generated))
        return Error{"the save statement would replace a row; use ON CONFLICT DO UPDATE"};
    const Statement save{sqlite3_sql(statement_)};
    const Tokens target = find_name(save.tokens(), table_);
    if (find_outer(target, {"conflict"}) != target.size()) return kReplacesOtherRow;  // an upsert updates its own
    // A statement that says REPLACE runs only where that is intended (save_plan.h).
    const bool may_reset = !find_name(save.tokens().first(save.tokens().size() - target.size()), "replace").empty();
    const Tokens named = column_list(target);
    const std::string key_column = unquote_name(Statement{layout.sql}.key_column());
    bool is_identified = false;
    Status result;
    if (!cascaded_table_.empty())
        result = Error{fmt::format("REPLACE would run an ON DELETE action on '{}'; save with ON CONFLICT DO UPDATE",
                                   cascaded_table_)};
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
        const TableColumn& column = table.columns[i];
        const bool is_named = named.empty() || !find_name(named, column.name).empty();
        const bool identifies = equal_nocase(column.name, key_column) || (is_named && column.key_position != 0);
        is_identified = is_identified || identifies;
        if (inserted_[i] == deleted_[i] || (had_default_[i] && !is_named)) continue;
        if (identifies) return kReplacesOtherRow;
        if (!is_named && !may_reset && !column.is_generated)
            result = Error{fmt::format(
                "ON CONFLICT REPLACE would reset the column '{}'; save with ON CONFLICT DO UPDATE", column.name)};
    }
    return is_identified ? result : kReplacesOtherRow;
}

}  // namespace keel::connector
