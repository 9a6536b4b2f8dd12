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

void PostgresPipeline::count(int sent) {
    is_sending_ = sent == 1;
    ++commands_;
}

// Nothing follows a command that could not be sent: a COMMIT would commit a part of the batch.
void PostgresPipeline::add_sql(const char* sql, Texts values) {
    const int size = set_texts(values);
    if (is_sending_) count(PQsendQueryParams(db_.get(), sql, size, nullptr, values_.data(), nullptr, nullptr, 0));
}

void PostgresPipeline::add_prepared(const char* name, Texts values) {
    const int size = set_texts(values);
    if (is_sending_) count(PQsendQueryPrepared(db_.get(), name, size, values_.data(), nullptr, nullptr, 0));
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
    const int size = static_cast<int>(values.size());
    count(PQsendQueryPrepared(db_.get(), name, size, values_.data(), sizes_.data(), formats_.data(), 0));
}

Result<std::optional<PostgresPipeline::Failure>> PostgresPipeline::finish(const Visit& visit) {
    if (!is_sending_ || PQpipelineSync(db_.get()) != 1) return db_.last_error();
    std::optional<Failure> failure;
    const std::size_t commands = std::exchange(commands_, 0);
    for (std::size_t index = 0; index < commands; ++index) {
        KEEL_TRY(PostgresResult result, db_.next_result());
        const ExecStatusType status = PQresultStatus(result.get());
        if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
            if (visit) visit(index, result.get());
        } else if (!failure) {
            if (error_field(result.get(), PG_DIAG_SEVERITY_NONLOCALIZED) != "ERROR") return db_.error_of(result.get());
            failure = Failure{index, std::move(result)};
        }
        KEEL_TRY(db_.next_result());  // the null that ends the command
    }
    KEEL_TRY(const PostgresResult sync, db_.next_result());
    if (PQresultStatus(sync.get()) != PGRES_PIPELINE_SYNC) return db_.error_of(sync.get());
    return failure;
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
    if (is_sending_) count(PQsendPrepare(db_.get(), name, statement.numbered().c_str(), 0, nullptr));
    if (is_sending_) count(PQsendDescribePrepared(db_.get(), name));
    StatementShape shape;
    const auto keep_shape = [&shape](std::size_t, const PGresult* result) {
        shape = {};
        for (int i = 0; i < PQnparams(result); ++i) shape.parameters.push_back(PQparamtype(result, i));
        for (int i = 0; i < PQnfields(result); ++i) shape.columns.emplace_back(PQfname(result, i));
    };
    KEEL_TRY(const auto failure, finish(keep_shape));
    if (failure) return db_.error_of(failure->result.get());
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
