// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/outgoing_link.h"

#include <netinet/tcp.h>
#include <unistd.h>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <algorithm>
#include <cerrno>
#include <vector>

#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/net/poller.h"
#include "server/net/receive_buffer.h"
#include "server/net/socket_address.h"
#include "server/net/socket_options.h"
#include "server/net/tls_channel.h"

namespace keel {

namespace asio = boost::asio;
using asio::ip::tcp;
using Code = boost::system::error_code;

// What Asio's handlers hold on to: it may outlive its owner until the last of them ran.
struct OutgoingLink::Socket : std::enable_shared_from_this<Socket> {
    Socket(Poller& the_poller, std::function<void()> on_news, std::size_t most, std::unique_ptr<TlsChannel> channel)
        : tls(std::move(channel)),
          resolver(the_poller.context()),
          socket(the_poller.context()),
          poller(the_poller),
          news(std::move(on_news)),
          in(most / 4, 4 * most),
          usual_most(most) {}

    std::unique_ptr<TlsChannel> tls;  // null: plain text
    tcp::resolver resolver;
    tcp::socket socket;
    Poller& poller;
    std::function<void()> news;  // empty: the owner is gone
    State state = State::resolving;
    bool was_open = false;
    bool is_accepted = false;
    bool reading = false;
    bool writing = false;
    std::string error;
    std::string source;
    int keepalive_s = 0;
    int unconfirmed_ms = 0;  // 0: as long as the system likes
    std::vector<tcp::endpoint> endpoints;
    std::size_t tried = 0;
    std::string out;  // from out_at on to be sent; Asio may be at it: it stays where it is
    std::size_t out_at = 0;
    std::string queued;  // behind it
    ReceiveBuffer in;
    const std::size_t usual_most;
    std::size_t most_received = usual_most;
    std::uint64_t progress = 0;
    std::uint64_t received_bytes = 0;

    void end(std::string why) {
        if (state == State::ended) return;
        state = State::ended;
        error = std::move(why);
        close();
        if (news) news();
    }
    void close() {
        Code ignored;
        resolver.cancel();
        socket.close(ignored);
    }

    // A handler that does nothing once the link has ended.
    template <typename F>
    auto guarded(F run) {
        return [self = shared_from_this(), run](const Code& code, auto&&... rest) {
            if (self->state != State::ended) run(*self, code, std::forward<decltype(rest)>(rest)...);
        };
    }

