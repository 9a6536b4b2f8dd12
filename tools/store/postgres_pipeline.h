// SPDX-License-Identifier: BSD-3-Clause
//
// Sends any number of commands to PostgreSQL in one round trip. libpq buffers what the socket does not take, and
// finish() sends and receives together, so a large batch cannot deadlock. After an error, PostgreSQL skips the rest.
//
// Behind a pooler, each transaction begins with the connection's settings, and a prepared statement is sent with its
// text each time. Callers see no difference, if they end a transaction with exactly COMMIT or ROLLBACK.
#pragma once

#include "tools/store/postgres_connection.h"
#include "tools/store/row.h"

namespace keel::connector {

// From the catalog pg_type.
enum TypeOid : Oid {
    kBool = 16,
    kBytea = 17,
    kInt8 = 20,
    kInt2 = 21,
    kInt4 = 23,
    kText = 25,
    kInet = 869,
    kVarchar = 1043,
    kNumeric = 1700,
    kUuid = 2950
};

[[nodiscard]] IdType id_type_of(Oid type);
// A PG_DIAG field of an error, or empty.
[[nodiscard]] Bytes error_field(const PGresult* result, int field);

struct StatementShape {
    std::vector<Oid> parameters;  // for a domain, its base type
    std::vector<std::string> columns;

    bool operator==(const StatementShape&) const = default;
};

class PostgresPipeline {
  public:
    using Texts = std::initializer_list<Bytes>;
    using Visit = std::function<void(std::size_t index, PGresult* result)>;

    struct Failure {
        std::size_t index;  // of the command
        PostgresResult result;
    };

    explicit PostgresPipeline(PostgresConnection& db) : db_(db), is_sending_(PQenterPipelineMode(db.get()) == 1) {}

    // ---- These add a command. finish() reports a failure to send it. A NUL must follow each value.

    // Starts a REPEATABLE READ transaction. It must be the first command.
    void begin_snapshot();
    void add_sql(const char* sql, Texts values = {});
    void add_prepared(const char* name, Texts values = {});
    void add_prepared(const char* name, std::span<const Bytes* const> values, const StatementShape& shape);
    // EXPLAIN of a prepared statement, with NULL for each parameter.
    void add_explain(const char* name);

    // ---- These wait for all commands.

    // Visits the results of those that succeeded. An Error means that the connection is lost.
    [[nodiscard]] Result<std::optional<Failure>> finish(const Visit& visit = {});
    // Returns the first row of the last result that has one. A failed command is an Error.
    [[nodiscard]] Result<std::vector<std::string>> fetch();
    // Replaces an earlier statement of this name.
    [[nodiscard]] Result<StatementShape> prepare(const char* name, const std::string& sql);
    [[nodiscard]] Result<StatementShape> prepare_load(const char* name, const std::string& sql, bool is_hash);
    // Runs `count` commands, each in its own transaction, so that a failure does not affect the others. `add` adds the
    // command of an index, or none. `take` gets its result or failure as soon as that is known, or null for none.
    [[nodiscard]] Status run_separately(std::size_t count, const std::function<void(std::size_t)>& add,
                                        const std::function<Status(std::size_t, const PGresult*)>& take);

  private:
    using Prepared = PostgresConnection::Prepared;

    struct Command {
        bool is_preamble = false;
        const Prepared* described = nullptr;  // if it was sent as text
    };

    int set_texts(Texts values);
    // Sends the preamble if a transaction starts. False if nothing more may be sent.
    bool begin_command();
    void count(int sent, Command command);
    void send_prepared(const char* name, const int* sizes, const int* formats);
    const Prepared& prepared(const char* name);
    void sync();
    // Reads the results of these commands, and the synchronization point after them.
    Result<std::optional<Failure>> receive(std::span<const Command> commands,
                                           const std::function<void(std::size_t, PostgresResult)>& take);

    PostgresConnection& db_;
    bool is_sending_;
    bool has_ended_transaction_ = false;  // the last command has
    std::vector<Command> commands_;
    // libpq's arguments, kept to avoid allocations for each row.
    std::vector<const char*> values_;
    std::vector<int> sizes_;
    std::vector<int> formats_;
};

}  // namespace keel::connector
