// SPDX-License-Identifier: BSD-3-Clause
//
// Saves to PostgreSQL. A batch takes one round trip:
//
//     BEGIN | advance the fence, or raise an error | a statement for each row | COMMIT
//
// If a statement may miss its row, as UPDATE and DELETE do, COMMIT is sent after the row counts have arrived.
#include "tools/store/fence_table.h"
#include "tools/store/parameters.h"
#include "tools/store/postgres_pipeline.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

constexpr std::size_t kAdvanceIndex = 1;
constexpr std::size_t kFirstRowIndex = 2;
constexpr Bytes kDivisionByZero = "22012";
constexpr Bytes kInsufficientPrivilege = "42501";
constexpr std::size_t kMaxRowBytes = 1'000'000'000;  // PostgreSQL closes the connection at 1 GiB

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

// Like a load, it takes a row of NULLs for a missing one.
bool has_value(const PGresult* rows) {
    for (int i = 0; PQntuples(rows) > 0 && i < PQnfields(rows); ++i) {
        if (PQgetisnull(rows, 0, i) == 0) return true;
    }
    return false;
}

class PostgresWriter final : public Writer {
  public:
    PostgresWriter(const StoreConfig& store, PostgresConnection db, const StoreDescription& description)
        : store_(store),
          timeout_ms_(std::to_string(description.timeout_ms)),
          is_hash_(description.is_hash),
          counts_rows_(Statement{store.save.sql}.may_miss_row()),
          db_(std::move(db)) {}