    void resolve(const std::string& host, const std::string& port);
    void adopt(int accepted);
    void try_next(const Code& before);
    void prefer_source_family();
    void bind_source();
    void opened();
    void write();
    void read();
    void write_sealed();
    void read_sealed();
    bool receive_sealed();
    void took(std::size_t bytes);
};

void OutgoingLink::Socket::resolve(const std::string& host, const std::string& port) {
    const auto number = parse_integer(port);
    if (!number || *number < 1 || *number > 65535) return end("no port: " + port);
    Code not_numeric;
    const auto address = asio::ip::make_address(host, not_numeric);
    if (!not_numeric) {
        endpoints.emplace_back(address, static_cast<std::uint16_t>(*number));
        return try_next({});
    }
    const auto found = guarded([](Socket& self, const Code& code, const tcp::resolver::results_type& results) {
        if (code) return self.end(code.message());
        for (const auto& one : results) self.endpoints.push_back(one.endpoint());
        self.prefer_source_family();
        self.try_next({});
    });
    try {
        resolver.async_resolve(host, port, found);
    } catch (const boost::system::system_error& failure) {  // no thread for it
        end(failure.code().message());
    }
}

void OutgoingLink::Socket::try_next(const Code& before) {
    if (tried == endpoints.size()) return end(before.message());
    state = State::connecting;
    const tcp::endpoint& endpoint = endpoints[tried++];
    Code code;
    socket.close(code);
    socket.open(endpoint.protocol(), code);
    if (code) return try_next(code);
    if (!source.empty()) bind_source();
    socket.non_blocking(true, code);
    poller.add_wakeup(socket.native_handle(), true);
    socket.async_connect(endpoint, guarded([](Socket& self, const Code& failed) {
                             if (failed) return self.try_next(failed);
                             self.opened();
                         }));
}

// A name may have addresses of both families, and bind-source-addr fits only one of them.
void OutgoingLink::Socket::prefer_source_family() {
    Code invalid;
    const bool is_v6 = asio::ip::make_address(source, invalid).is_v6();
    if (invalid) return;
    std::stable_partition(endpoints.begin(), endpoints.end(),
                          [is_v6](const tcp::endpoint& one) { return one.address().is_v6() == is_v6; });
}

// Best effort: an address that cannot be used must not take replication down.
void OutgoingLink::Socket::bind_source() {
    Code code;
    const auto address = asio::ip::make_address(source, code);
    defer_source_port(socket.native_handle());
    if (!code) socket.bind({address, 0}, code);
    static std::string reported;  // links reconnect often: warn once for each value
    if (!code || std::exchange(reported, source) == source) return;
    log_warning("bind-source-addr '{}' cannot be used: {}. The system chooses the source address instead. Set it to a "
                "local IP address of the destination's address family.", source, code.message());
}

void OutgoingLink::Socket::adopt(int accepted) {
    Code code;
    const SocketAddress peer = address_of_peer(accepted);
    socket.assign(peer.family() == AF_INET6 ? tcp::v6() : tcp::v4(), accepted, code);
    if (code) {
        ::close(accepted);
        return end(code.message());
    }
    endpoints.push_back(socket.remote_endpoint(code));
    tried = 1;
    is_accepted = true;
    socket.non_blocking(true, code);
    poller.add_wakeup(socket.native_handle(), true);
    opened();
}

void OutgoingLink::Socket::opened() {
    Code ignored;
    socket.set_option(tcp::no_delay{true}, ignored);
    set_keepalive(socket.native_handle(), keepalive_s);
    if (unconfirmed_ms != 0)
        ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &unconfirmed_ms, sizeof(unconfirmed_ms));
    state = State::open;
    was_open = true;
    ++progress;
    if (tls && !is_accepted) tls->greet(socket.native_handle());
    read();
    write();
    news();
}

void OutgoingLink::Socket::write() {
    if (state != State::open || writing) return;
    if (out_at == out.size()) {
        out = std::exchange(queued, {});  // not kept: it may have been a large value
        out_at = 0;
    }
    if (tls) return write_sealed();
    if (out.empty()) return;
    writing = true;
    poller.request_poll();
    socket.async_write_some(asio::buffer(out.data() + out_at, out.size() - out_at),
                            guarded([](Socket& self, const Code& code, std::size_t bytes) {
                                self.writing = false;
                                if (code) return self.end(code.message());
                                ++self.progress;
                                self.out_at += bytes;
                                self.write();
                                self.news();
                            }));
}

void OutgoingLink::Socket::read() {
    if (state != State::open || reading || in.size() >= most_received) return;
    poller.request_poll();
    if (tls) return read_sealed();
    reading = true;
    const std::span<char> room = in.room();
    socket.async_read_some(asio::buffer(room.data(), room.size()),
                           guarded([](Socket& self, const Code& code, std::size_t bytes) {
                               self.reading = false;
                               if (code) return self.end(code.message());
                               self.took(bytes);
                               self.read();
                               self.news();
                           }));
}

void OutgoingLink::Socket::took(std::size_t bytes) {
    ++progress;
    in.commit(bytes);
    received_bytes += bytes;
}

// What the channel takes it sends itself; the rest waits until the socket takes more, or the handshake is over.
void OutgoingLink::Socket::write_sealed() {
    while (out_at < out.size()) {
        const iovec piece{out.data() + out_at, out.size() - out_at};
        const ssize_t taken = tls->send(socket.native_handle(), {&piece, 1}, piece.iov_len);
        if (taken < 0 && errno != EAGAIN) return end(tls->error().empty() ? "connection lost" : tls->error());
        if (taken <= 0) break;
        ++progress;
        out_at += static_cast<std::size_t>(taken);
    }
    if (out_at == out.size() && !out.empty()) return write();  // frees it, and takes what is queued
    if (!tls->unsent()) return;
    writing = true;
    socket.async_wait(tcp::socket::wait_write, guarded([](Socket& self, const Code& code) {
                          self.writing = false;
                          if (code) return self.end(code.message());
                          self.tls->send(self.socket.native_handle(), {}, 0);
                          self.write();
                          self.news();
                      }));
}

