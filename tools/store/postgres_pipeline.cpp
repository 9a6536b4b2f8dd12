// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/postgres_pipeline.h"

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

Result<Oid> base_type_of(Oid type, PostgresPipeline& pipeline) {
    constexpr Oid kFirstUserOid = 16384;
    while (type >= kFirstUserOid) {
        pipeline.add_sql("SELECT typbasetype FROM pg_type WHERE oid = $1 AND typtype = 'd'", {std::to_string(type)});
        KEEL_TRY(const auto row, pipeline.fetch());
        if (row.empty()) break;
        type = static_cast<Oid>(parse_unsigned(row[0]).value_or(0));
    }
    return type;
}

// PostgreSQL checks this itself for a named statement.
bool has_described_columns(const PGresult* result, const PostgresConnection::Prepared& statement) {
    int index = 0;
    return std::cmp_equal(PQnfields(result), statement.columns.size()) &&
           std::ranges::all_of(statement.columns, [&](const auto& column) {
               const int at = index++;
               return column.first == PQfname(result, at) && column.second == PQftype(result, at);
           });
}

}  // namespace

IdType id_type_of(Oid type) {
    if (type == kInt2 || type == kInt4 || type == kInt8 || type == kNumeric) return IdType::integer;
    if (type == kUuid) return IdType::uuid;
    return type == kBytea ? IdType::binary : IdType::text;
}

Bytes error_field(const PGresult* result, int field) {
    const char* const text = PQresultErrorField(result, field);
    return text != nullptr ? text : "";
}

int PostgresPipeline::set_texts(Texts values) {
    values_.clear();
    for (const Bytes value : values) values_.push_back(value.data());
    return static_cast<int>(values_.size());
}

void PostgresPipeline::count(int sent, Command command) {
    is_sending_ = sent == 1;
    commands_.push_back(command);
}

// Nothing follows a command that could not be sent: a COMMIT would commit a part of the batch.
bool PostgresPipeline::begin_command() {
    const bool follows_end = std::exchange(has_ended_transaction_, false);
    const bool is_first = commands_.empty() ? PQtransactionStatus(db_.get()) == PQTRANS_IDLE : follows_end;
    if (const char* const preamble = is_sending_ && is_first ? db_.take_preamble() : nullptr)
        count(PQsendQueryParams(db_.get(), preamble, 0, nullptr, nullptr, nullptr, nullptr, 0), {.is_preamble = true});
    return is_sending_;
}

// The isolation level cannot change after a query, so the preamble follows.
void PostgresPipeline::begin_snapshot() {
    KEEL_CHECK(commands_.empty());
    const char* const sql = "BEGIN ISOLATION LEVEL REPEATABLE READ";
    if (is_sending_) count(PQsendQueryParams(db_.get(), sql, 0, nullptr, nullptr, nullptr, nullptr, 0), {});
    has_ended_transaction_ = true;
}

void PostgresPipeline::add_sql(const char* sql, Texts values) {
    const int size = set_texts(values);
    if (!begin_command()) return;
    count(PQsendQueryParams(db_.get(), sql, size, nullptr, values_.data(), nullptr, nullptr, 0), {});
    has_ended_transaction_ = sql == Bytes{"COMMIT"} || sql == Bytes{"ROLLBACK"};
}

const PostgresPipeline::Prepared& PostgresPipeline::prepared(const char* name) {
    const auto found = db_.statements().find(name);
    KEEL_CHECK(found != db_.statements().end());
    return found->second;
}

void PostgresPipeline::send_prepared(const char* name, const int* sizes, const int* formats) {
    if (!begin_command()) return;
    const int size = static_cast<int>(values_.size());
    if (!db_.is_pooled())
        return count(PQsendQueryPrepared(db_.get(), name, size, values_.data(), sizes, formats, 0), {});
    const Prepared& statement = prepared(name);
    KEEL_CHECK(values_.size() == statement.parameters.size());
    const Oid* const types = statement.parameters.data();
    count(PQsendQueryParams(db_.get(), statement.sql.c_str(), size, types, values_.data(), sizes, formats, 0),
          {.described = &statement});
}

void PostgresPipeline::add_prepared(const char* name, Texts values) {
    set_texts(values);
    send_prepared(name, nullptr, nullptr);
}

void PostgresPipeline::add_prepared(const char* name, std::span<const Bytes* const> values,
                                    const StatementShape& shape) {
    if (!is_sending_) return;
    KEEL_CHECK(values.size() == shape.parameters.size());
    values_.resize(values.size());
    sizes_.resize(values.size());
    formats_.resize(values.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
        KEEL_DCHECK(values[i] == nullptr || *(values[i]->data() + values[i]->size()) == '\0');
        values_[i] = values[i] != nullptr ? values[i]->data() : nullptr;
        sizes_[i] = values[i] != nullptr ? static_cast<int>(values[i]->size()) : 0;
        formats_[i] = shape.parameters[i] == kBytea ? 1 : 0;
    }
    send_prepared(name, sizes_.data(), formats_.data());
}

void PostgresPipeline::add_explain(const char* name) {
    if (!begin_command()) return;
    const Prepared& statement = prepared(name);
    const std::string sql = "EXPLAIN " + statement.sql;
    const int size = static_cast<int>(statement.parameters.size());
    count(PQsendQueryParams(db_.get(), sql.c_str(), size, statement.parameters.data(), nullptr, nullptr, nullptr, 0),
          {});
}

