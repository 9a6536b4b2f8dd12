// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/connection.h"

#include <fmt/core.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "protocol/resp/request_writer.h"

namespace keel::client {

namespace {

constexpr std::size_t kChunkBytes = 64 * 1024;

std::string openssl_reason() {
    const unsigned long code = ERR_get_error();
    ERR_clear_error();
    const char* const reason =
        ERR_GET_LIB(code) == ERR_LIB_SYS ? std::strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
    return reason != nullptr ? reason : "unknown error";
}

const char* or_null(const std::string& text) { return text.empty() ? nullptr : text.c_str(); }

bool uses_system_cas(const ConnectionOptions& options) {
    return options.ca_file.empty() && options.ca_directory.empty();
}

Status configure_tls(SSL_CTX* context, const ConnectionOptions& options) {
    const auto failed = [](Bytes what, Bytes value) {
        return Error{fmt::format("cannot use {} '{}': {}", what, value, openssl_reason())};
    };
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_verify(context, options.insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
    if (uses_system_cas(options))
        SSL_CTX_set_default_verify_paths(context);
    else if (SSL_CTX_load_verify_locations(context, or_null(options.ca_file), or_null(options.ca_directory)) != 1)
        return failed("the CA certificate", options.ca_file.empty() ? options.ca_directory : options.ca_file);
    if (!options.certificate_file.empty()) {
        if (SSL_CTX_use_certificate_chain_file(context, options.certificate_file.c_str()) != 1)
            return failed("the certificate", options.certificate_file);
        if (SSL_CTX_use_PrivateKey_file(context, options.key_file.c_str(), SSL_FILETYPE_PEM) != 1)
            return failed("the private key", options.key_file);
    }
    if (!options.ciphers.empty() && SSL_CTX_set_cipher_list(context, options.ciphers.c_str()) != 1)
        return failed("the ciphers", options.ciphers);
    if (!options.ciphersuites.empty() && SSL_CTX_set_ciphersuites(context, options.ciphersuites.c_str()) != 1)
        return failed("the cipher suites", options.ciphersuites);
    return {};
}

Result<std::unique_ptr<Connection>> connect_socket(const sockaddr* target, socklen_t size, const std::string& ip,
                                                   double timeout_s) {
    const int socket = ::socket(target->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return Error{std::strerror(errno)};
    auto connection = std::make_unique<Connection>(socket, ip);

    const auto timeout_us = static_cast<std::int64_t>(timeout_s * 1e6);
    const timeval timeout{.tv_sec = timeout_us / 1'000'000, .tv_usec = timeout_us % 1'000'000};
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);  // also limits connect()
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    while (::connect(socket, target, size) != 0 && errno != EISCONN) {
        if (errno == EINPROGRESS || errno == EALREADY) return Error{"timed out while connecting"};
        if (errno != EINTR) return Error{std::strerror(errno)};
    }
    return connection;
}

Result<std::unique_ptr<Connection>> connect_tcp(const std::string& ip, std::uint16_t port, double timeout_s) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICHOST;
    addrinfo* found = nullptr;
    if (const int code = ::getaddrinfo(ip.c_str(), std::to_string(port).c_str(), &hints, &found); code != 0)
        return Error{::gai_strerror(code)};
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> target{found, ::freeaddrinfo};
    return connect_socket(target->ai_addr, target->ai_addrlen, ip, timeout_s);
}

}  // namespace

// ---- Connection

Connection::~Connection() {
    SSL_free(tls_);
    ::close(socket_);
}

// `operation` returns a positive number on success.
template <typename Operation>
Result<std::size_t> Connection::retry_on_signal(Operation operation) {
    constexpr int kSignalPatienceMs = 1000;
    while (true) {
        errno = 0;
        const auto result = operation();
        if (result > 0) return static_cast<std::size_t>(result);
        if (errno != EINTR) return io_error(errno);
        if (yields_to_signals_ && !wait_readable(kSignalPatienceMs))
            return Error{"interrupted while waiting for the server"};
    }
}

Error Connection::io_error(int error_number) const {
    if (error_number == EAGAIN) return Error{"timed out while waiting for the server"};
    if (tls_ != nullptr && ERR_peek_error() != 0) {
        const long verdict = SSL_get_verify_result(tls_);
        const bool is_rejected = verdict != X509_V_OK && SSL_get_verify_mode(tls_) != SSL_VERIFY_NONE;
        const std::string reason = openssl_reason();
        return Error{is_rejected ? fmt::format("TLS error: {}: {}", reason, X509_verify_cert_error_string(verdict))
                                 : "TLS error: " + reason};
    }
    return Error{error_number == 0 ? "the server closed the connection" : std::strerror(error_number)};
}

Status Connection::start_tls(SSL_CTX& context, const std::string& server_name, const std::string& verified_name) {
    tls_ = SSL_new(&context);
    if (tls_ == nullptr || SSL_set_fd(tls_, socket_) != 1) return Error{"TLS error: " + openssl_reason()};
    std::string name = server_name;  // OpenSSL takes a pointer to non-const
    if (!name.empty() && SSL_set_tlsext_host_name(tls_, name.data()) != 1)
        return Error{"invalid server name: " + openssl_reason()};
    if (!verified_name.empty() && X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls_), verified_name.c_str()) != 1 &&
        SSL_set1_host(tls_, verified_name.c_str()) != 1)
        return Error{"invalid host name: " + openssl_reason()};
    ERR_clear_error();
    KEEL_TRY(retry_on_signal([this] { return SSL_connect(tls_); }));
    return {};
}

