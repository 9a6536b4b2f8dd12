// SPDX-License-Identifier: BSD-3-Clause
//
// Saves to PostgreSQL. A batch takes one round trip:
//
//     BEGIN | advance the fence, or raise an error | a statement for each row | check the column types | COMMIT
//
// If a statement may miss its row, as UPDATE and DELETE do, COMMIT is sent after the row counts have arrived. Each row
// that BatchWriter reads first adds a round trip.
//
// Prepared statements keep their parameter types. After a schema change, they are prepared again, and the batch is
// repeated.
#include "tools/store/batch_writer.h"
#include "tools/store/fence_table.h"
#include "tools/store/postgres_layout.h"
#include "tools/store/postgres_session.h"

namespace keel::connector {

namespace {

constexpr std::size_t kCommandsBeforeRows = 2;
constexpr Bytes kDivisionByZero = "22012";
constexpr Bytes kSerializationFailure = "40001";

constexpr Bytes kAdvanceOrFailSql =
    "WITH held AS ({} RETURNING 1) SELECT 1 / count(*) /* fails if this keel server is fenced */ FROM held";

// No timeout of PostgreSQL applies while it waits for the rest of a pipeline. A connector that is frozen or partitioned
// at that point keeps its locks, until another one with the same role ends its session.
constexpr char kEndStalledSql[] = R"(SELECT pg_terminate_backend(a.pid)
    FROM keel_fence f JOIN pg_stat_activity a ON a.backend_xid = f.xmax
    WHERE f.store = $1 AND f.shard = $2 AND a.application_name = current_setting('application_name')
    AND a.wait_event_type = 'Client' AND a.state_change < now() - $3 * interval '1 ms')";

bool is_caused_by_row(const PGresult* error) {
    const Bytes kind = error_field(error, PG_DIAG_SQLSTATE).substr(0, 2);
    const auto is_among = [kind](std::initializer_list<Bytes> kinds) { return std::ranges::count(kinds, kind) > 0; };
    // The SQLSTATE classes for cardinality, data, constraints, triggers, check options, program limits and PL/pgSQL.
    if (is_among({"21", "22", "23", "27", "44", "54", "P0"})) return true;
    // Connections, transaction state, deadlocks, resources, locks, cancellation and I/O.
    if (is_among({"08", "25", "40", "53", "55", "57", "58"})) return false;
    // RAISE with its own code, a row security policy, or a type such as tsvector that reports bad input as bad syntax.
    const Bytes origin = error_field(error, PG_DIAG_SOURCE_FUNCTION);
    return origin == "exec_stmt_raise" || origin == "ExecWithCheckOptions" ||
           error_field(error, PG_DIAG_CONTEXT).starts_with("unnamed portal parameter");
}

class PostgresWriter final : public Writer {
  public:
    PostgresWriter(const StoreConfig& store, PostgresConnection db, const StoreDescription& description)
        : store_(store), timeout_ms_(description.timeout_ms), is_hash_(description.is_hash), db_(std::move(db)) {}

    Status open(Purpose purpose) {
        KEEL_TRY(prepare_statements());
        if (purpose == Purpose::check) {
            KEEL_TRY(check_statements());
            pipeline_.add_sql("BEGIN");  // never committed
        }
        const Status ready = prepare_fence(purpose);
        return ready ? Status{} : fence_table::unusable(store_, ready.error());
    }

    Result<Outcome> run(const FenceJob& job) override {
        if (!job.only_reads()) {  // in the implicit transaction of the pipeline
            KEEL_TRY(end_stalled_session(job.shard));
            pipeline_.add_prepared("keel_add", {store_.name, job.shard});
            pipeline_.add_prepared("keel_claim", {job.token, store_.name, job.shard, job.expected});
        }
        pipeline_.add_prepared("keel_read", {store_.name, job.shard});
        KEEL_TRY(const auto row, pipeline_.fetch());
        return row.empty() ? Outcome::fence("", "") : Outcome::fence(row[0], row[1]);
    }

