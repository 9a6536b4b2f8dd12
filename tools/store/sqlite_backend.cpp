// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from an SQLite file, which is opened read-only. No lock is held between loads.
#include <sqlite3.h>
#include <sys/stat.h>

#include "protocol/base/number.h"
#include "tools/store/deadline.h"
#include "tools/store/row.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

using SqliteStatement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;

std::pair<dev_t, ino_t> file_identity(const std::string& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return {};
    return {status.st_dev, status.st_ino};
}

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

class SqliteBackend final : public Backend {
  public:
    explicit SqliteBackend(StoreDescription description) : description_(std::move(description)) {}

    Status open(const std::string& path) {
        path_ = path.starts_with('/') ? path : "./" + path;  // never a URI or ":memory:"
        identity_ = file_identity(path_);
        sqlite3* db = nullptr;
        int code = sqlite3_open_v2(path_.c_str(), &db, SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX, nullptr);
        db_.reset(db);
        if (code == SQLITE_OK) {
            deadline_ = Deadline{description_.timeout_ms};
            sqlite3_busy_timeout(db, deadline_.remaining_ms());
            const auto is_late = [](void* deadline) { return static_cast<Deadline*>(deadline)->has_passed() ? 1 : 0; };
            sqlite3_progress_handler(db, 10'000, is_late, &deadline_);
            code = sqlite3_exec(db, "PRAGMA schema_version", nullptr, nullptr, nullptr);
        }
        if (code == SQLITE_OK) return {};
        const int cause = code == SQLITE_CANTOPEN ? sqlite3_system_errno(db) : 0;
        return Error{fmt::format("cannot open {}: {}", path, cause != 0 ? std::strerror(cause) : sqlite3_errmsg(db))};
    }

    Status prepare(const std::string& sql) {
        IdColumn id{Statement{sql}.key_column()};
        const char* rest = sql.c_str();
        sqlite3_set_authorizer(db_.get(), IdColumn::authorize, &id);
        auto first = compile(rest);
        sqlite3_set_authorizer(db_.get(), nullptr, nullptr);
        KEEL_TRY(query_, std::move(first));
        KEEL_TRY(const SqliteStatement second, compile(rest));
        if (second || !query_) return Error{"expected exactly one statement"};
        if (sqlite3_stmt_readonly(query_.get()) == 0) return kNotAQuery;
        if (sqlite3_bind_parameter_count(query_.get()) != 1) return kOtherParameter;
        id_type_ = id.type(db_.get());
        std::vector<Bytes> names;
        for (int i = sqlite3_column_count(query_.get()); i-- > 0;)
            names.emplace_back(sqlite3_column_name(query_.get(), i));
        return check_columns(names, description_.is_hash);
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        if (file_identity(path_) != identity_) return Error{"the database file was replaced or deleted"};
        for (const std::string& key : keys) {
            KEEL_TRY(const Outcome outcome, load_one(key));
            report(outcome);
        }
        return {};
    }

  private:
    // Advances `sql` to the next statement.
    Result<SqliteStatement> compile(const char*& sql) {
        sqlite3_stmt* statement = nullptr;
        if (sqlite3_prepare_v2(db_.get(), sql, -1, &statement, &sql) != SQLITE_OK)
            return Error{sqlite3_errmsg(db_.get())};
        return SqliteStatement{statement, sqlite3_finalize};
    }

    Result<Outcome> load_one(const std::string& key) {
        if (const Status valid = check_id(key, id_type_.value_or(IdType::text)); !valid)
            return Outcome::rejected(valid.error().text());
        deadline_ = Deadline{description_.timeout_ms};
        const int bound =
            id_type_ == IdType::binary
                ? sqlite3_bind_blob64(query_.get(), 1, key.data(), key.size(), SQLITE_STATIC)
                : sqlite3_bind_text64(query_.get(), 1, key.data(), key.size(), SQLITE_STATIC, SQLITE_UTF8);
        if (bound != SQLITE_OK) return Outcome::rejected(sqlite3_errstr(bound));
        int code = sqlite3_step(query_.get());
        // In a column without a type, 7 differs from '7'.
        if (const auto number = parse_integer(key); code == SQLITE_DONE && !id_type_ && number) {
            sqlite3_reset(query_.get());
            sqlite3_bind_int64(query_.get(), 1, *number);
            code = sqlite3_step(query_.get());
        }
        auto outcome = finish_query(code);
        sqlite3_reset(query_.get());
        return outcome;
    }

    // `code` is the result of the first step.
    Result<Outcome> finish_query(int code) {
        Row row;
        if (code == SQLITE_ROW) {
            KEEL_TRY(row, read_row());
            code = sqlite3_step(query_.get());
        }
        if (code == SQLITE_DONE) return outcome_of(std::move(row), description_.is_hash);
        if (code == SQLITE_ROW) return Outcome::rejected(kSeveralRows);
        if (code == SQLITE_INTERRUPT) return Error{"the query timed out"};
        const std::string message = sqlite3_errmsg(db_.get());
        if (code != SQLITE_ERROR && code != SQLITE_TOOBIG && code != SQLITE_MISMATCH) return Error{message};
        // A dropped table and a bad row, such as malformed JSON, have the same code.
        const char* sql = sqlite3_sql(query_.get());
        KEEL_TRY(compile(sql));
        return Outcome::rejected(message);
    }

    Result<Row> read_row() {
        sqlite3_stmt* const query = query_.get();
        Row row;
        for (int i = 0; i < sqlite3_column_count(query); ++i) {
            Column& column = row.emplace_back(Column{sqlite3_column_name(query, i), std::nullopt});
            const int type = sqlite3_column_type(query, i);
            if (type == SQLITE_FLOAT) {
                column.value = fmt::format("{}", sqlite3_column_double(query, i));  // SQLite would round to 15 digits
            } else if (type != SQLITE_NULL) {
                const void* const data =
                    type == SQLITE_BLOB ? sqlite3_column_blob(query, i) : sqlite3_column_text(query, i);
                if (sqlite3_errcode(db_.get()) == SQLITE_NOMEM) return Error{"out of memory"};
                const auto size = static_cast<std::size_t>(sqlite3_column_bytes(query, i));
                column.value = size == 0 ? "" : std::string{static_cast<const char*>(data), size};
            }
        }
        return row;
    }

    StoreDescription description_;
    std::string path_;
    std::pair<dev_t, ino_t> identity_;
    std::optional<IdType> id_type_;
    Deadline deadline_{0};
    std::unique_ptr<sqlite3, int (*)(sqlite3*)> db_{nullptr, sqlite3_close};
    SqliteStatement query_{nullptr, sqlite3_finalize};
};

}  // namespace

Result<BackendPtr> open_sqlite(const StoreConfig& store, const StoreDescription& description) {
    auto backend = std::make_unique<SqliteBackend>(description);
    if (const Status opened = backend->open(store.location); !opened) return store.place.error(opened.error().text());
    if (const Status ready = backend->prepare(store.load); !ready) return store.load_place.error(ready.error().text());
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
