// SPDX-License-Identifier: BSD-3-Clause
#include <sys/socket.h>
#include <unistd.h>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <deque>
#include <list>
#include <optional>
#include <utility>

#include "protocol/base/log.h"
#include "server/http/gzip.h"
#include "server/http/headers.h"
#include "server/http/http_server.h"
#include "server/net/poller.h"
#include "server/net/socket_address.h"

namespace keel {

namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using boost::system::error_code;
using namespace std::chrono_literals;
using HttpClock = std::chrono::steady_clock;

constexpr std::uint32_t kMaxHeaderBytes = 16 * 1024;  // browsers send the cookies of other ports of the host
constexpr std::size_t kMaxUnsentBytes = std::size_t{4} << 20;
constexpr auto kTransferTimeout = 10s;  // for the first request with its handshake, and for each response
constexpr auto kKeepAliveTimeout = 75s;
constexpr auto kHandlerTimeout = 5s;
constexpr auto kLingerTimeout = 1s;
constexpr auto kStalledAfter = 200ms;  // matters only at the connection limit
constexpr auto kAcceptRetry = 5ms;
constexpr HttpClock::duration kMinPause = 500us;
constexpr HttpClock::duration kMaxPause = 50ms;
constexpr int kPausePerHandlerTime = 9;

constexpr const char* kContentPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "frame-ancestors 'none'";

http::response<http::string_body> make_message(HttpResponse response, bool keep_alive, bool is_head, bool may_gzip) {
    http::response<http::string_body> message;
    message.result(static_cast<unsigned>(response.status));
    message.set(http::field::content_type, std::string{response.content_type});
    message.set(http::field::cache_control, "no-store");
    message.set("Content-Security-Policy", kContentPolicy);
    message.set("X-Content-Type-Options", "nosniff");
    if (response.status == HttpStatus::unauthorized)
        message.set(http::field::www_authenticate, R"(Basic realm="keel", charset="UTF-8")");
    if (response.status == HttpStatus::method_not_allowed) message.set(http::field::allow, "GET, HEAD");
    message.keep_alive(keep_alive);
    message.body() = response.make_body ? response.make_body() : std::move(response.body);
    // The size of a compressed body would reveal secrets that it has beside the text of clients, as the slow log does.
    if (auto compressed = may_gzip && response.make_body ? gzip(message.body()) : std::nullopt) {
        message.set(http::field::content_encoding, "gzip");
        message.body() = std::move(*compressed);
    }
    message.prepare_payload();
    if (is_head) message.body() = {};
    return message;
}

}  // namespace

// Accepts connections, and passes their requests to the event loop. Except for run_handler() and stop(), it runs on the
// HTTP thread.
class HttpServer::Service : public std::enable_shared_from_this<Service> {
  public:
    Service(Poller& event_loop, const Options& options, Handler handler);
    ~Service();

    void run();
    void stop() { context_.stop(); }

    [[nodiscard]] asio::io_context& context() { return context_; }
    [[nodiscard]] asio::ssl::context* tls() { return tls_ ? &*tls_ : nullptr; }
    [[nodiscard]] bool is_full() const { return connections_.size() >= max_connections_; }
    [[nodiscard]] HttpClock::duration time_since_response() const { return HttpClock::now() - responded_at_; }
    void enqueue(Connection& connection);
    void dequeue(const Connection& connection);
    void remove(const Connection& connection);
    // Closes the oldest connections with an unsent response until `bytes` more are within the limit.
    void reserve_output(std::size_t bytes);

  private:
    struct Acceptor {
        asio::posix::stream_descriptor socket;
        asio::steady_timer retry;
    };

    void accept(Acceptor& acceptor);
    void retry_accept(Acceptor& acceptor);
    bool close_stalled_connection();
    void dispatch();
    void run_handler(const HttpRequest& request);
    void finish(HttpResponse response, HttpClock::duration handler_time);

