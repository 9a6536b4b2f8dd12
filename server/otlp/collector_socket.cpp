// SPDX-License-Identifier: BSD-3-Clause
#include "server/otlp/collector_socket.h"

#include <fmt/core.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace keel::otlp {

namespace {

Error socket_error(int number) { return Error{std::system_category().message(number)}; }

Error tls_error(const SSL* tls) {
    const long verified = SSL_get_verify_result(tls);
    const char* const reason =
        verified != X509_V_OK ? X509_verify_cert_error_string(verified) : ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return Error{fmt::format("TLS: {}", reason != nullptr ? reason : "the connection was closed")};
}

}  // namespace

Status CollectorSocket::connect(const Destination& destination) {
    close();
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    addrinfo* first = nullptr;
    if (const int code = ::getaddrinfo(destination.url.host.c_str(), destination.url.port.c_str(), &hints, &first))
        return Error{fmt::format("cannot resolve the host name: {}", ::gai_strerror(code))};
    Status connected = connect_to(*first);
    for (const addrinfo* next = first->ai_next; next != nullptr && !connected; next = next->ai_next)
        connected = connect_to(*next);
    ::freeaddrinfo(first);
    if (connected && destination.tls) connected = handshake(destination);
    if (!connected) close();
    return connected;
}

Status CollectorSocket::connect_to(const addrinfo& address) {
    constexpr std::chrono::seconds kTimePerAddress{2};
    close();
    fd_ = ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd_ < 0) return socket_error(errno);
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (::connect(fd_, address.ai_addr, address.ai_addrlen) != 0 && errno != EINPROGRESS) return socket_error(errno);
    const bool is_last = address.ai_next == nullptr;
    KEEL_TRY(await(POLLOUT, is_last ? deadline_ : std::min(deadline_, SteadyClock::now() + kTimePerAddress)));
    int error = 0;
    socklen_t size = sizeof(error);
    if (::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error != 0) return socket_error(error);
    return {};
}

Status CollectorSocket::handshake(const Destination& destination) {
    const char* const host = destination.url.host.c_str();
    tls_ = SSL_new(destination.tls.get());
    if (tls_ == nullptr || SSL_set_fd(tls_, fd_) != 1) return socket_error(ENOMEM);
    const bool is_address = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls_), host) == 1;
    if (!is_address && (SSL_set1_host(tls_, host) != 1 || SSL_set_tlsext_host_name(tls_, host) != 1))
        return tls_error(tls_);
    ERR_clear_error();
    for (int result = SSL_connect(tls_); result != 1; result = SSL_connect(tls_)) {
        KEEL_TRY(await_retry(result, POLLIN));
    }
    return {};
}

Status CollectorSocket::write(Bytes data) {
    while (!data.empty()) {
        const long sent = tls_ != nullptr ? SSL_write(tls_, data.data(), static_cast<int>(data.size()))
                                          : ::send(fd_, data.data(), data.size(), MSG_NOSIGNAL);
        if (sent > 0) {
            data.remove_prefix(static_cast<std::size_t>(sent));
            continue;
        }
        KEEL_TRY(await_retry(sent, POLLOUT));
    }
    return {};
}

Result<std::size_t> CollectorSocket::read(std::span<char> buffer) {
    while (true) {
        const long received = tls_ != nullptr ? SSL_read(tls_, buffer.data(), static_cast<int>(buffer.size()))
                                              : ::recv(fd_, buffer.data(), buffer.size(), 0);
        if (received >= 0) return static_cast<std::size_t>(received);
        KEEL_TRY(await_retry(received, POLLIN));
    }
}

Status CollectorSocket::await_retry(long result, short events) {
    if (tls_ == nullptr) return errno == EAGAIN || errno == EINTR ? await(events, deadline_) : socket_error(errno);
    const int error = SSL_get_error(tls_, static_cast<int>(result));
    if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) return tls_error(tls_);
    return await(error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline_);
}

Status CollectorSocket::await(short events, SteadyClock::time_point deadline) {
    constexpr int kSliceMs = 100;
    pollfd polled{fd_, events, 0};
    do {
        if (is_cancelled_()) return socket_error(ECANCELED);
        if (SteadyClock::now() >= deadline) return socket_error(ETIMEDOUT);
    } while (::poll(&polled, 1, kSliceMs) <= 0);
    return {};
}

bool CollectorSocket::is_idle() const {
    pollfd polled{fd_, POLLIN, 0};
    return fd_ >= 0 && ::poll(&polled, 1, 0) == 0;
}

void CollectorSocket::close() {
    SSL_free(std::exchange(tls_, nullptr));
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

}  // namespace keel::otlp
