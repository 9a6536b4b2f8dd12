// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from an SQLite file. No lock is held between loads.
#include "tools/store/sqlite_catalog.h"
#include "tools/store/sqlite_query.h"
#include "tools/store/sqlite_values.h"

namespace keel::connector {

namespace {

class SqliteBackend final : public Backend {
  public:
    SqliteBackend(const StoreConfig& store, bool is_hash) : store_(store), is_hash_(is_hash) {}

    Status open(const StoreDescription& description) {
        KEEL_TRY(store_.place.locate(db_.open(store_.location, description)));
        KEEL_TRY(query_.prepare(db_, store_, is_hash_));
        db_.end_job();
        return {};
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        KEEL_TRY(db_.begin_job());
        for (const std::string& key : keys) {
            KEEL_TRY(const Outcome outcome, load_one(key));
            report(outcome);
        }
        // SQLite has adapted the query to a new schema, so `*` may stand for other columns.
        if (sqlite3_stmt_status(query_.get(), SQLITE_STMTSTATUS_REPREPARE, 0) > 0) {
            KEEL_TRY(query_.prepare(db_, store_, is_hash_));
        }
        db_.end_job();
        return {};
    }

    [[nodiscard]] Bytes signature() const override { return query_.layout().signature; }
    [[nodiscard]] std::vector<Bytes> columns() const override { return query_.layout().field_names(); }

    Result<bool> is_table_unchanged() override {
        KEEL_TRY(db_.begin_job());
        KEEL_TRY(const RowLayout layout, read_sqlite_layout(db_, store_.table, is_hash_));
        db_.end_job();
        return layout.table == query_.layout().table;
    }

  private:
    Result<Outcome> load_one(const std::string& key) {
        const Status valid = key_.assign(key, query_.layout().id_types);
        if (!valid) return Outcome::rejected(valid.error().text());
        db_.restart_timer();
        auto outcome = finish_query(query_.start(key_.get()));
        sqlite3_reset(query_.get());
        return outcome;
    }

    // `code` is the result of the first step.
    Result<Outcome> finish_query(int code) {
        Row row;
        if (code == SQLITE_ROW) {
            KEEL_TRY(row, read_sqlite_row(query_.get()));
            code = sqlite3_step(query_.get());
        }
        if (code == SQLITE_DONE) {
            const Status spelled = query_.layout().check_spelling(row, key_);
            return spelled ? outcome_of(std::move(row), is_hash_) : Outcome::rejected(spelled.error().text());
        }
        if (code == SQLITE_ROW) return Outcome::rejected(kSeveralRows);
        Error error = db_.last_error();
        if (code != SQLITE_ERROR && code != SQLITE_TOOBIG && code != SQLITE_MISMATCH) return error;
        // A dropped table and a bad row, such as malformed JSON, have the same code.
        KEEL_TRY(db_.compile(sqlite3_sql(query_.get())));
        return Outcome::rejected(error.text());
    }

    const StoreConfig& store_;
    bool is_hash_;
    KeyParts key_;
    SqliteConnection db_;
    SqliteQuery query_;
};

}  // namespace

Result<BackendPtr> open_sqlite(const StoreConfig& store, const StoreDescription& description) {
    auto backend = std::make_unique<SqliteBackend>(store, description.is_hash);
    KEEL_TRY(backend->open(description));
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
