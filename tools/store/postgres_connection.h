// SPDX-License-Identifier: BSD-3-Clause
//
// A libpq connection on which every wait has a time limit. libpq's blocking calls would wait forever for a frozen
// database. After an Error, the connection must be discarded.
//
// A pooler such as PgBouncer invents the process id of the handshake, which is how it is recognized. It may run each
// transaction in another session, and give that session to the application afterwards.
//
// Invariants:
//   1. Values have the same text whatever the database, the role or the URL sets, and only Use::save may write.
//   2. Behind a pooler, nothing outlives a transaction: settings are local, and statements have no name.
//   3. A store that saves or listens never uses a standby, whose rows may be older than a save or a notification.
#pragma once

#include <libpq-fe.h>

#include <map>

#include "tools/store/backend.h"
#include "tools/store/deadline.h"

namespace keel::connector {

using PostgresResult = std::unique_ptr<PGresult, void (*)(PGresult*)>;

// The settings that change the text of a value. DateStyle keeps its order of day and month for input.
// TimeZone and lc_monetary stay, because they give the input of clients its meaning. Their output reads back exactly.
inline constexpr std::pair<Bytes, Bytes> kTextFormats[] = {
    {"DateStyle", "ISO"}, {"IntervalStyle", "postgres"}, {"extra_float_digits", "3"}, {"bytea_output", "hex"}};

class PostgresConnection {
  public:
    enum class Use : std::uint8_t { read, save, listen };

    struct Prepared {
        std::string sql;
        std::vector<Oid> parameters;
        std::vector<std::pair<std::string, Oid>> columns;
    };
    using Statements = std::map<std::string, Prepared, std::less<>>;

    // Refuses a URL whose password libpq would misread, and then repeat in its messages.
    [[nodiscard]] static Status validate_url(const std::string& url);
    [[nodiscard]] static Result<PostgresConnection> open(const StoreConfig& store, const StoreDescription& description,
                                                         Use use);

    [[nodiscard]] PGconn* get() const { return connection_.get(); }
    [[nodiscard]] Error last_error() const;
    [[nodiscard]] Error error_of(const PGresult* result) const;
    [[nodiscard]] bool is_pooled() const { return is_pooled_; }
    // When the server of the latest transaction was started.
    [[nodiscard]] const std::string& server_identity() const { return server_identity_; }

    // Like PQgetResult.
    [[nodiscard]] Result<PostgresResult> next_result();
    // Runs one command, outside of pipeline mode.
    [[nodiscard]] Result<PostgresResult> execute(const std::string& sql);
    // Sends and receives what it can, after waiting for the socket at most until the deadline.
    [[nodiscard]] Status exchange(const Deadline& deadline);

    // ---- For PostgresPipeline

    // The query that must begin the next transaction, or null. Its result goes to check_server().
    [[nodiscard]] const char* take_preamble();
    [[nodiscard]] Status check_server(const PGresult* result);
    [[nodiscard]] Statements& statements() { return statements_; }

  private:
    enum class Need : std::uint8_t { any_server, primary, writable_primary };

    PostgresConnection(PGconn* connection, std::int64_t timeout_ms, Need need)
        : connection_(connection, PQfinish), timeout_ms_(timeout_ms), need_(need) {}

    Status start_session(const StoreConfig& store, Use use);
    [[nodiscard]] std::string settings_sql(const StoreConfig& store, Use use) const;

    std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
    std::int64_t timeout_ms_;
    Need need_;
    bool is_pooled_ = false;
    std::string preamble_;
    Deadline next_check_{0};
    std::string server_identity_;
    Statements statements_;
};

}  // namespace keel::connector