    Poller& event_loop_;
    const Handler handler_;
    const std::size_t max_connections_;
    std::optional<asio::ssl::context> tls_;
    asio::io_context context_{1};
    std::list<Acceptor> acceptors_;
    std::list<std::shared_ptr<Connection>> connections_;  // oldest first
    std::deque<Connection*> queue_;
    Connection* dispatched_ = nullptr;    // null again if it has timed out
    bool is_dispatching_ = false;         // from dispatch() to the end of the pause
    HttpClock::time_point responded_at_;  // when the event loop last finished a request
    asio::steady_timer pause_{context_};
};

// One client: reads a request, waits for its response, writes it, and repeats.
class HttpServer::Connection : public std::enable_shared_from_this<Connection> {
  public:
    Connection(Service& service, asio::ip::tcp::socket socket, const SocketAddress& peer)
        : service_(service), socket_(std::move(socket)), timer_(service.context()) {
        request_.peer = address_text(peer);
        request_.is_from_loopback = is_loopback(peer);
    }

    void start();
    void respond(HttpResponse response);
    void close();
    // Closing alone would not end the connection while a forked child has a copy of the descriptor.
    void disconnect() noexcept { ::shutdown(socket_.native_handle(), SHUT_RDWR); }

    [[nodiscard]] const HttpRequest& request() const { return request_; }
    [[nodiscard]] std::size_t unsent_bytes() const { return state_ == State::writing ? message_.body().size() : 0; }
    [[nodiscard]] bool is_stalled() const {
        return state_ != State::queued && HttpClock::now() - state_since_ >= kStalledAfter;
    }

  private:
    enum class State : std::uint8_t { reading, queued, writing, lingering, closed };

    void enter(State state, HttpClock::duration timeout);
    void read();
    void handle_request(const error_code& error);
    void reject(HttpStatus status, std::string text);
    void handle_written(const error_code& error);
    void discard_input();

    // A completion handler that keeps this connection alive, and does nothing once it is closed.
    template <typename Step>
    auto then(Step step) {
        return [self = shared_from_this(), step](const error_code& error, auto&&...) {
            if (self->state_ != State::closed) step(error);
        };
    }

    Service& service_;
    asio::ip::tcp::socket socket_;
    std::optional<asio::ssl::stream<asio::ip::tcp::socket&>> tls_;
    asio::steady_timer timer_;
    State state_ = State::reading;
    HttpClock::time_point state_since_;
    boost::beast::flat_buffer input_{std::size_t{2} * kMaxHeaderBytes};
    std::optional<http::request_parser<http::empty_body>> parser_;
    HttpRequest request_;
    std::string accepted_authorization_;
    bool keep_alive_ = false;
    bool is_head_ = false;
    bool accepts_gzip_ = false;
    http::response<http::string_body> message_;
};

// ---- Connection

void HttpServer::Connection::start() {
    enter(State::reading, kTransferTimeout);
    if (service_.tls() == nullptr) return read();
    tls_.emplace(socket_, *service_.tls());
    tls_->async_handshake(asio::ssl::stream_base::server, then([this](const error_code& error) {
                              if (error) {
                                  log_verbose("TLS handshake with {} on the metrics port failed: {}", request_.peer,
                                              error.message());
                                  return close();
                              }
                              X509* const certificate = SSL_get_peer_certificate(tls_->native_handle());
                              request_.has_certificate = certificate != nullptr;
                              X509_free(certificate);
                              read();
                          }));
}

void HttpServer::Connection::enter(State state, HttpClock::duration timeout) {
    state_ = state;
    state_since_ = HttpClock::now();
    timer_.expires_after(timeout);
    timer_.async_wait(then([this](const error_code& error) {
        if (error || timer_.expiry() > HttpClock::now()) return;
        if (state_ != State::queued) return close();
        // A queue that advances is no sign of a stuck event loop, and a failed liveness probe restarts the server.
        if (const auto left = kHandlerTimeout - service_.time_since_response(); left > 0s)
            return enter(State::queued, left);
        service_.dequeue(*this);
        reject(HttpStatus::unavailable, "the event loop does not respond\n");
    }));
}

void HttpServer::Connection::read() {
    parser_.emplace().header_limit(kMaxHeaderBytes);
    auto done = then([this](const error_code& error) { handle_request(error); });
    if (tls_)
        http::async_read(*tls_, input_, *parser_, std::move(done));
    else
        http::async_read(socket_, input_, *parser_, std::move(done));
}