Status Connection::write(Bytes bytes) {
    while (!bytes.empty()) {
        const std::size_t size = std::min(bytes.size(), kChunkBytes);
        const auto write_some = [&]() -> ssize_t {
            return tls_ != nullptr ? SSL_write(tls_, bytes.data(), static_cast<int>(size))
                                   : ::send(socket_, bytes.data(), size, MSG_NOSIGNAL);
        };
        KEEL_TRY(const std::size_t written, retry_on_signal(write_some));
        bytes.remove_prefix(written);
    }
    return {};
}

Status Connection::read_more() {
    char buffer[kChunkBytes];
    const auto read_some = [&]() -> ssize_t {
        return tls_ != nullptr ? SSL_read(tls_, buffer, sizeof buffer) : ::recv(socket_, buffer, sizeof buffer, 0);
    };
    KEEL_TRY(const std::size_t size, retry_on_signal(read_some));
    input_.erase(0, std::exchange(consumed_, 0));
    input_.append(buffer, size);
    return {};
}

bool Connection::wait_readable(int timeout_ms) const {
    if (tls_ != nullptr && SSL_pending(tls_) > 0) return true;
    pollfd wanted{.fd = socket_, .events = POLLIN, .revents = 0};
    return ::poll(&wanted, 1, timeout_ms) > 0;
}

Result<ReplyValue> Connection::send(const Command& command) {
    std::string request;
    append_request(request, std::vector<Bytes>{command.begin(), command.end()});
    KEEL_TRY(write(request));
    return receive();
}

Result<ReplyValue> Connection::receive() {
    while (true) {
        const ReplyReader::Outcome outcome = reader_.next(input());
        consume(reader_.consumed());
        if (outcome == ReplyReader::Outcome::complete) return reader_.take();
        if (outcome == ReplyReader::Outcome::error) return Error{"invalid reply: " + reader_.error()};
        KEEL_TRY(read_more());
    }
}

// ---- Connector

Result<Connector> Connector::create(ConnectionOptions options) {
    Connector connector;
    if (options.tls) {
        connector.tls_.reset(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
        if (!connector.tls_) return Error{"TLS error: " + openssl_reason()};
        KEEL_TRY(configure_tls(connector.tls_.get(), options));
    }
    connector.options_ = std::move(options);
    return connector;
}

Result<std::unique_ptr<Connection>> Connector::connect(const Address& address) const {
    KEEL_TRY(const auto ips, resolve(address.host));
    Result<std::unique_ptr<Connection>> connection = Error{"the host has no IP address"};
    for (const std::string& ip : ips) {
        connection = connect_tcp(ip, address.port, options_.timeout_s);
        if (connection) break;
    }
    if (!connection) return connection;
    if (tls_) {
        const std::string& name = options_.server_name;
        const bool verifies_host = name.empty() && uses_system_cas(options_);
        KEEL_TRY((*connection)->start_tls(*tls_, name, verifies_host ? address.host : name));
    }
    KEEL_TRY(authenticate(**connection));
    return connection;
}

Result<std::unique_ptr<Connection>> Connector::connect_unix(const std::string& path) const {
    sockaddr_un target{.sun_family = AF_UNIX, .sun_path = {}};
    if (path.size() >= sizeof target.sun_path) return Error{"the path of the socket is too long"};
    path.copy(target.sun_path, path.size());
    KEEL_TRY(auto connection,
             connect_socket(reinterpret_cast<const sockaddr*>(&target), sizeof target, "", options_.timeout_s));
    KEEL_TRY(authenticate(*connection));
    return connection;
}

Status Connector::authenticate(Connection& connection) const {
    if (!options_.password) return {};
    Command command{"AUTH", *options_.password};
    if (!options_.user.empty()) command.insert(command.begin() + 1, options_.user);
    KEEL_TRY(const ReplyValue reply, connection.send(command));
    if (!reply.is_error()) return {};
    // This error repeats the arguments.
    if (reply.text.starts_with("ERR unknown command")) return Error{"AUTH failed: the server lacks the command"};
    return Error{"AUTH failed: " + reply.text};
}

}  // namespace keel::client
