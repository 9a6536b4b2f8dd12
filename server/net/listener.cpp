// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/listener.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>
#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "conf/settings/network.h"
#include "protocol/base/log.h"
#include "server/net/poller.h"
#include "server/net/socket_address.h"
#include "server/net/socket_options.h"
#include "server/net/unix_socket.h"

namespace keel {

namespace asio = boost::asio;

struct Listeners::Listener {
    Listener(asio::io_context& context, int socket) : fd(socket), descriptor(context, socket), retry(context) {}
    int fd;
    asio::posix::stream_descriptor descriptor;  // closes fd
    asio::steady_timer retry;                   // after an error such as too many open files
    std::string address;                        // host, or path
    std::string local;                          // see ConnectionSink::Incoming
    int port = 0;
    int keepalive_s = -1;  // see ConnectionSink::Incoming
    bool tls = false;
    bool unix_socket = false;
    UnixSocketName name;  // in the file system, of the unix socket
    Poller* poller = nullptr;  // these three are set by start()
    const Network* limits = nullptr;
    ConnectionSink* sink = nullptr;

    static void wait(const std::shared_ptr<Listener>& self);
    bool accept(std::uint32_t most);
};

namespace {

constexpr std::chrono::milliseconds kRetryAfter{100};

struct SocketCloser {
    int fd;
    ~SocketCloser() {
        if (fd >= 0) ::close(fd);
    }
    int release() { return std::exchange(fd, -1); }
};

// What redis.conf promises of `bind`: a protocol that this machine does not have is skipped, and so is an address with '-'
// that is not one of its own. An address that another program uses is never skipped: clients would talk to that program.
bool may_be_skipped(int error, bool optional) {
    switch (error) {
        case EAFNOSUPPORT:
        case EPFNOSUPPORT:
        case EPROTONOSUPPORT:
        case ESOCKTNOSUPPORT:
        case ENOPROTOOPT: return true;
        case EADDRNOTAVAIL: return optional;
        default: return false;
    }
}

std::string failed_listening(int port, bool tls) {
    return fmt::format("Failed listening on port {} ({}), aborting.", port, tls ? "tls" : "tcp");
}

// Accepted connections inherit the mark.
void set_socket_mark(int fd, std::uint32_t mark) {
    if (mark != 0 && ::setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)) != 0)
        log_warning("socket-mark-id is not applied: {}. The server needs CAP_NET_ADMIN.", std::strerror(errno));
}

// The error number and its text; success is 0.
struct Refusal {
    int error = 0;
    std::string text;
};

