// SPDX-License-Identifier: BSD-3-Clause
//
// Saves to an SQLite file. After an Error, closing the connection rolls the transaction back.
#include "protocol/base/check.h"
#include "protocol/base/utf8.h"
#include "tools/store/fence_table.h"
#include "tools/store/parameters.h"
#include "tools/store/sqlite_query.h"

namespace keel::connector {

namespace {

// Other bytes are bound as a BLOB: SQL functions stop at a NUL, and drivers fail to decode invalid UTF-8.
bool is_sqlite_text(Bytes bytes) {
    constexpr std::uint64_t kOnes = 0x0101010101010101;
    for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
        std::memcpy(&word, bytes.data(), sizeof word);
        if (((word | (word - kOnes)) & kOnes * 0x80) != 0) break;  // a byte is 0, or not ASCII
    }
    while (!bytes.empty()) {
        const auto first = static_cast<unsigned char>(bytes.front());
        const std::size_t size = first < 0x80 ? 1 : utf8_character_size(bytes);
        if (first == 0 || size == 0) return false;
        bytes.remove_prefix(size);
    }
    return true;
}

class SqliteWriter final : public Writer {
  public:
    explicit SqliteWriter(const StoreConfig& store) : store_(store) {}

    Status open(const StoreDescription& description, Purpose purpose) {
        is_hash_ = description.is_hash;
        KEEL_TRY(store_.place.locate(db_.open(store_.location, description)));
        // With FULL, a power failure could restore the deleted journal, and so undo a commit.
        KEEL_TRY(store_.place.locate(db_.execute("PRAGMA synchronous = EXTRA; PRAGMA foreign_keys = ON")));
        KEEL_TRY(prepare_statements());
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

    struct RowStatement {
        SqliteStatement compiled;
        Parameters parameters;
        std::vector<bool> is_blob;  // for each parameter
    };

    Status prepare_statements() {
        KEEL_TRY(store_.load.place.locate(load_.prepare(db_, store_.load.sql, is_hash_)));
        KEEL_TRY(save_, store_.save.place.locate(prepare(store_.save.sql, false)));
        KEEL_TRY(remove_, store_.remove.place.locate(prepare(store_.remove.sql, true)));
        return {};
    }

    Result<RowStatement> prepare(const std::string& sql, bool is_delete) {
        RowStatement statement;
        KEEL_TRY(statement.compiled, db_.compile(sql.c_str()));
        sqlite3_stmt* const compiled = statement.compiled.get();
        if (sqlite3_stmt_readonly(compiled) != 0 || sqlite3_stmt_isexplain(compiled) != 0)
            return Error{"the statement must change the database"};
        const Texts columns = load_.columns();
        Texts names;
        for (int number = 1; number <= sqlite3_bind_parameter_count(compiled); ++number) {
            const char* const name = sqlite3_bind_parameter_name(compiled, number);
            names.emplace_back(name != nullptr ? name : "?");
            statement.is_blob.push_back(load_.is_blob_column(is_hash_ ? names.back().substr(1) : columns[0]));
        }
        KEEL_TRY(statement.parameters,
                 is_delete ? Parameters::of_delete(names) : Parameters::of_save(names, columns, is_hash_));
        return statement;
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
        if (std::exchange(schema_version_, version[0]) != version[0]) {
            KEEL_TRY(prepare_statements());
        }
        for (const Change& change : job.changes) {
            RowStatement& statement = change.is_delete() ? remove_ : save_;
            const Status valid = load_.check_key(change.key);
            const auto values = valid ? statement.parameters.values_of(change) : valid.error();
            if (!values) return Outcome::rejected(values.error().text());
            if (const int code = write_row(statement, *values); code != SQLITE_DONE) return classify(code);
            if (sqlite3_changes(db_.get()) > 0) continue;
            const int found = load_.find_value(change.key);
            if (found != SQLITE_ROW && found != SQLITE_DONE) return classify(found);
            if ((found == SQLITE_ROW) == change.is_delete())
                return Outcome::rejected(change.is_delete() ? kNoRowDeleted : kNoRowSaved);
        }
        if (db_.execute("COMMIT")) return Outcome::saved();
        return sqlite3_errcode(db_.get()) == SQLITE_CONSTRAINT ? classify(SQLITE_CONSTRAINT) : db_.last_error();
    }

    int write_row(const RowStatement& statement, Parameters::Values values) {
        sqlite3_stmt* const compiled = statement.compiled.get();
        int code = SQLITE_OK;
        for (std::size_t i = 0; i < values.size(); ++i) {
            const int number = static_cast<int>(i) + 1;
            if (values[i] == nullptr)
                code = sqlite3_bind_null(compiled, number);
            else if (i == statement.parameters.key_index())
                code = load_.bind_key(compiled, number, *values[i]);
            else
                code = bind_bytes(compiled, number, *values[i], statement.is_blob[i] || !is_sqlite_text(*values[i]));
            if (code != SQLITE_OK) return code;
        }
        do {
            code = sqlite3_step(compiled);
        } while (code == SQLITE_ROW);  // of RETURNING
        sqlite3_reset(compiled);
        return code;
    }

    // The statements were compiled for the current schema, so SQLITE_ERROR comes from a function such as json().
    Result<Outcome> classify(int code) const {
        if (code == SQLITE_CONSTRAINT || code == SQLITE_MISMATCH || code == SQLITE_TOOBIG || code == SQLITE_ERROR)
            return Outcome::rejected(db_.last_error().text());
        return db_.last_error();
    }

    const StoreConfig& store_;
    bool is_hash_ = false;
    std::string schema_version_;
    SqliteConnection db_;
    SqliteQuery load_;
    RowStatement save_, remove_;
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
