// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/postgres_connection.h"

#include <fmt/core.h>
#include <poll.h>

#include "tools/store/trigger.h"

namespace keel::connector {

namespace {

constexpr ErrorText kInvalidPostgresUrl{
    "expected postgresql://[USER[:PASSWORD]@]HOST[:PORT]/DATABASE[?OPTIONS]; within a part, write @ as %40, / as %2F "
    "and % as %25"};

constexpr std::int64_t kServerCheckIntervalMs = 1000;

// NULL gives the default of the server, which the session's own setting hides. It applies to no transaction, because it
// ends with this one.
constexpr Bytes kServerCheckSql =
    "SELECT pg_is_in_recovery(), set_config('default_transaction_read_only', NULL, true), "
    "extract(epoch FROM pg_postmaster_start_time())::numeric, pg_backend_pid()";
enum ServerCheckColumn : std::uint8_t { kIsStandby, kIsReadOnly, kStartTime, kBackendPid };

using LibpqOptions = std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)>;

std::string libpq_option(const LibpqOptions& options, Bytes name) {
    for (const PQconninfoOption* option = options.get(); option != nullptr && option->keyword != nullptr; ++option) {
        if (option->keyword == name && option->val != nullptr) return option->val;
    }
    return {};
}

Result<std::string> url_parameter(const std::string& url, Bytes name) {
    const LibpqOptions options{PQconninfoParse(url.c_str(), nullptr), PQconninfoFree};
    if (!options) return kInvalidPostgresUrl;
    return libpq_option(options, name);
}

// libpq reports each host on a line of its own, and indents advice.
Error connect_error(const PGconn* connection) {
    std::string text;
    for (Bytes rest = PQerrorMessage(connection); !rest.empty();) {
        const Bytes line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
        if (!line.starts_with('\t')) text.append(text.empty() ? "" : "; ").append(line);
    }
    return Error{std::move(text)};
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

Result<PostgresConnection> PostgresConnection::open(const StoreConfig& store, const StoreDescription& description,
                                                    Use use) {
    const std::string& url = use == Use::listen && !store.listen_url.empty() ? store.listen_url : store.location;
    Need need = store.channel.empty() ? Need::any_server : Need::primary;
    if (description.is_writable) need = Need::writable_primary;
    KEEL_TRY(const std::string hosts, url_parameter(url, "host"));
    const bool has_choice = need != Need::any_server && hosts.find(',') != std::string::npos;
    const char* const target = need == Need::primary ? "primary" : "read-write";
    const std::string connect_s = std::to_string(description.timeout_ms / 1000 + 2);
    // The URL overrides the parameters before it.
    const char* const names[] = {
        "connect_timeout", "fallback_application_name", "client_encoding", "target_session_attrs", "dbname", nullptr};
    const char* const values[] = {connect_s.c_str(), "keel-store", "UTF8", has_choice ? target : nullptr,
                                  url.c_str(),       nullptr};
    PostgresConnection connection{PQconnectdbParams(names, values, 1), description.timeout_ms, need};
    if (PQstatus(connection.get()) != CONNECTION_OK) return connect_error(connection.get());
    if (PQsetnonblocking(connection.get(), 1) != 0) return connection.last_error();
    PQsetNoticeProcessor(
        connection.get(), [](void*, const char*) {}, nullptr);
    KEEL_TRY(connection.start_session(store, use));
    return connection;
}

Status PostgresConnection::start_session(const StoreConfig& store, Use use) {
    // libpq checks this only when it connects.
    const std::string target = libpq_option({PQconninfo(get()), PQconninfoFree}, "target_session_attrs");
    if (target == "primary") need_ = std::max(need_, Need::primary);
    if (target == "read-write") need_ = Need::writable_primary;
    preamble_ = kServerCheckSql;
    KEEL_TRY(const PostgresResult server, execute(preamble_));
    KEEL_TRY(check_server(server.get()));
    is_pooled_ = PQgetvalue(server.get(), 0, kBackendPid) != std::to_string(PQbackendPID(get()));
    if (is_pooled_) {
        preamble_ += ", " + settings_sql(store, use);
    } else {
        KEEL_TRY(execute("SELECT " + settings_sql(store, use)));
    }
    return {};
}

std::string PostgresConnection::settings_sql(const StoreConfig& store, Use use) const {
    std::string sql;
    const auto set_to = [&](Bytes name, Bytes expression) {
        sql += fmt::format("{}set_config('{}', {}, {})", sql.empty() ? "" : ", ", name, expression, is_pooled_);
    };
    const auto set = [&](Bytes name, const auto& value) { set_to(name, fmt::format("'{}'", value)); };
    const auto is_in_url = [this](Bytes name) { return Bytes{PQoptions(get())}.find(name) != Bytes::npos; };
    for (const auto& [name, value] : kTextFormats) set(name, value);
    set("array_nulls", "on");
    set("xmloption", "content");
    // Without it, abandoned queries would pile up behind a lock.
    if (!is_in_url("statement_timeout")) set("statement_timeout", timeout_ms_);
    if (use == Use::save) {
        // Every level but `off` is durable, and is kept.
        set_to("synchronous_commit", "replace(current_setting('synchronous_commit'), 'off', 'on')");
        set("idle_in_transaction_session_timeout", timeout_ms_);
        if (writes_only_own_rows(store)) set("keel.writer", writer_tag(store));
    } else if (!is_in_url("default_transaction_read_only")) {
        set(is_pooled_ ? "transaction_read_only" : "default_transaction_read_only", "on");
    }
    return sql;
}

const char* PostgresConnection::take_preamble() {
    if (!is_pooled_ && (need_ == Need::any_server || !next_check_.has_passed())) return nullptr;
    next_check_ = Deadline{kServerCheckIntervalMs};
    return preamble_.c_str();
}

Status PostgresConnection::check_server(const PGresult* result) {
    if (PQntuples(result) != 1 || PQnfields(result) <= kBackendPid) return error_of(result);
    const auto column = [result](int index) { return Bytes{PQgetvalue(result, 0, index)}; };
    const auto refuse = [this](Bytes cause) {
        return Error{fmt::format("the server at {}:{} {}", PQhost(get()), PQport(get()), cause)};
    };
    if (need_ != Need::any_server && column(kIsStandby) == "t")
        return refuse("is a standby, but the store needs the primary");
    if (need_ == Need::writable_primary && column(kIsReadOnly) == "on")
        return refuse("is read-only: default_transaction_read_only is on");
    server_identity_ = column(kStartTime);
    return {};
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

Result<PostgresResult> PostgresConnection::execute(const std::string& sql) {
    if (PQsendQuery(get(), sql.c_str()) != 1) return last_error();
    KEEL_TRY(PostgresResult result, next_result());
    const ExecStatusType status = PQresultStatus(result.get());
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) return error_of(result.get());
    KEEL_TRY(next_result());  // the null that ends the command
    return result;
}

}  // namespace keel::connector
