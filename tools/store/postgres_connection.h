// SPDX-License-Identifier: BSD-3-Clause
//
// A libpq connection on which every wait has a time limit. libpq's blocking calls would wait forever for a frozen
// database. Transactions are read-only by default. After an Error, the connection must be discarded.
#pragma once

#include <libpq-fe.h>

#include "protocol/base/result.h"
#include "tools/store/deadline.h"

namespace keel::connector {

using PostgresResult = std::unique_ptr<PGresult, void (*)(PGresult*)>;

class PostgresConnection {
  public:
    // Refuses a URL whose password libpq would misread, and then repeat in its messages.
    [[nodiscard]] static Status validate_url(const std::string& url);
    [[nodiscard]] static Result<PostgresConnection> open(const std::string& url, std::int64_t timeout_ms);

    [[nodiscard]] PGconn* get() const { return connection_.get(); }
    [[nodiscard]] Error last_error() const;
    [[nodiscard]] Error error_of(const PGresult* result) const;

    // Like PQgetResult.
    [[nodiscard]] Result<PostgresResult> next_result();
    // The result of a command that returns no rows. `sent` is the return value of its PQsend function.
    [[nodiscard]] Result<PostgresResult> complete(int sent);
    // Sends and receives what it can, after waiting for the socket at most until the deadline.
    [[nodiscard]] Status exchange(const Deadline& deadline);

  private:
    PostgresConnection(PGconn* connection, std::int64_t timeout_ms)
        : connection_(connection, PQfinish), timeout_ms_(timeout_ms) {}

    std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
    std::int64_t timeout_ms_;
};

}  // namespace keel::connector
