// SPDX-License-Identifier: BSD-3-Clause
//
// The statements for the rows of a PostgreSQL writer. They are sent in a pipeline, between the writer's own commands.
#pragma once

#include "tools/store/postgres_pipeline.h"
#include "tools/store/sql_session.h"

namespace keel::connector {

// Fails if the role may not run the prepared statement.
[[nodiscard]] Status check_privileges(PostgresConnection& db, PostgresPipeline& pipeline, const char* name);

class PostgresSession final : public SqlSession {
  public:
    // With `checks_ids`, a key must also suit the type of its parameter, which may differ from the load statement's.
    PostgresSession(PostgresConnection& db, PostgresPipeline& pipeline, bool checks_ids)
        : db_(db), pipeline_(pipeline), checks_ids_(checks_ids) {}

    void forget_statements() { prepared_.clear(); }
    // The pipeline has this many commands before the first row.
    void begin_batch(std::size_t own_commands);
    // ---- The cause of an Error. With neither, it is a value that cannot be sent.
    [[nodiscard]] const Status& connection() const { return connection_; }
    [[nodiscard]] const PGresult* failure() const { return failure_.get(); }
    [[nodiscard]] bool has_failed_before_rows() const { return has_failed_before_rows_; }

    // ---- The texts of the prepared statements, and checks of one of them.
    [[nodiscard]] std::vector<std::string> statements() const;
    [[nodiscard]] Status check_statement(const std::string& sql);
    // Whether a new preparation would give the statement the same parameters and columns.
    [[nodiscard]] Result<bool> has_same_shape(const std::string& sql);

    Result<Handle> prepare(const std::string& sql) override;
    std::optional<Handle> prepare_locking(const std::string& query) override;
    std::vector<std::string> inserted_columns(const std::string& table, std::size_t count) override;
    [[nodiscard]] bool needs_present_value(std::size_t) const override { return false; }
    Status add(Handle statement, std::span<const Argument> arguments, bool is_query) override;
    Result<std::vector<SqlResult>> flush() override;

  private:
    struct Prepared {
        std::string name;
        std::string sql;
        StatementShape shape;
    };

    Result<StatementShape> describe(const char* name, const std::string& sql);
    [[nodiscard]] const Prepared& find(const std::string& sql) const;

    PostgresConnection& db_;
    PostgresPipeline& pipeline_;
    bool checks_ids_;
    std::vector<Prepared> prepared_;
    Status connection_;
    PostgresResult failure_{nullptr, PQclear};
    bool has_failed_before_rows_ = false;
    std::size_t own_commands_ = 0;
    std::vector<bool> is_query_;  // for each statement in the pipeline
    std::vector<const Bytes*> values_;
};

}  // namespace keel::connector
