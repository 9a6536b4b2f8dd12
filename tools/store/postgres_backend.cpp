// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from PostgreSQL with a prepared statement. A batch is pipelined. Each key has its own synchronization point,
// and so its own transaction: an error does not abort the queries after it.
#include "tools/store/postgres_layout.h"

namespace keel::connector {

namespace {

constexpr char kPreparedName[] = "keel_load";

// The SQLSTATE classes for cardinality, data, program limits, and exceptions raised by PL/pgSQL.
bool is_caused_by_key(const PGresult* result) {
    const Bytes kind = error_field(result, PG_DIAG_SQLSTATE).substr(0, 2);
    return kind == "21" || kind == "22" || kind == "54" || kind == "P0";
}

class PostgresBackend final : public Backend {
  public:
    PostgresBackend(const StoreConfig& store, PostgresConnection db, bool is_hash)
        : store_(store), db_(std::move(db)), is_hash_(is_hash) {}

    Status prepare() {
        KEEL_TRY(load_, prepare_postgres_load(db_, pipeline_, kPreparedName, store_, is_hash_));
        return {};
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        const auto add = [&](std::size_t index) {
            if (!key_.assign(keys[index], load_.layout.id_types)) return;
            values_.clear();
            for (const Bytes& part : key_.get()) values_.push_back(&part);
            pipeline_.add_prepared(kPreparedName, values_, load_.shape);
        };
        return pipeline_.run_separately(keys.size(), add, [&](std::size_t index, const PGresult* result) -> Status {
            const Status valid = key_.assign(keys[index], load_.layout.id_types);
            KEEL_TRY(const Outcome outcome, valid ? outcome_from(result) : Outcome::rejected(valid.error().text()));
            report(outcome);
            return {};
        });
    }

    [[nodiscard]] Bytes server_identity() const override { return db_.server_identity(); }
    [[nodiscard]] Bytes signature() const override { return load_.layout.signature; }
    [[nodiscard]] std::vector<Bytes> columns() const override { return load_.layout.field_names(); }

    Result<bool> is_table_unchanged() override {
        KEEL_TRY(const Table table, read_postgres_table(db_, pipeline_, store_.table, is_hash_));
        return table == load_.layout.table;
    }

  private:
    Result<Outcome> outcome_from(const PGresult* result) {
        if (PQresultStatus(result) != PGRES_TUPLES_OK) {
            if (!is_caused_by_key(result)) return db_.error_of(result);
            return Outcome::rejected(db_.error_of(result).text());
        }
        if (PQntuples(result) == 0) return Outcome::absent();
        if (PQntuples(result) > 1) return Outcome::rejected(kSeveralRows);
        KEEL_TRY(Row row, first_row(result));
        const Status spelled = load_.layout.check_spelling(row, key_);
        return spelled ? outcome_of(std::move(row), is_hash_) : Outcome::rejected(spelled.error().text());
    }

    const StoreConfig& store_;
    PostgresConnection db_;
    PostgresPipeline pipeline_{db_};
    PostgresLoad load_;
    bool is_hash_;
    KeyParts key_;
    std::vector<const Bytes*> values_;
};

}  // namespace

Result<BackendPtr> open_postgres(const StoreConfig& store, const StoreDescription& description) {
    KEEL_TRY(auto db, store.place.locate(PostgresConnection::open(store, description, PostgresConnection::Use::read)));
    auto backend = std::make_unique<PostgresBackend>(store, std::move(db), description.is_hash);
    KEEL_TRY(backend->prepare());
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