// Binds a new socket, which does not listen yet. `overlaps`: a set that shares its ports (share_ports()) holds this one.
Refusal bind_socket(const SocketAddress& address, bool overlaps, int& out) {
    SocketCloser socket{::socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
    if (socket.fd < 0) return {errno, std::strerror(errno)};
    set_option(socket.fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (address.family() == AF_INET6) set_option(socket.fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    int bound = ::bind(socket.fd, address.get(), address.length);
    if (bound != 0 && errno == EADDRINUSE && overlaps) {
        set_option(socket.fd, SOL_SOCKET, SO_REUSEPORT, 1);
        bound = ::bind(socket.fd, address.get(), address.length);
    }
    if (bound != 0) return {errno, fmt::format("bind: {}", std::strerror(errno))};
    out = socket.release();
    return {};
}

}  // namespace

Listeners::Listeners(asio::io_context& context) : context_(context) {}

Listeners::~Listeners() = default;

// An address may overlap with one that is listened on already (`*` and 127.0.0.1): the kernel allows that if the
// sockets of both agree, and their user is the same. Only as long as this lives: whoever else asks for the port is
// refused.
struct Listeners::SharedPorts {
    explicit SharedPorts(Listeners* listeners) : set(listeners) {
        if (set != nullptr) set->share_ports(true);
    }
    ~SharedPorts() {
        if (set != nullptr) set->share_ports(false);
    }
    SharedPorts(const SharedPorts&) = delete;
    SharedPorts& operator=(const SharedPorts&) = delete;
    Listeners* set;
};

void Listeners::share_ports(bool share) const {
    for (const auto& listener : listeners_) {
        if (!listener->unix_socket) set_option(listener->fd, SOL_SOCKET, SO_REUSEPORT, share ? 1 : 0);
    }
}

bool Listeners::holds_port(int port) const {
    return std::any_of(listeners_.begin(), listeners_.end(), [port](const auto& one) { return one->port == port; });
}

// All addresses could be had: from here on clients come to the new sockets. Those that are shared listen already.
Status Listeners::listen_all(int backlog) const {
    for (const auto& listener : listeners_) {
        if (::listen(listener->fd, backlog) == 0) continue;
        log_warning("Warning: Could not create server TCP listening socket {}:{}: listen: {}", listener->address,
                    listener->port, std::strerror(errno));
        return Error{failed_listening(listener->port, listener->tls)};
    }
    return {};
}

Result<std::unique_ptr<Listeners>> Listeners::open(asio::io_context& context, const Network& network, int tls_port,
                                                   Listeners* previous) {
    std::unique_ptr<Listeners> out{new Listeners{context}};
    const SharedPorts shared{previous};
    for (const Port port : {Port{network.port, false}, Port{tls_port, true}}) {
        if (port.number == 0) continue;
        for (const std::string& entry : network.bind)
            KEEL_TRY(out->open_tcp(entry, port, network.tcp_keepalive_s, previous));
    }
    if (out->listeners_.empty() && !network.bind.empty() && (network.port != 0 || tls_port != 0)) {
        constexpr Bytes kNone = "This machine has none of the addresses of 'bind'";
        const int port = network.port != 0 ? network.port : tls_port;
        if (network.unix_socket.empty())
            return Error{fmt::format("{}. {}", kNone, failed_listening(port, network.port == 0))};
        log_warning("{}: only the unix socket is listened on.", kNone);
    }
    for (const auto& listener : out->listeners_) set_socket_mark(listener->fd, network.socket_mark_id);
    KEEL_TRY(out->listen_all(network.tcp_backlog));
    out->share_ports(false);
    // Last: what follows cannot fail, so the path changes hands.
    if (!network.unix_socket.empty()) {
        KEEL_TRY(out->open_unix(network, previous));
    }
    return out;
}

// A second descriptor of the socket that listens there already, -1 if there is none.
int Listeners::shared_socket(const std::string& address, int port) const {
    for (const auto& listener : listeners_) {
        if (listener->address == address && listener->port == port) return ::fcntl(listener->fd, F_DUPFD_CLOEXEC, 0);
    }
    return -1;
}

Status Listeners::open_tcp(const std::string& entry, Port port, int keepalive_s, const Listeners* previous) {
    const bool optional = entry.starts_with('-');
    const std::string word = entry.substr(optional ? 1 : 0);
    const auto refused = [&](const Refusal& refusal) -> Status {
        const std::string line = fmt::format("Warning: Could not create server TCP listening socket {}:{}: {}", word,
                                             port.number, refusal.text);
        if (may_be_skipped(refusal.error, optional)) {
            optional ? log_verbose("{}", line) : log_warning("{}", line);
            return {};
        }
        log_warning("{}", line);
        return Error{failed_listening(port.number, port.tls)};
    };

    SocketCloser socket{previous != nullptr ? previous->shared_socket(word, port.number) : -1};
    const auto address =
        socket.fd >= 0 ? Result<SocketAddress>{address_of(socket.fd)} : find_address(word, port.number);
    if (!address) return refused({EADDRNOTAVAIL, std::string{address.error().text()}});
    for (const auto& other : listeners_) {
        const SocketAddress taken = address_of(other->fd);
        if (!addresses_overlap(*address, taken)) continue;
        if (other->tls != port.tls) return refused({EADDRINUSE, "it is the port of plain connections"});
        if (same_address(*address, taken)) return {};  // two words for one address, such as localhost and 127.0.0.1
        return refused({EADDRINUSE, "bind: Address already in use"});
    }
    const bool is_new = socket.fd < 0;
    if (is_new) {
        const bool overlaps = previous != nullptr && previous->holds_port(port.number);
        if (const Refusal refusal = bind_socket(*address, overlaps, socket.fd); refusal.error != 0)
            return refused(refusal);
        // Accepted connections inherit these, which saves each of them five system calls.
        set_option(socket.fd, IPPROTO_TCP, TCP_NODELAY, 1);
        set_keepalive(socket.fd, keepalive_s);
    }
    auto listener = std::make_shared<Listener>(context_, socket.release());
    listener->address = word;
    listener->port = port.number;
    listener->tls = port.tls;
    if (!is_wildcard(*address)) listener->local = address_text(*address);
    if (is_new) listener->keepalive_s = keepalive_s;
    listeners_.push_back(std::move(listener));
    return {};
}

Status Listeners::open_unix(const Network& network, Listeners* previous) {
    const std::string& path = network.unix_socket;
    const auto keep = [&](int fd, UnixSocketName name) {
        auto listener = std::make_shared<Listener>(context_, fd);
        listener->address = path;
        listener->unix_socket = true;
        listener->name = std::move(name);
        listeners_.push_back(std::move(listener));
    };
    if (const int fd = previous != nullptr ? previous->shared_socket(path, 0) : -1; fd >= 0) {
        for (const auto& listener : previous->listeners_) {
            if (listener->unix_socket) keep(fd, std::move(listener->name));
        }
        return {};
    }
    KEEL_TRY(UnixSocket opened, open_unix_socket(network));
    keep(opened.fd, std::move(opened.name));
    return {};
}

void Listeners::start(Poller& poller, const Network& limits, ConnectionSink& sink) {
    for (const auto& listener : listeners_) {
        listener->poller = &poller;
        listener->limits = &limits;
        listener->sink = &sink;
        poller.add_wakeup(listener->fd);
        Listener::wait(listener);
    }
}

std::vector<int> Listeners::sockets() const {
    std::vector<int> sockets;
    sockets.reserve(listeners_.size());
    for (const auto& listener : listeners_) sockets.push_back(listener->fd);
    return sockets;
}

void Listeners::stop() {
    constexpr std::uint32_t kMostWaiting = 65536;  // no backlog is longer, though new ones may come meanwhile
    for (const auto& listener : listeners_) {
        static_cast<void>(listener->accept(kMostWaiting));
        listener->poller->remove_wakeup(listener->fd);
    }
}

// The handler may run after the set is gone: it holds on to nothing by itself.
void Listeners::Listener::wait(const std::shared_ptr<Listener>& self) {
    const auto again = [weak = std::weak_ptr<Listener>{self}](const boost::system::error_code& error) {
        const auto listener = weak.lock();
        if (listener && !error) wait(listener);
    };
    const auto ready = [weak = std::weak_ptr<Listener>{self}, again](const boost::system::error_code& error) {
        const auto listener = weak.lock();
        if (!listener || error) return;
        const Network& network = *listener->limits;
        const std::uint32_t most =
            listener->tls ? network.new_tls_connections_per_cycle : network.new_connections_per_cycle;
        const bool healthy = listener->accept(most);
        listener->sink->after_accepting();
        if (healthy) return again({});
        listener->retry.expires_after(kRetryAfter);
        listener->retry.async_wait(again);
    };
    self->descriptor.async_wait(asio::posix::stream_descriptor::wait_read, ready);
}

// Up to `most` of those that wait. False: nothing can be accepted for now, though connections wait.
bool Listeners::Listener::accept(std::uint32_t most) {
    for (std::uint32_t i = 0; i < most; ++i) {
        SocketAddress peer;
        const int connection =
            ::accept4(fd, reinterpret_cast<sockaddr*>(&peer.value), &peer.length, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (connection >= 0) {
            sink->on_connection({connection, address, unix_socket, tls, peer, local, keepalive_s});
            continue;
        }
        if (errno == EINTR || errno == ECONNABORTED) continue;
        if (errno == EAGAIN) return true;
        log_warning("Accepting client connection: {}", std::strerror(errno));
        return false;
    }
    // Asio polls until nothing is ready. End this poll, so that clients are served before more are accepted.
    poller->yield();
    return true;
}

std::string Listeners::first_address() const {
    if (listeners_.empty()) return {};
    const Listener& first = *listeners_.front();
    if (first.unix_socket) return first.address;
    const bool v6 = first.address.find(':') != std::string::npos;
    return v6 ? fmt::format("[{}]:{}", first.address, first.port) : fmt::format("{}:{}", first.address, first.port);
}

std::vector<std::string> Listeners::descriptions() const {
    std::vector<std::string> out;
    for (const bool tls : {false, true}) {
        std::string addresses;
        int port = 0;
        for (const auto& listener : listeners_) {
            if (listener->unix_socket || listener->tls != tls) continue;
            addresses += fmt::format(",bind={}", listener->address);
            port = listener->port;
        }
        if (port != 0) out.push_back(fmt::format("name={}{},port={}", tls ? "tls" : "tcp", addresses, port));
    }
    for (const auto& listener : listeners_) {
        if (listener->unix_socket) out.push_back(fmt::format("name=unix,bind={}", listener->address));
    }
    return out;
}

}  // namespace keel
