// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/postgres_session.h"

#include <algorithm>

#include "protocol/base/number.h"
#include "tools/store/postgres_layout.h"

namespace keel::connector {

namespace {

constexpr Bytes kInsufficientPrivilege = "42501";
constexpr std::size_t kMaxRowBytes = 1'000'000'000;  // PostgreSQL closes the connection at 1 GiB

// CALL has no count, and the rows that a SELECT of a function returns are not those that it changes.
std::size_t changed_rows(PGresult* result) {
    const std::size_t count = parse_unsigned(PQcmdTuples(result)).value_or(1);
    return count > 1 && Bytes{PQcmdStatus(result)}.starts_with("SELECT") ? 1 : count;
}

}  // namespace

// Unlike preparing, EXPLAIN checks privileges. Its other errors may come from the NULLs.
Status check_privileges(PostgresConnection& db, PostgresPipeline& pipeline, const char* name) {
    pipeline.add_explain(name);
    KEEL_TRY(const auto failure, pipeline.finish());
    if (!failure || error_field(failure->result.get(), PG_DIAG_SQLSTATE) != kInsufficientPrivilege) return {};
    return db.error_of(failure->result.get());
}

void PostgresSession::begin_batch(std::size_t own_commands) {
    own_commands_ = own_commands;
    failure_.reset();
    is_query_.clear();
}

std::vector<std::string> PostgresSession::statements() const {
    std::vector<std::string> texts(prepared_.size());
    std::ranges::transform(prepared_, texts.begin(), &Prepared::sql);
    return texts;
}

const PostgresSession::Prepared& PostgresSession::find(const std::string& sql) const {
    const auto found = std::ranges::find(prepared_, sql, &Prepared::sql);
    KEEL_CHECK(found != prepared_.end());
    return *found;
}

Status PostgresSession::check_statement(const std::string& sql) {
    return check_privileges(db_, pipeline_, find(sql).name.c_str());
}

Result<bool> PostgresSession::has_same_shape(const std::string& sql) {
    KEEL_TRY(const StatementShape shape, describe("", sql));
    return shape == find(sql).shape;
}

// Callers continue after a statement was refused, but must not after a timeout: its results may still arrive.
Result<StatementShape> PostgresSession::describe(const char* name, const std::string& sql) {
    if (!connection_) return connection_.error();
    auto shape = pipeline_.prepare(name, sql);
    if (!shape && PQtransactionStatus(db_.get()) != PQTRANS_IDLE) connection_ = shape.error();
    return shape;
}

Result<SqlSession::Handle> PostgresSession::prepare(const std::string& sql) {
    std::string name = fmt::format("keel_row_{}", prepared_.size());
    KEEL_TRY(StatementShape shape, describe(name.c_str(), sql));
    prepared_.push_back({std::move(name), sql, std::move(shape)});
    return prepared_.size() - 1;
}

// A role that saves through a function may lack the UPDATE privilege, which a lock needs.
std::optional<SqlSession::Handle> PostgresSession::prepare_locking(const std::string& query) {
    const auto handle = prepare(query + " FOR NO KEY UPDATE");
    if (!handle) return std::nullopt;
    const Status allowed = check_privileges(db_, pipeline_, prepared_.back().name.c_str());
    if (allowed) return *handle;
    if (PQtransactionStatus(db_.get()) != PQTRANS_IDLE) connection_ = allowed.error();
    prepared_.pop_back();
    return std::nullopt;
}

std::vector<std::string> PostgresSession::inserted_columns(const std::string& table, std::size_t count) {
    std::vector<std::string> names = describe("", "SELECT * FROM " + table).value_or({}).columns;
    names.resize(std::min(count, names.size()));
    return names;
}

Status PostgresSession::add(Handle statement, std::span<const Argument> arguments, bool is_query) {
    const Prepared& prepared = prepared_[statement];
    values_.clear();
    std::size_t bytes = 0;
    for (const Argument& argument : arguments) {
        const Oid type = prepared.shape.parameters[values_.size()];
        values_.push_back(argument.value);
        if (argument.value == nullptr) continue;
        if (checks_ids_ && argument.role == Argument::Role::key) {
            KEEL_TRY(check_id(*argument.value, id_type_of(type)));
        }
        bytes += argument.value->size();
        if (type != kBytea && argument.value->find('\0') != Bytes::npos)  // libpq would truncate it
            return Error{"a value with a NUL byte needs a bytea column"};
    }
    if (bytes > kMaxRowBytes) return Error{"the row is larger than 1 GB"};
    pipeline_.add_prepared(prepared.name.c_str(), values_, prepared.shape);
    is_query_.push_back(is_query);
    return {};
}

Result<std::vector<SqlResult>> PostgresSession::flush() {
    const std::size_t first = std::exchange(own_commands_, 0);
    std::vector<SqlResult> results(is_query_.size());
    const auto keep = [&](std::size_t index, PGresult* rows) {
        if (index < first || index - first >= results.size()) return;
        SqlResult& result = results[index - first];
        const bool is_query = is_query_[index - first];
        result.count = is_query ? static_cast<std::size_t>(PQntuples(rows)) : changed_rows(rows);
        if (!is_query || result.count == 0) return;
        if (auto row = first_row(rows))
            result.row = std::move(*row);
        else
            connection_ = row.error();
    };
    auto finished = pipeline_.finish(keep);
    is_query_.clear();
    if (!finished) connection_ = finished.error();
    if (!connection_) return connection_.error();
    std::optional<PostgresPipeline::Failure>& failure = *finished;
    if (!failure) return results;
    has_failed_before_rows_ = failure->index < first;
    failure_ = std::move(failure->result);
    return db_.error_of(failure_.get());
}

}  // namespace keel::connector
