// SPDX-License-Identifier: BSD-3-Clause
//
// Saves to an SQLite file. After an Error, closing the connection rolls the transaction back.
#include "protocol/base/check.h"
#include "tools/store/batch_writer.h"
#include "tools/store/fence_table.h"
#include "tools/store/sqlite_session.h"

namespace keel::connector {

namespace {

class SqliteWriter final : public Writer {
  public:
    explicit SqliteWriter(const StoreConfig& store) : store_(store) {}

    Status open(const StoreDescription& description, Purpose purpose) {
        is_hash_ = description.is_hash;
        KEEL_TRY(store_.place.locate(db_.open(store_.location, description)));
        // With FULL, a power failure could restore the deleted journal, and so undo a commit.
        KEEL_TRY(store_.place.locate(db_.execute("PRAGMA synchronous = EXTRA; PRAGMA foreign_keys = ON")));
        KEEL_TRY(prepare_statements());
        if (purpose == Purpose::check) {
            KEEL_TRY(store_.save.place.locate(batch_->plans().check()));
        }
        if (const Status ready = prepare_fence(purpose); !ready) return fence_table::unusable(store_, ready.error());
        db_.end_job();
        return {};
    }

    Result<Outcome> run(const FenceJob& job) override {
        KEEL_CHECK(!is_in_transaction());  // invariant 1
        KEEL_TRY(db_.begin_job());
        if (!job.only_reads()) {
            KEEL_TRY(begin_transaction());
            KEEL_TRY(query(add_, {store_.name, job.shard}));
            KEEL_TRY(query(claim_, {job.token, store_.name, job.shard, job.expected}));
        }
        KEEL_TRY(const Texts row, query(read_, {store_.name, job.shard}));
        KEEL_TRY(end_job("COMMIT"));
        return Outcome::fence(row[0], row[1]);
    }

    Result<Outcome> run(const SaveJob& job) override {
        KEEL_CHECK(!is_in_transaction());  // invariant 1
        KEEL_TRY(db_.begin_job());
        KEEL_TRY(begin_transaction());
        KEEL_TRY(Outcome outcome, write_and_commit(job));
        KEEL_CHECK(!outcome.is_saved() || !is_in_transaction());  // invariant 2
        KEEL_TRY(end_job("ROLLBACK"));
        return outcome;
    }

  private:
    using Texts = std::vector<std::string>;

    Status prepare_statements() {
        batch_.reset();
        KEEL_TRY(session_.emplace(db_).open(store_, is_hash_));
        return batch_.emplace(session_->layout(), *session_, is_hash_).plans().open(store_, is_hash_);
    }

    Status prepare_fence(Purpose purpose) {
        if (purpose == Purpose::check) {
            KEEL_TRY(db_.execute("BEGIN IMMEDIATE"));  // never committed
        }
        KEEL_TRY(db_.execute(fence_table::kCreate));
        KEEL_TRY(read_, db_.compile(fence_table::kRead));
        KEEL_TRY(add_, db_.compile(fence_table::kAdd));
        KEEL_TRY(claim_, db_.compile(fence_table::kClaim));
        KEEL_TRY(advance_, db_.compile(fence_table::kAdvance));
        KEEL_TRY(read_version_, db_.compile("PRAGMA schema_version"));
        if (purpose == Purpose::check) {
            KEEL_TRY(query(add_, {store_.name, "check"}));  // needs the permission to create a journal
        }
        return {};
    }

    [[nodiscard]] bool is_in_transaction() const { return sqlite3_get_autocommit(db_.get()) == 0; }

    Status begin_transaction() {
        db_.yield_to_blocked();
        KEEL_TRY(db_.execute("BEGIN IMMEDIATE"));
        db_.restart_timer();
        return {};
    }

    // `command` ends the transaction, if one is still open.
    Status end_job(const char* command) {
        Status ended = is_in_transaction() ? db_.execute(command) : Status{};
        db_.end_job();
        return ended;
    }

    // Returns the first row, or an empty text for each column.
    Result<Texts> query(const SqliteStatement& statement, std::initializer_list<Bytes> values) {
        int number = 0;
        for (const Bytes value : values) {
            if (bind_bytes(statement.get(), ++number, value, false) != SQLITE_OK) return db_.last_error();
        }
        const int code = sqlite3_step(statement.get());
        if (code != SQLITE_ROW && code != SQLITE_DONE) return db_.last_error();
        Texts row(static_cast<std::size_t>(sqlite3_column_count(statement.get())));
        for (std::size_t i = 0; code == SQLITE_ROW && i < row.size(); ++i) {
            const unsigned char* const text = sqlite3_column_text(statement.get(), static_cast<int>(i));
            if (text == nullptr) return Error{"cannot read a column of keel_fence"};
            row[i] = reinterpret_cast<const char*>(text);
        }
        sqlite3_reset(statement.get());
        return row;
    }

    Result<Outcome> write_and_commit(const SaveJob& job) {
        KEEL_CHECK(is_in_transaction());  // invariant 2
        KEEL_TRY(query(advance_, {job.batch, job.state, store_.name, job.shard, job.token}));
        if (sqlite3_changes(db_.get()) == 0) return Outcome::fenced();
        KEEL_TRY(const Texts version, query(read_version_, {}));
        if (std::exchange(schema_version_, version[0]) != version[0] || batch_->plans().is_full()) {
            KEEL_TRY(prepare_statements());
        }
        KEEL_TRY(batch_->prepare(job.changes));
        session_->begin_batch(job.changes.size());
        Status written = batch_->write();
        if (written) written = batch_->verify();
        if (!written && session_->has_failed()) return written.error();
        if (!written) return Outcome::rejected(written.error().text());
        if (db_.execute("COMMIT")) return Outcome::saved();
        if (sqlite3_errcode(db_.get()) != SQLITE_CONSTRAINT) return db_.last_error();
        return Outcome::rejected(db_.last_error().text());
    }

    const StoreConfig& store_;
    bool is_hash_ = false;
    std::string schema_version_;
    SqliteConnection db_;
    std::optional<SqliteSession> session_;
    std::optional<BatchWriter> batch_;
    SqliteStatement read_, add_, claim_, advance_, read_version_;
};

}  // namespace

Result<WriterPtr> open_sqlite_writer(const StoreConfig& store, const StoreDescription& description,
                                     Writer::Purpose purpose) {
    auto writer = std::make_unique<SqliteWriter>(store);
    KEEL_TRY(writer->open(description, purpose));
    return WriterPtr{std::move(writer)};
}

}  // namespace keel::connector