void PostgresPipeline::sync() { is_sending_ = is_sending_ && PQpipelineSync(db_.get()) == 1; }

Result<std::optional<PostgresPipeline::Failure>> PostgresPipeline::receive(
    std::span<const Command> commands, const std::function<void(std::size_t, PostgresResult)>& take) {
    if (!is_sending_) return db_.last_error();
    std::optional<Failure> failure;
    std::size_t index = 0;
    for (const Command& command : commands) {
        KEEL_TRY(PostgresResult result, db_.next_result());
        const ExecStatusType status = PQresultStatus(result.get());
        if (failure) {
            // PostgreSQL has skipped the command.
        } else if (command.is_preamble) {
            KEEL_TRY(db_.check_server(result.get()));
        } else if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
            if (command.described != nullptr && !has_described_columns(result.get(), *command.described))
                return Error{"the columns of the table have changed"};
            take(index++, std::move(result));
        } else {
            if (error_field(result.get(), PG_DIAG_SEVERITY_NONLOCALIZED) != "ERROR") return db_.error_of(result.get());
            failure = Failure{index, std::move(result)};
        }
        KEEL_TRY(db_.next_result());  // the null that ends the command
    }
    KEEL_TRY(const PostgresResult end, db_.next_result());
    if (PQresultStatus(end.get()) != PGRES_PIPELINE_SYNC) return db_.error_of(end.get());
    return failure;
}

Result<std::optional<PostgresPipeline::Failure>> PostgresPipeline::finish(const Visit& visit) {
    sync();
    auto failure = receive(commands_, [&visit](std::size_t index, PostgresResult result) {
        if (visit) visit(index, result.get());
    });
    commands_.clear();
    return failure;
}

Status PostgresPipeline::run_separately(std::size_t count, const std::function<void(std::size_t)>& add,
                                        const std::function<Status(std::size_t, const PGresult*)>& take) {
    KEEL_CHECK(commands_.empty());
    // A pooler may release the session at the end of one transaction, although it has sent a part of the next.
    const std::size_t window = db_.is_pooled() ? 1 : count;
    std::vector<std::size_t> bounds(window + 1);  // in commands_
    for (std::size_t first = 0; first < count; first += window) {
        for (std::size_t i = 0; i < window; ++i) {
            add(first + i);
            bounds[i + 1] = commands_.size();
            if (bounds[i + 1] > bounds[i]) sync();
        }
        if (!is_sending_) return db_.last_error();
        for (std::size_t i = 0; i < window; ++i) {
            PostgresResult kept{nullptr, PQclear};
            const auto keep = [&kept](std::size_t, PostgresResult result) { kept = std::move(result); };
            if (bounds[i + 1] > bounds[i]) {
                KEEL_TRY(auto failure,
                         receive(std::span{commands_}.subspan(bounds[i], bounds[i + 1] - bounds[i]), keep));
                if (failure) kept = std::move(failure->result);
            }
            KEEL_TRY(take(first + i, kept.get()));
        }
        commands_.clear();
    }
    return {};
}

Result<std::vector<std::string>> PostgresPipeline::fetch() {
    std::vector<std::string> row;
    const auto keep_row = [&row](std::size_t, const PGresult* result) {
        if (PQntuples(result) == 0) return;
        row.clear();
        for (int i = 0; i < PQnfields(result); ++i) row.emplace_back(PQgetvalue(result, 0, i));
    };
    KEEL_TRY(const auto failure, finish(keep_row));
    if (failure) return db_.error_of(failure->result.get());
    return row;
}

Result<StatementShape> PostgresPipeline::prepare(const char* name, const std::string& sql) {
    const Statement statement{sql};
    const char* const server_name = db_.is_pooled() ? "" : name;
    if (db_.statements().contains(name) && *server_name != '\0')
        add_sql(fmt::format("DEALLOCATE \"{}\"", name).c_str());
    Prepared described;
    described.sql = statement.numbered();
    if (begin_command()) count(PQsendPrepare(db_.get(), server_name, described.sql.c_str(), 0, nullptr), {});
    if (begin_command()) count(PQsendDescribePrepared(db_.get(), server_name), {});
    const auto describe = [&described](std::size_t, const PGresult* result) {
        described.parameters.clear();
        described.columns.clear();
        for (int i = 0; i < PQnparams(result); ++i) described.parameters.push_back(PQparamtype(result, i));
        for (int i = 0; i < PQnfields(result); ++i)
            described.columns.emplace_back(PQfname(result, i), PQftype(result, i));
    };
    KEEL_TRY(const auto failure, finish(describe));
    db_.statements().erase(name);
    if (failure) return db_.error_of(failure->result.get());
    StatementShape shape;
    shape.parameters = described.parameters;
    for (const auto& column : described.columns) shape.columns.push_back(column.first);
    db_.statements().emplace(name, std::move(described));
    if (shape.parameters.size() != statement.parameters().size())
        return Error{"the statement has a parameter in a place where PostgreSQL does not bind it"};
    for (Oid& type : shape.parameters) {
        KEEL_TRY(type, base_type_of(type, *this));
    }
    return shape;
}

Result<StatementShape> PostgresPipeline::prepare_load(const char* name, const std::string& sql, bool is_hash) {
    KEEL_TRY(StatementShape shape, prepare(name, sql));
    if (shape.parameters.size() != 1) return kOtherParameter;
    KEEL_TRY(check_columns(shape.columns, is_hash));
    return shape;
}

}  // namespace keel::connector