void OutgoingLink::Socket::read_sealed() {
    reading = true;
    const auto receive = guarded([](Socket& self, const Code& code) {
        if (code) return self.end(code.message());
        do {
            if (!self.receive_sealed()) return;
        } while (self.tls->more() && self.in.size() < self.most_received);
        self.reading = false;
        self.read();
        self.news();
    });
    // The socket does not signal what the channel has buffered. That is read in a handler too (invariant 5).
    if (tls->more())
        poller.post([receive] { receive(Code{}); });
    else
        socket.async_wait(tcp::socket::wait_read, receive);
}

// False: the link has ended.
bool OutgoingLink::Socket::receive_sealed() {
    const ssize_t got = tls->receive(socket.native_handle(), in.room());
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        end(tls->error().empty() ? "connection lost" : tls->error());
        return false;
    }
    if (got > 0) took(static_cast<std::size_t>(got));
    if (tls->take_established()) write();
    return state == State::open;
}

OutgoingLink::OutgoingLink(Poller& poller, std::function<void()> news, std::size_t most_received,
                           std::unique_ptr<TlsChannel> tls, int keepalive_s)
    : socket_(std::make_shared<Socket>(poller, std::move(news), most_received, std::move(tls))) {
    socket_->keepalive_s = keepalive_s;
}

void OutgoingLink::connect(const std::string& host, const std::string& port, std::string source) {
    socket_->source = std::move(source);
    socket_->resolve(host, port);
}

void OutgoingLink::adopt(int accepted) { socket_->adopt(accepted); }
void OutgoingLink::fail(std::string why) { socket_->end(std::move(why)); }

OutgoingLink::~OutgoingLink() {
    socket_->news = nullptr;
    socket_->state = State::ended;
    socket_->close();
}

OutgoingLink::State OutgoingLink::state() const { return socket_->state; }
bool OutgoingLink::uses_tls() const { return socket_->tls != nullptr; }
bool OutgoingLink::was_open() const { return socket_->was_open; }
std::string OutgoingLink::address() const {
    const Socket& socket = *socket_;
    return socket.tried == 0 ? std::string{} : socket.endpoints[socket.tried - 1].address().to_string();
}
std::string OutgoingLink::local_address() const {
    Code code;
    const tcp::endpoint own = socket_->socket.local_endpoint(code);
    return code || !socket_->was_open ? std::string{} : own.address().to_string();
}
int OutgoingLink::descriptor() const { return socket_->socket.native_handle(); }
void OutgoingLink::end_unconfirmed_after(int ms) { socket_->unconfirmed_ms = ms; }
bool OutgoingLink::unresolved() const { return socket_->endpoints.empty(); }
const std::string& OutgoingLink::error() const { return socket_->error; }
std::size_t OutgoingLink::unsent() const { return socket_->out.size() - socket_->out_at + socket_->queued.size(); }
Bytes OutgoingLink::received() const { return socket_->in.bytes(); }
std::uint64_t OutgoingLink::progress() const { return socket_->progress; }

void OutgoingLink::send(std::string bytes) {
    if (bytes.empty() || socket_->state == State::ended) return;
    if (socket_->queued.empty())
        socket_->queued = std::move(bytes);  // it may be a large value
    else
        socket_->queued.append(bytes);
    socket_->write();
}

void OutgoingLink::want_more() {
    if (socket_->in.size() < socket_->most_received) return;
    constexpr std::size_t kMaxStepBytes = std::size_t{1} << 20;  // the owner may have to stop at its memory limit
    socket_->most_received = socket_->in.size() + std::min(socket_->in.size(), kMaxStepBytes);
    socket_->read();
}

std::uint64_t OutgoingLink::received_bytes() const { return socket_->received_bytes; }

void OutgoingLink::consume(std::size_t bytes) {
    socket_->in.consume(bytes);
    if (bytes > 0) socket_->most_received = socket_->usual_most;
    socket_->read();
}

}  // namespace keel
