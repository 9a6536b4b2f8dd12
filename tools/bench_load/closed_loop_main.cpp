// SPDX-License-Identifier: BSD-3-Clause
//
// keel_bench_closed_loop: a closed-loop load generator for RESP servers and etcd on 127.0.0.1. Unlike redis-benchmark,
// it runs for a given time, checks every reply, and can follow a SET with WAIT. It can also imitate an
// application (cache_client.h, session_client.h); such a run has a fixed number of requests instead of a duration.
//
// It prints one line of JSON. Handshakes are not timed; the replies that are outstanding at the end are. If any request
// fails, it also prints the first error to stderr, and exits with 1.
//
// It has one thread, which sleeps in epoll_wait, so it can share cores with the servers.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench_load/cache_client.h"
#include "tools/bench_load/closed_loop_client.h"
#include "tools/bench_load/etcd_client.h"
#include "tools/bench_load/resp_client.h"
#include "tools/bench_load/session_client.h"

namespace keel::bench {
namespace {

constexpr const char* kUsage =
    "usage: --port PORT --request get|set|set-then-wait|set-with-wait|etcd-put [--level LEVEL]\n"
    "       [--milliseconds N] [--connections N] [--pipeline N] [--keys N] [--size BYTES]\n"
    "   or: --port PORT --request get|set --count N, and the same options without --milliseconds\n"
    "   or: --port PORT --request cache --count N [--connections N] [--keys N] [--seed N]\n"
    "   or: --port PORT --request create-sessions [--connections N] [--pipeline N] [--keys N] [--seed N]\n"
    "   or: --port PORT --request sessions --count N, and the other options of the preceding create-sessions\n"
    "For etcd-put and sessions, --pipeline is the number of concurrent requests per connection.";
constexpr int kReplyTimeoutMs = 10'000;

struct Options {
    std::size_t port = 0;
    std::string request;
    std::string level;
    std::size_t milliseconds = 1000;
    std::size_t connections = 50;
    std::size_t pipeline = 1;
    std::size_t keys = 100'000;
    std::size_t size = 64;
    std::size_t count = 0;
    std::size_t seed = 1;

    bool needs_count() const { return request == "cache" || request == "sessions"; }
    bool is_application() const { return needs_count() || request == "create-sessions"; }
};

[[noreturn]] void fail(const std::string& message) {
    std::fprintf(stderr, "keel_bench_closed_loop: %s\n", message.c_str());
    std::exit(1);
}

[[noreturn]] void fail_system_call(const char* name) { fail(std::string(name) + ": " + std::strerror(errno)); }

std::size_t parse_positive(std::string_view text) {
    std::size_t value = 0;
    const char* end = text.data() + text.size();
    if (std::from_chars(text.data(), end, value).ptr != end || value == 0) fail(kUsage);
    return value;
}

Options parse_options(int argc, char** argv) {
    Options options;
    for (int i = 1; i + 1 < argc; i += 2) {
        const std::string_view name = argv[i];
        const std::string_view value = argv[i + 1];
        if (name == "--port")
            options.port = parse_positive(value);
        else if (name == "--request")
            options.request = value;
        else if (name == "--level")
            options.level = value;
        else if (name == "--milliseconds")
            options.milliseconds = parse_positive(value);
        else if (name == "--connections")
            options.connections = parse_positive(value);
        else if (name == "--pipeline")
            options.pipeline = parse_positive(value);
        else if (name == "--keys")
            options.keys = parse_positive(value);
        else if (name == "--size")
            options.size = parse_positive(value);
        else if (name == "--count")
            options.count = parse_positive(value);
        else if (name == "--seed")
            options.seed = parse_positive(value);
        else
            fail(kUsage);
    }
    const bool may_count = options.needs_count() || options.request == "get" || options.request == "set";
    if (options.count > 0 ? !may_count : options.needs_count()) fail(kUsage);
    if (argc % 2 == 0 || options.port == 0 || options.port > 65535) fail(kUsage);
    return options;
}

RespRequest parse_resp_request(const Options& options) {
    if (options.request == "get") return RespRequest::get;
    if (options.request == "set") return RespRequest::set;
    if (options.request == "set-with-wait") return RespRequest::set_with_wait;
    if (options.request != "set-then-wait") fail(kUsage);
    if (options.pipeline > 1) fail("set-then-wait cannot be pipelined");
    return RespRequest::set_then_wait;
}

std::unique_ptr<ClosedLoopClient> make_client(const Options& options, Workload& workload, Results& results) {
    if (options.request == "etcd-put") return std::make_unique<EtcdClient>(options.pipeline, workload, results);
    return std::make_unique<RespClient>(parse_resp_request(options), options.pipeline, options.level, workload,
                                        results);
}

class ApplicationFactory {
  public:
    explicit ApplicationFactory(const Options& options) : options_(options) {}

