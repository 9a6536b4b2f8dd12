// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/postgres_connection.h"

#include <fmt/core.h>
#include <poll.h>

namespace keel::connector {

namespace {

constexpr ErrorText kInvalidPostgresUrl{
    "expected postgresql://[USER[:PASSWORD]@]HOST[:PORT]/DATABASE[?OPTIONS]; within a part, write @ as %40, / as %2F "
    "and % as %25"};

Result<std::string> url_parameter(const std::string& url, Bytes name) {
    const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> options{PQconninfoParse(url.c_str(), nullptr),
                                                                                 PQconninfoFree};
    if (!options) return kInvalidPostgresUrl;
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->keyword == name && option->val != nullptr) return std::string{option->val};
    }
    return std::string{};
}

}  // namespace

Status PostgresConnection::validate_url(const std::string& url) {
    const std::size_t start = url.find("://") + 3;
    const std::size_t last_at = url.rfind('@');
    if (last_at != std::string::npos && url.find_first_of("@/", start) != last_at) return kInvalidPostgresUrl;
    KEEL_TRY(const std::string user, url_parameter(url, "user"));
    KEEL_TRY(const std::string ports, url_parameter(url, "port"));
    if (user.find("password=") != std::string::npos || ports.find_first_not_of("0123456789,") != std::string::npos)
        return kInvalidPostgresUrl;
    return {};
}

Result<PostgresConnection> PostgresConnection::open(const std::string& url, std::int64_t timeout_ms) {
    KEEL_TRY(const std::string own_options, url_parameter(url, "options"));
    // Without statement_timeout, abandoned queries would pile up behind a lock.
    const std::string options =
        fmt::format("-c statement_timeout={} -c default_transaction_read_only=on {}", timeout_ms, own_options);
    const std::string connect_s = std::to_string(timeout_ms / 1000 + 2);
    // The URL overrides the parameters before it.
    const char* const names[] = {
        "connect_timeout", "fallback_application_name", "client_encoding", "dbname", "options", nullptr};
    const char* const values[] = {connect_s.c_str(), "keel-store", "UTF8", url.c_str(), options.c_str(), nullptr};
    PostgresConnection connection{PQconnectdbParams(names, values, 1), timeout_ms};
    if (PQstatus(connection.get()) != CONNECTION_OK || PQsetnonblocking(connection.get(), 1) != 0)
        return connection.last_error();
    PQsetNoticeProcessor(
        connection.get(), [](void*, const char*) {}, nullptr);
    return connection;
}

Error PostgresConnection::last_error() const {
    const Bytes message = PQerrorMessage(get());
    return Error{
        std::string{message.empty() ? "unexpected reply from the database" : message.substr(0, message.find('\n'))}};
}

Error PostgresConnection::error_of(const PGresult* result) const {
    const char* const message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    return message != nullptr ? Error{message} : last_error();
}

Status PostgresConnection::exchange(const Deadline& deadline) {
    const int unsent = PQflush(get());
    if (unsent < 0 || PQsocket(get()) < 0) return last_error();
    pollfd wanted{
        .fd = PQsocket(get()), .events = static_cast<short>(unsent > 0 ? POLLIN | POLLOUT : POLLIN), .revents = 0};
    ::poll(&wanted, 1, deadline.remaining_ms());
    return PQconsumeInput(get()) == 1 ? Status{} : last_error();
}

Result<PostgresResult> PostgresConnection::next_result() {
    for (const Deadline deadline{timeout_ms_}; PQisBusy(get()) == 1;) {
        if (deadline.has_passed()) return Error{fmt::format("the database did not answer within {} ms", timeout_ms_)};
        KEEL_TRY(exchange(deadline));
    }
    return PostgresResult{PQgetResult(get()), PQclear};
}

Result<PostgresResult> PostgresConnection::complete(int sent) {
    if (sent != 1) return last_error();
    KEEL_TRY(PostgresResult result, next_result());
    if (PQresultStatus(result.get()) != PGRES_COMMAND_OK) return error_of(result.get());
    KEEL_TRY(next_result());  // the null that ends the command
    return result;
}

}  // namespace keel::connector