    Status open(Purpose purpose) {
        KEEL_TRY(load_.shape, load_.line.place.locate(pipeline_.prepare_load(load_.name, load_.line.sql, is_hash_)));
        KEEL_TRY(save_.line.place.locate(prepare_write(save_)));
        KEEL_TRY(remove_.line.place.locate(prepare_write(remove_)));
        if (purpose == Purpose::check) {
            for (const RowStatement* statement : {&load_, &save_, &remove_}) {
                KEEL_TRY(statement->line.place.locate(check_privileges(statement->name)));
            }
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
        KEEL_TRY(Outcome outcome, write_and_commit(job));
        if (outcome.is_saved()) return outcome;
        if (PQtransactionStatus(db_.get()) != PQTRANS_IDLE) pipeline_.add_sql("ROLLBACK");
        // Prepared statements keep their parameter types, so they would reject a value that a widened column accepts.
        for (const RowStatement* statement : {&load_, &save_}) {
            KEEL_TRY(const StatementShape shape, pipeline_.prepare("", statement->line.sql));
            if (shape != statement->shape) return Error{"the columns of the table have changed"};
        }
        return outcome;
    }

    [[nodiscard]] Bytes server_identity() const override { return db_.server_identity(); }

  private:
    struct RowStatement {
        const char* name;
        const SqlLine& line;
        StatementShape shape{};
        Parameters parameters{};
    };

    Status prepare_write(RowStatement& statement) {
        const Parameters::Names names = Statement{statement.line.sql}.parameters();
        KEEL_TRY(statement.shape, pipeline_.prepare(statement.name, statement.line.sql));
        KEEL_TRY(statement.parameters, &statement == &save_ ? Parameters::of_save(names, load_.shape.columns, is_hash_)
                                                            : Parameters::of_delete(names));
        return {};
    }

    // Unlike preparing, EXPLAIN checks privileges. Its other errors may come from the NULLs.
    Status check_privileges(const char* name) {
        pipeline_.add_explain(name);
        KEEL_TRY(const auto failure, pipeline_.finish());
        if (!failure || error_field(failure->result.get(), PG_DIAG_SQLSTATE) != kInsufficientPrivilege) return {};
        return db_.error_of(failure->result.get());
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
                KEEL_TRY(check_privileges(name));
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
        pipeline_.add_sql(kEndStalledSql, {store_.name, shard, timeout_ms_});
        KEEL_TRY(pipeline_.finish());  // the role may lack the permission
        return {};
    }

    Result<Outcome> write_and_commit(const SaveJob& job) {
        pipeline_.add_sql("BEGIN");
        pipeline_.add_prepared("keel_advance", {job.batch, job.state, store_.name, job.shard, job.token});
        Status valid;
        for (std::size_t i = 0; valid && i < job.changes.size(); ++i) valid = add_row(job.changes[i]);
        const auto is_counted = [this](const Change& change) { return counts_rows_ || change.is_delete(); };
        const bool commits_at_once = valid && std::ranges::none_of(job.changes, is_counted);
        if (commits_at_once) pipeline_.add_sql("COMMIT");

        std::vector<const Change*> unchanged;
        const auto note_unchanged = [&](std::size_t index, PGresult* result) {
            if (commits_at_once || index < kFirstRowIndex) return;
            const Change& change = job.changes[index - kFirstRowIndex];
            if (is_counted(change) && Bytes{PQcmdTuples(result)} == "0") unchanged.push_back(&change);
        };
        KEEL_TRY(const auto failure, pipeline_.finish(note_unchanged));
        if (failure) {
            const PGresult* const error = failure->result.get();
            if (failure->index > kAdvanceIndex && !job.changes.empty()) return classify(error);
            if (error_field(error, PG_DIAG_SQLSTATE) == kDivisionByZero) return Outcome::fenced();
            return db_.error_of(error);
        }
        if (!valid) return Outcome::rejected(valid.error().text());
        return commits_at_once ? Outcome::saved() : commit_unless_missed(unchanged);
    }

    // An Error is the reason to reject the change.
    Status add_row(const Change& change) {
        RowStatement& statement = change.is_delete() ? remove_ : save_;
        const std::vector<Oid>& types = statement.shape.parameters;
        KEEL_TRY(check_id(change.key, id_type_of(load_.shape.parameters[0])));
        KEEL_TRY(check_id(change.key, id_type_of(types[statement.parameters.key_index()])));
        KEEL_TRY(const Parameters::Values values, statement.parameters.values_of(change));
        std::size_t bytes = 0;
        for (std::size_t i = 0; i < values.size(); ++i) {
            if (values[i] == nullptr) continue;
            bytes += values[i]->size();
            if (types[i] != kBytea && values[i]->find('\0') != std::string::npos)  // libpq would truncate it
                return Error{"a value with a NUL byte needs a bytea column"};
        }
        if (bytes > kMaxRowBytes) return Error{"the row is larger than 1 GB"};
        pipeline_.add_prepared(statement.name, values, statement.shape);
        return {};
    }

    Result<Outcome> commit_unless_missed(const std::vector<const Change*>& unchanged) {
        if (!unchanged.empty()) {
            for (const Change* const change : unchanged) {
                const Bytes* const key = &change->key;
                pipeline_.add_prepared(load_.name, {&key, 1}, load_.shape);
            }
            const Change* missed = nullptr;
            const auto note_missed = [&](std::size_t index, const PGresult* rows) {
                if (has_value(rows) == unchanged[index]->is_delete()) missed = unchanged[index];
            };
            KEEL_TRY(const auto failure, pipeline_.finish(note_missed));
            if (failure) return classify(failure->result.get());
            if (missed != nullptr) return Outcome::rejected(missed->is_delete() ? kNoRowDeleted : kNoRowSaved);
        }
        pipeline_.add_sql("COMMIT");
        KEEL_TRY(const auto failure, pipeline_.finish());
        return failure ? classify(failure->result.get()) : Outcome::saved();
    }

    Result<Outcome> classify(const PGresult* error) const {
        if (is_caused_by_row(error)) return Outcome::rejected(db_.error_of(error).text());
        return db_.error_of(error);
    }

    const StoreConfig& store_;
    std::string timeout_ms_;
    bool is_hash_;
    bool counts_rows_;
    bool has_written_ = false;
    PostgresConnection db_;
    PostgresPipeline pipeline_{db_};
    RowStatement load_{"keel_load", store_.load};
    RowStatement save_{"keel_save", store_.save};
    RowStatement remove_{"keel_delete", store_.remove};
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
