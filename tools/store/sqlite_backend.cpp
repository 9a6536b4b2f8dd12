// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from an SQLite file. No lock is held between loads.
#include "tools/store/sqlite_query.h"

namespace keel::connector {

namespace {

class SqliteBackend final : public Backend {
  public:
    Status open(const StoreConfig& store, const StoreDescription& description) {
        is_hash_ = description.is_hash;
        KEEL_TRY(store.place.locate(db_.open(store.location, description)));
        KEEL_TRY(store.load.place.locate(query_.prepare(db_, store.load.sql, is_hash_)));
        db_.end_job();
        return {};
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        KEEL_TRY(db_.begin_job());
        for (const std::string& key : keys) {
            KEEL_TRY(const Outcome outcome, load_one(key));
            report(outcome);
        }
        db_.end_job();
        return {};
    }

  private:
    Result<Outcome> load_one(const std::string& key) {
        if (const Status valid = query_.check_key(key); !valid) return Outcome::rejected(valid.error().text());
        db_.restart_timer();
        auto outcome = finish_query(query_.start(key));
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
        if (code == SQLITE_DONE) return outcome_of(std::move(row), is_hash_);
        if (code == SQLITE_ROW) return Outcome::rejected(kSeveralRows);
        Error error = db_.last_error();
        if (code != SQLITE_ERROR && code != SQLITE_TOOBIG && code != SQLITE_MISMATCH) return error;
        // A dropped table and a bad row, such as malformed JSON, have the same code.
        KEEL_TRY(db_.compile(sqlite3_sql(query_.get())));
        return Outcome::rejected(error.text());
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

    bool is_hash_ = false;
    SqliteConnection db_;
    SqliteQuery query_;
};

}  // namespace

Result<BackendPtr> open_sqlite(const StoreConfig& store, const StoreDescription& description) {
    auto backend = std::make_unique<SqliteBackend>();
    KEEL_TRY(backend->open(store, description));
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
