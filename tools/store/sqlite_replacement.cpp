// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_replacement.h"

#include <algorithm>

#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// The shadow tables of a virtual table, such as a full-text index, seem to be changed by the outer statement.
bool saves_to_table(sqlite3_stmt* statement, Bytes table) {
    const Statement parsed{sqlite3_sql(statement)};
    const auto is_table = [table](Bytes token) { return equal_nocase(unquote_name(token), table); };
    return !is_one_of(parsed.tokens().front(), {"delete"}) && std::ranges::any_of(parsed.tokens(), is_table);
}

std::vector<std::optional<std::string>> texts_of_change(sqlite3* db, decltype(sqlite3_preupdate_old)* read) {
    std::vector<std::optional<std::string>> texts(static_cast<std::size_t>(sqlite3_preupdate_count(db)));
    for (std::size_t i = 0; i < texts.size(); ++i) {
        sqlite3_value* value = nullptr;
        if (read(db, static_cast<int>(i), &value) != SQLITE_OK) continue;
        // Reading it as text would convert the original.
        const std::unique_ptr<sqlite3_value, void (*)(sqlite3_value*)> copy{sqlite3_value_dup(value),
                                                                            sqlite3_value_free};
        const void* const bytes = copy ? sqlite3_value_blob(copy.get()) : nullptr;
        if (bytes != nullptr)
            texts[i].emplace(static_cast<const char*>(bytes),
                             static_cast<std::size_t>(sqlite3_value_bytes(copy.get())));
    }
    return texts;
}

}  // namespace

ReplacementWatch::ReplacementWatch(sqlite3_stmt* statement, std::span<const Argument> arguments)
    : statement_(statement), arguments_(arguments) {
    const auto hook = [](void* self, sqlite3* db, int operation, const char*, const char* table, sqlite3_int64,
                         sqlite3_int64) { static_cast<ReplacementWatch*>(self)->on_change(db, operation, table); };
    sqlite3_preupdate_hook(sqlite3_db_handle(statement), hook, this);
}

ReplacementWatch::~ReplacementWatch() { sqlite3_preupdate_hook(sqlite3_db_handle(statement_), nullptr, nullptr); }

// The conflicting rows are deleted before the new one is written.
void ReplacementWatch::on_change(sqlite3* db, int operation, Bytes table) {
    if (operation != SQLITE_DELETE && deleted_.empty()) return;
    if (sqlite3_preupdate_depth(db) != 0 || !saves_to_table(statement_, table)) return;
    table_ = table;
    if (operation == SQLITE_DELETE) deleted_.push_back(texts_of_change(db, sqlite3_preupdate_old));
    if (operation == SQLITE_INSERT) inserted_ = texts_of_change(db, sqlite3_preupdate_new);
}

// Only an INSERT can replace its own row, which has the same value in the column of the key. If that column is
// unknown, it may be any that now equals the key.
bool ReplacementWatch::has_replaced_other_row(const SqliteConnection& db, Bytes load) const {
    if (deleted_.empty()) return false;
    if (deleted_.size() > 1 || inserted_.size() != deleted_[0].size()) return true;
    std::vector<std::size_t> candidates;
    for (std::size_t i = 0; i < inserted_.size(); ++i) {
        const auto is_key = [&](const Argument& one) {
            return one.role == Argument::Role::key && inserted_[i] == *one.value;
        };
        if (std::ranges::any_of(arguments_, is_key)) candidates.push_back(i);
    }
    const auto differs = [this](std::size_t i) { return inserted_[i] != deleted_[0][i]; };
    if (std::ranges::none_of(candidates, differs)) return false;
    const Statement query{load};
    const auto all = db.compile(("SELECT * FROM " + quote_name(table_)).c_str());
    if (!all || query.parameters().size() != 1) return true;
    return std::ranges::none_of(candidates, [&](std::size_t i) {
        const char* const name = sqlite3_column_name(all->get(), static_cast<int>(i));
        return name != nullptr && equal_nocase(name, unquote_name(query.key_column())) && !differs(i);
    });
}

}  // namespace keel::connector