    Result<Outcome> run(const SaveJob& job) override {
        KEEL_TRY(end_stalled_session(job.shard));
        KEEL_TRY(const bool is_outdated, would_miss_new_column(job));
        if (is_outdated || batch_->plans().is_full()) {
            KEEL_TRY(prepare_statements());
        }
        const Deadline retry_limit{timeout_ms_ / 2};
        for (bool is_prepared_again = false;;) {
            auto outcome = write_and_commit(job);
            if ((outcome && outcome->is_saved()) || !session_.connection()) return outcome;
            if (PQtransactionStatus(db_.get()) != PQTRANS_IDLE) pipeline_.add_sql("ROLLBACK");
            KEEL_TRY(pipeline_.fetch());
            const PGresult* const failure = session_.failure();
            const Bytes state = failure != nullptr ? error_field(failure, PG_DIAG_SQLSTATE) : "";
            if (state == kSerializationFailure && !retry_limit.has_passed()) continue;
            if (std::exchange(is_prepared_again, true)) return outcome;
            if (outcome) {  // a new schema may accept the row
                KEEL_TRY(const bool is_current, is_schema_unchanged());
                if (is_current) return outcome;
            } else if (!state.empty() && !state.starts_with("42") && !state.starts_with("0A")) {
                return outcome;  // neither an unknown name nor a changed type
            }
            KEEL_TRY(prepare_statements());
        }
    }

    [[nodiscard]] Bytes server_identity() const override { return db_.server_identity(); }

  private:
    // The new statements take the names of the old ones.
    Status prepare_statements() {
        batch_.reset();
        session_.forget_statements();
        KEEL_TRY(PostgresLoad load, prepare_postgres_load(db_, pipeline_, "", store_, is_hash_));
        KEEL_TRY(batch_.emplace(std::move(load.layout), session_, is_hash_).plans().open(store_, is_hash_));
        if (is_hash_ || store_.has_table()) {
            const std::string types = fmt::format("SELECT * FROM ({}) AS types LIMIT 0", batch_->layout().sql);
            KEEL_TRY(types_shape_, store_.load.place.locate(pipeline_.prepare("keel_types", types)));
        }
        return session_.connection();
    }

    Status check_statements() {
        KEEL_TRY(store_.save.place.locate(batch_->plans().check()));
        for (const std::string& sql : session_.statements()) {
            const SqlLine& line = sql == store_.remove.sql ? store_.remove : store_.save;
            KEEL_TRY((sql == batch_->layout().sql ? store_.load : line).place.locate(session_.check_statement(sql)));
        }
        return {};
    }

    Result<bool> is_schema_unchanged() {
        if (store_.has_table()) {
            KEEL_TRY(const Table table, read_postgres_table(db_, pipeline_, store_.table, is_hash_));
            return table == batch_->layout().table;
        }
        KEEL_TRY(const bool has_same_load, session_.has_same_shape(batch_->layout().sql));
        return has_same_load ? session_.has_same_shape(store_.save.sql) : false;
    }

    // A value for an unknown column is rejected, which reveals the new schema. Clearing that column would be skipped.
    Result<bool> would_miss_new_column(const SaveJob& job) {
        const auto may_clear = [this](const Change& row) { return batch_->fields().may_clear_unknown_column(row); };
        if (!store_.has_table() || std::ranges::none_of(job.changes, may_clear)) return false;
        KEEL_TRY(const bool is_current, is_schema_unchanged());
        return !is_current;
    }

    Status prepare_fence(Purpose purpose) {
        KEEL_TRY(create_fence_table());
        const std::pair<const char*, std::string> statements[] = {
            {"keel_read", fence_table::kRead},
            {"keel_add", fence_table::kAdd},
            {"keel_claim", fence_table::kClaim},
            {"keel_advance", fmt::format(kAdvanceOrFailSql, fence_table::kAdvance)}};
        for (const auto& [name, sql] : statements) {
            KEEL_TRY(pipeline_.prepare(name, sql));
            if (purpose == Purpose::check) {
                KEEL_TRY(check_privileges(db_, pipeline_, name));
            }
        }
        return {};
    }

    // IF NOT EXISTS fails without the CREATE privilege, and also if another connector creates the table concurrently.
    Status create_fence_table() {
        KEEL_TRY(const bool exists, has_fence_table());
        if (exists) return {};
        pipeline_.add_sql(fence_table::kCreate);
        KEEL_TRY(const auto failure, pipeline_.finish());
        return !failure || has_fence_table().value_or(false) ? Status{} : db_.error_of(failure->result.get());
    }