    std::unique_ptr<ClosedLoopClient> make_client(std::size_t connection, Results& results) {
        const auto share_of = [&](std::size_t total) { return (total + connection) / options_.connections; };
        const std::uint64_t seed = scramble(options_.seed) + connection;
        if (options_.request == "cache") {
            if (!popularity_) popularity_.emplace(options_.keys);
            return std::make_unique<CacheClient>(*popularity_, share_of(options_.count), seed, results);
        }
        const bool creates_sessions = options_.request == "create-sessions";
        const SessionPlan plan{.creates_sessions = creates_sessions,
                               .sessions = share_of(options_.keys),
                               .concurrency = options_.pipeline,
                               .requests = share_of(creates_sessions ? options_.keys : options_.count)};
        if (plan.sessions < plan.concurrency) fail("--keys must be at least --connections times --pipeline");
        return std::make_unique<SessionClient>(plan, seed, results);
    }

  private:
    const Options& options_;
    std::optional<ZipfDistribution> popularity_;
};

int connect_to_loopback(std::size_t port) {
    const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (fd < 0 || ::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
        fail_system_call("connect");
    const int one = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    return fd;
}

// Moves bytes between the clients and their sockets. Writes block: a closed loop has little outstanding.
class EventLoop {
  public:
    void connect(std::size_t port, std::unique_ptr<ClosedLoopClient> client) {
        const int fd = connect_to_loopback(port);
        epoll_event event{.events = EPOLLIN, .data = {.u64 = connections_.size()}};
        if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) fail_system_call("epoll_ctl");
        client->send_handshake(out_);
        flush(fd);
        connections_.push_back({fd, std::move(client), {}});
    }

    // Sends requests until `end`, and returns when no reply is outstanding.
    void run_until(SteadyClock::time_point end) {
        std::size_t waiting = 0;
        for (Connection& connection : connections_) waiting += send(connection, end) ? 1 : 0;
        std::array<epoll_event, 128> events{};
        while (waiting > 0) {
            const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), kReplyTimeoutMs);
            if (count < 0 && errno != EINTR) fail_system_call("epoll_wait");
            if (count == 0) fail("no reply within " + std::to_string(kReplyTimeoutMs) + " ms");
            for (int i = 0; i < count; ++i) {
                Connection& connection = connections_[events[static_cast<std::size_t>(i)].data.u64];
                if (connection.client->awaits_reply()) --waiting;
                receive(connection);
                if (send(connection, end)) ++waiting;
            }
        }
    }

  private:
    struct Connection {
        int fd;
        std::unique_ptr<ClosedLoopClient> client;
        std::string in;
    };

    void receive(Connection& connection) {
        const ssize_t count = ::recv(connection.fd, buffer_.data(), buffer_.size(), 0);
        if (count < 0) fail_system_call("recv");
        if (count == 0) fail("the server closed a connection");
        connection.in.append(buffer_.data(), static_cast<std::size_t>(count));
        connection.in.erase(0, connection.client->receive(connection.in, out_));
    }

    // Returns whether the connection awaits a reply.
    bool send(Connection& connection, SteadyClock::time_point end) {
        if (SteadyClock::now() < end) connection.client->send_requests(out_);
        flush(connection.fd);
        return connection.client->awaits_reply();
    }

    void flush(int fd) {
        while (!out_.empty()) {
            const ssize_t count = ::send(fd, out_.data(), out_.size(), MSG_NOSIGNAL);
            if (count < 0) fail_system_call("send");
            out_.erase(0, static_cast<std::size_t>(count));
        }
    }

    int epoll_ = ::epoll_create1(0);
    std::vector<Connection> connections_;
    std::string out_;
    std::array<char, 65536> buffer_{};
};

void run(const Options& options) {
    Workload workload(options.keys, options.size);
    if (options.count > 0) workload.limit_requests(options.count);
    Results results;
    ApplicationFactory applications(options);
    EventLoop loop;
    for (std::size_t i = 0; i < options.connections; ++i) {
        loop.connect(options.port, options.is_application() ? applications.make_client(i, results)
                                                            : make_client(options, workload, results));
    }
    loop.run_until(SteadyClock::time_point::min());
    if (results.errors > 0) fail("handshake failed: " + results.first_error);

    const std::clock_t cpu_start = std::clock();
    const auto start = SteadyClock::now();
    const bool is_timed = options.count == 0 && !options.is_application();
    loop.run_until(is_timed ? start + std::chrono::milliseconds(options.milliseconds) : SteadyClock::time_point::max());
    const std::chrono::duration<double> elapsed = SteadyClock::now() - start;
    std::printf(
        "{\"successes\": %s, \"errors\": %s, \"seconds\": %.6f, \"cpu_seconds\": %.6f, \"p50_us\": %.1f, "
        "\"hits\": %s, \"misses\": %s}\n",
        std::to_string(results.successes.count()).c_str(), std::to_string(results.errors).c_str(), elapsed.count(),
        static_cast<double>(std::clock() - cpu_start) / CLOCKS_PER_SEC, results.successes.quantile_us(0.5),
        std::to_string(results.hits).c_str(), std::to_string(results.misses).c_str());
    if (results.errors > 0)
        fail(std::to_string(results.errors) + " requests failed, the first with: " + results.first_error);
}

}  // namespace
}  // namespace keel::bench

int main(int argc, char** argv) { keel::bench::run(keel::bench::parse_options(argc, argv)); }