void HttpServer::Connection::handle_request(const error_code& error) {
    const auto& parsed = parser_->get();
    is_head_ = parsed.method() == http::verb::head;
    if (error == http::error::header_limit || error == http::error::buffer_overflow)
        return reject(HttpStatus::header_too_large, "the request header exceeds 16 KiB\n");
    if (parser_->is_header_done() && !is_head_ && parsed.method() != http::verb::get)
        return reject(HttpStatus::method_not_allowed, "this port is read-only: use GET\n");
    if (error) {
        const bool is_syntax = error.category() == make_error_code(http::error::bad_method).category() &&
                               error != http::error::end_of_stream && error != http::error::partial_message;
        return is_syntax ? reject(HttpStatus::bad_request, "expected an HTTP request without a body\n") : close();
    }
    const auto text = [](boost::beast::string_view view) { return std::string{view.data(), view.size()}; };
    const RequestTarget target = parse_request_target({parsed.target().data(), parsed.target().size()});
    request_.path = target.path;
    request_.host = target.host ? std::string{*target.host} : text(parsed[http::field::host]);
    accepts_gzip_ = accepts_gzip(text(parsed[http::field::accept_encoding]));
    request_.authorization = text(parsed[http::field::authorization]);
    request_.repeats_login = request_.authorization == accepted_authorization_;
    keep_alive_ = parsed.version() >= 11 && parsed.keep_alive();
    enter(State::queued, kHandlerTimeout);
    service_.enqueue(*this);
}

void HttpServer::Connection::reject(HttpStatus status, std::string text) {
    keep_alive_ = false;
    respond({.status = status, .body = std::move(text)});
}

void HttpServer::Connection::respond(HttpResponse response) {
    if (response.accepts_login) accepted_authorization_ = request_.authorization;
    // Busy connections must not keep those in the listen queue waiting forever.
    keep_alive_ = keep_alive_ && !service_.is_full();
    message_ = make_message(std::move(response), keep_alive_, is_head_, accepts_gzip_);
    service_.reserve_output(message_.body().size());
    enter(State::writing, kTransferTimeout);
    auto done = then([this](const error_code& error) { handle_written(error); });
    if (tls_)
        http::async_write(*tls_, message_, std::move(done));
    else
        http::async_write(socket_, message_, std::move(done));
}

void HttpServer::Connection::handle_written(const error_code& error) {
    std::string{}.swap(message_.body());
    if (error) return close();
    if (keep_alive_) {
        enter(State::reading, kKeepAliveTimeout);
        return read();
    }
    // Closing with unread input would reset the connection, and the client could lose the response.
    ::shutdown(socket_.native_handle(), SHUT_WR);
    enter(State::lingering, kLingerTimeout);
    input_.clear();
    discard_input();
}

void HttpServer::Connection::discard_input() {
    socket_.async_read_some(input_.prepare(kMaxHeaderBytes),
                            then([this](const error_code& error) { error ? close() : discard_input(); }));
}

void HttpServer::Connection::close() {
    const auto self = shared_from_this();
    state_ = State::closed;
    disconnect();
    error_code ignored;
    socket_.close(ignored);  // NOLINT(bugprone-unused-return-value): Asio returns its last argument
    timer_.cancel();
    service_.remove(*this);
}

// ---- Service

HttpServer::Service::Service(Poller& event_loop, const Options& options, Handler handler)
    : event_loop_(event_loop), handler_(std::move(handler)), max_connections_(options.max_connections) {
    if (options.tls != nullptr && SSL_CTX_up_ref(options.tls) == 1) tls_.emplace(options.tls);
    for (const int socket : options.sockets) acceptors_.push_back({{context_, socket}, asio::steady_timer{context_}});
}

HttpServer::Service::~Service() {
    for (Acceptor& acceptor : acceptors_) acceptor.socket.release();
    for (const auto& connection : connections_) connection->disconnect();
}

void HttpServer::Service::run() {
    for (Acceptor& acceptor : acceptors_) accept(acceptor);
    context_.run();
}