    Result<bool> has_fence_table() {
        pipeline_.add_sql("SELECT 1 WHERE to_regclass('keel_fence') IS NOT NULL");
        KEEL_TRY(const auto row, pipeline_.fetch());
        return !row.empty();
    }

    // Once is enough: a job that times out behind the lock is followed by a new connection.
    Status end_stalled_session(const std::string& shard) {
        if (std::exchange(has_written_, true)) return {};
        pipeline_.add_sql(kEndStalledSql, {store_.name, shard, std::to_string(timeout_ms_)});
        KEEL_TRY(pipeline_.finish());  // the role may lack the permission
        return {};
    }

    // No statement fails because a table has a new column, so the catalog must show that a field has none.
    Status prepare_batch(const SaveJob& job) {
        KEEL_TRY(batch_->prepare(job.changes));
        KEEL_TRY(session_.connection());
        if (!store_.has_table() || !batch_->ignores_field()) return {};
        KEEL_TRY(const bool is_current, is_schema_unchanged());
        if (is_current) return {};
        KEEL_TRY(prepare_statements());
        KEEL_TRY(batch_->prepare(job.changes));
        return session_.connection();
    }

    Result<Outcome> write_and_commit(const SaveJob& job) {
        session_.begin_batch(kCommandsBeforeRows);
        KEEL_TRY(prepare_batch(job));
        if (batch_->needs_snapshot())
            pipeline_.begin_snapshot();
        else
            pipeline_.add_sql("BEGIN");
        pipeline_.add_prepared("keel_advance", {job.batch, job.state, store_.name, job.shard, job.token});
        const Status written = write_rows(job);
        // The fence, or an earlier row, may give a better reason.
        if (!written && session_.connection() && session_.failure() == nullptr) static_cast<void>(session_.flush());
        KEEL_TRY(session_.connection());
        if (const PGresult* const error = session_.failure()) {
            if (!session_.has_failed_before_rows() && !job.changes.empty()) return classify(error);
            if (error_field(error, PG_DIAG_SQLSTATE) == kDivisionByZero) return Outcome::fenced();
            return db_.error_of(error);
        }
        return written ? Outcome::saved() : Outcome::rejected(written.error().text());
    }

    // Ends with the commit.
    Status write_rows(const SaveJob& job) {
        KEEL_TRY(batch_->write());
        const bool checks_types = types_shape_ && !job.changes.empty();
        if (checks_types) {
            KEEL_TRY(add_type_check(*types_shape_, job.changes[0].key));
        }
        // Behind a pooler, it is the connector that compares the types.
        if (batch_->needs_verification() || (checks_types && db_.is_pooled())) {
            KEEL_TRY(batch_->verify());
        }
        pipeline_.add_sql("COMMIT");
        KEEL_TRY(session_.flush());
        return {};
    }

    // A statement whose columns have changed fails. The rows hold the table's lock, so no change can follow. Without
    // this, a value would pass through its old type: 007 would become 7 in a column that is now text.
    Status add_type_check(const StatementShape& shape, Bytes key) {
        KeyParts parts;
        KEEL_TRY(parts.assign(key, batch_->layout().id_types));
        std::vector<const Bytes*> values;
        for (const Bytes& part : parts.get()) values.push_back(&part);
        pipeline_.add_prepared("keel_types", values, shape);
        return {};
    }

    Result<Outcome> classify(const PGresult* error) const {
        if (is_caused_by_row(error)) return Outcome::rejected(db_.error_of(error).text());
        return db_.error_of(error);
    }

    const StoreConfig& store_;
    std::int64_t timeout_ms_;
    bool is_hash_;
    bool has_written_ = false;
    PostgresConnection db_;
    PostgresPipeline pipeline_{db_};
    PostgresSession session_{db_, pipeline_, !store_.has_table()};
    std::optional<BatchWriter> batch_;
    std::optional<StatementShape> types_shape_;
};

}  // namespace

Result<WriterPtr> open_postgres_writer(const StoreConfig& store, const StoreDescription& description,
                                       Writer::Purpose purpose) {
    KEEL_TRY(auto db, store.place.locate(PostgresConnection::open(store, description, PostgresConnection::Use::save)));
    auto writer = std::make_unique<PostgresWriter>(store, std::move(db), description);
    KEEL_TRY(writer->open(purpose));
    return WriterPtr{std::move(writer)};
}

}  // namespace keel::connector
