// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from PostgreSQL with a prepared statement. A batch is pipelined. Each key has its own synchronization point,
// and so its own transaction: an error does not abort the queries after it.
#include "tools/store/postgres_pipeline.h"

namespace keel::connector {

namespace {

constexpr char kPreparedName[] = "keel_load";

// The SQLSTATE classes for cardinality, data, program limits, and exceptions raised by PL/pgSQL.
bool is_caused_by_key(const PGresult* result) {
    const Bytes kind = error_field(result, PG_DIAG_SQLSTATE).substr(0, 2);
    return kind == "21" || kind == "22" || kind == "54" || kind == "P0";
}

Result<std::string> decode_bytea(const char* text) {
    std::size_t size = 0;
    const std::unique_ptr<void, void (*)(void*)> bytes{
        PQunescapeBytea(reinterpret_cast<const unsigned char*>(text), &size), PQfreemem};
    if (!bytes) return Error{"out of memory"};
    return std::string{static_cast<const char*>(bytes.get()), size};
}

Result<Row> first_row(const PGresult* result) {
    Row row;
    for (int i = 0; i < PQnfields(result); ++i) {
        Column& column = row.emplace_back(Column{PQfname(result, i), std::nullopt});
        if (PQgetisnull(result, 0, i) == 1) continue;
        const char* const text = PQgetvalue(result, 0, i);
        KEEL_TRY(column.value, PQftype(result, i) == kBytea ? decode_bytea(text) : std::string{text});
    }
    return row;
}

class PostgresBackend final : public Backend {
  public:
    PostgresBackend(PostgresConnection db, bool is_hash) : db_(std::move(db)), is_hash_(is_hash) {}

    Status prepare(const std::string& sql) {
        KEEL_TRY(shape_, pipeline_.prepare_load(kPreparedName, sql, is_hash_));
        id_type_ = id_type_of(shape_.parameters[0]);
        return {};
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        const auto add = [&](std::size_t index) {
            const Bytes key = keys[index];
            const Bytes* const value = &key;
            if (check_id(key, id_type_)) pipeline_.add_prepared(kPreparedName, {&value, 1}, shape_);
        };
        return pipeline_.run_separately(keys.size(), add, [&](std::size_t index, const PGresult* result) -> Status {
            const Status valid = check_id(keys[index], id_type_);
            KEEL_TRY(const Outcome outcome, valid ? outcome_from(result) : Outcome::rejected(valid.error().text()));
            report(outcome);
            return {};
        });
    }

    [[nodiscard]] Bytes server_identity() const override { return db_.server_identity(); }

  private:
    Result<Outcome> outcome_from(const PGresult* result) {
        if (PQresultStatus(result) != PGRES_TUPLES_OK) {
            if (!is_caused_by_key(result)) return db_.error_of(result);
            return Outcome::rejected(db_.error_of(result).text());
        }
        if (PQntuples(result) == 0) return Outcome::absent();
        if (PQntuples(result) > 1) return Outcome::rejected(kSeveralRows);
        KEEL_TRY(Row row, first_row(result));
        return outcome_of(std::move(row), is_hash_);
    }

    PostgresConnection db_;
    PostgresPipeline pipeline_{db_};
    StatementShape shape_;
    bool is_hash_;
    IdType id_type_ = IdType::text;
};

}  // namespace

Result<BackendPtr> open_postgres(const StoreConfig& store, const StoreDescription& description) {
    KEEL_TRY(auto db, store.place.locate(PostgresConnection::open(store, description, PostgresConnection::Use::read)));
    auto backend = std::make_unique<PostgresBackend>(std::move(db), description.is_hash);
    KEEL_TRY(store.load.place.locate(backend->prepare(store.load.sql)));
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