// Accepts one connection, so that a flood of them does not starve the others.
void HttpServer::Service::accept(Acceptor& acceptor) {
    acceptor.socket.async_wait(asio::posix::stream_descriptor::wait_read, [this, &acceptor](const error_code& failed) {
        if (failed) return;
        if (is_full() && !close_stalled_connection()) return retry_accept(acceptor);
        const int accepted = ::accept4(acceptor.socket.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (accepted < 0) return errno == EAGAIN ? accept(acceptor) : retry_accept(acceptor);
        const SocketAddress peer = address_of_peer(accepted);
        asio::ip::tcp::socket socket{context_};
        error_code error;
        // NOLINTNEXTLINE(bugprone-unused-return-value): Asio returns its last argument
        socket.assign(peer.family() == AF_INET6 ? asio::ip::tcp::v6() : asio::ip::tcp::v4(), accepted, error);
        if (error) {
            ::close(accepted);
        } else {
            socket.set_option(asio::ip::tcp::no_delay{true}, error);  // NOLINT(bugprone-unused-return-value)
            connections_.emplace_back(std::make_shared<Connection>(*this, std::move(socket), peer))->start();
        }
        accept(acceptor);
    });
}

void HttpServer::Service::retry_accept(Acceptor& acceptor) {
    acceptor.retry.expires_after(kAcceptRetry);
    acceptor.retry.async_wait([this, &acceptor](const error_code& error) {
        if (!error) accept(acceptor);
    });
}

bool HttpServer::Service::close_stalled_connection() {
    const auto found =
        std::find_if(connections_.begin(), connections_.end(), [](const auto& one) { return one->is_stalled(); });
    if (found == connections_.end()) return false;
    (*found)->close();
    return true;
}

void HttpServer::Service::reserve_output(std::size_t bytes) {
    for (const auto& connection : connections_) bytes += connection->unsent_bytes();
    for (auto next = connections_.begin(); next != connections_.end() && bytes > kMaxUnsentBytes;) {
        Connection& connection = **next++;
        if (connection.unsent_bytes() == 0) continue;
        bytes -= connection.unsent_bytes();
        connection.close();
    }
}

void HttpServer::Service::enqueue(Connection& connection) {
    queue_.push_back(&connection);
    dispatch();
}

void HttpServer::Service::dequeue(const Connection& connection) {
    std::erase(queue_, &connection);
    if (dispatched_ == &connection) dispatched_ = nullptr;
}

void HttpServer::Service::remove(const Connection& connection) {
    dequeue(connection);
    connections_.remove_if([&connection](const auto& one) { return one.get() == &connection; });
}

void HttpServer::Service::dispatch() {
    if (is_dispatching_ || queue_.empty()) return;
    is_dispatching_ = true;
    dispatched_ = queue_.front();
    queue_.pop_front();
    event_loop_.post([weak = weak_from_this(), request = dispatched_->request()] {
        if (const auto service = weak.lock()) service->run_handler(request);
    });
}

void HttpServer::Service::run_handler(const HttpRequest& request) {
    const HttpClock::time_point started = HttpClock::now();
    HttpResponse response = handler_(request);
    asio::post(context_, [this, response = std::move(response), took = HttpClock::now() - started]() mutable {
        finish(std::move(response), took);
    });
}

void HttpServer::Service::finish(HttpResponse response, HttpClock::duration handler_time) {
    responded_at_ = HttpClock::now();
    pause_.expires_after(std::clamp(handler_time * kPausePerHandlerTime, kMinPause, kMaxPause));
    pause_.async_wait([this](const error_code& error) {
        if (error) return;
        is_dispatching_ = false;
        dispatch();
    });
    if (Connection* const connection = std::exchange(dispatched_, nullptr)) connection->respond(std::move(response));
}

// ---- HttpServer

HttpServer::HttpServer(Poller& event_loop, const Options& options, Handler handler)
    : service_(std::make_shared<Service>(event_loop, options, std::move(handler))), thread_([] {}, "http") {
    if (thread_.started()) thread_.submit([service = service_.get()] { service->run(); });
}

HttpServer::~HttpServer() { service_->stop(); }

}  // namespace keel
