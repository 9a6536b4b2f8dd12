// SPDX-License-Identifier: BSD-3-Clause
//
// The load generator of the tier benchmarks, for RESP servers and memcached on 127.0.0.1. tier_servers.py compiles it.
//
// Keys have 20 bytes. A value is incompressible and follows from its key and a version, so every reply is compared in
// full. The program exits with 1 at the first miss, error or wrong value. Otherwise it prints one line of JSON.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <numeric>
#include <thread>
#include <vector>

#include "tools/bench_load/application_client.h"
#include "tools/bench_load/resp_framing.h"

namespace keel::bench {
namespace {

constexpr int kReplyTimeoutMs = 60'000;

struct Options {
    std::string command;  // GET, SET or JSON.GET
    std::size_t port = 0;
    std::size_t memcached = 0;  // 1: memcached's text protocol
    std::size_t first = 0;      // number of the first key
    std::size_t keys = 0;
    std::size_t size = 1024;  // 0: accept any RESP value, for data that another client wrote
    std::size_t version = 0;
    std::size_t connections = 1;
    std::size_t pipeline = 1;
    std::size_t milliseconds = 0;  // of requests for uniformly random keys; 0: each key once, in random order
    std::size_t rate = 0;          // requests per second of a single connection, timed from their scheduled start
};

[[noreturn]] void fail(const std::string& message) {
    std::fprintf(stderr, "%s\n", message.c_str());
    std::exit(1);
}

[[noreturn]] void fail_system_call(const char* name) { fail(std::string(name) + ": " + std::strerror(errno)); }

Options parse_options(int argc, char** argv) {
    const char* usage = "usage: GET|SET|JSON.GET --port N --keys N [--OPTION N]...";
    if (argc % 2 != 0) fail(usage);
    Options options{.command = argv[1]};
    const std::map<std::string_view, std::size_t*> fields = {{"--port", &options.port},
                                                             {"--memcached", &options.memcached},
                                                             {"--first", &options.first},
                                                             {"--keys", &options.keys},
                                                             {"--size", &options.size},
                                                             {"--version", &options.version},
                                                             {"--connections", &options.connections},
                                                             {"--pipeline", &options.pipeline},
                                                             {"--milliseconds", &options.milliseconds},
                                                             {"--rate", &options.rate}};
    for (int i = 2; i < argc; i += 2) {
        const char* end = argv[i + 1] + std::strlen(argv[i + 1]);
        if (!fields.contains(argv[i]) || std::from_chars(argv[i + 1], end, *fields.at(argv[i])).ptr != end) fail(usage);
    }
    if (options.port == 0 || options.port > 65535 || options.keys == 0) fail(usage);
    return options;
}

std::string key_of(std::size_t number) {
    const std::string digits = std::to_string(number);
    return std::string("key:").append(16 - digits.size(), '0').append(digits);
}

// Encodes requests and checks replies.
class Protocol {
  public:
    explicit Protocol(const Options& options) : options_(options), value_(options.size + 8, '\0') {}

    void append_request(std::string& out, std::size_t key) {
        if (options_.memcached == 0) {
            if (writes()) return append_command(out, {"SET", key_of(key), value_of(key)});
            return append_command(out, {options_.command, key_of(key)});
        }
        out.append(writes() ? "set " : "get ").append(key_of(key));
        if (writes()) out.append(" 0 0 ").append(std::to_string(options_.size)).append("\r\n").append(value_of(key));
        out.append("\r\n");
    }

    // Returns the length of the reply at the start of `in`, or 0 while it is incomplete.
    std::size_t check_reply(std::string_view in, std::size_t key) {
        if (in.find("\r\n") == std::string_view::npos) return 0;
        if (options_.size == 0 && is_value(in)) return reply_length(in);
        const std::string_view expected = expected_reply(key);
        if (in.starts_with(expected)) return expected.size();
        if (expected.starts_with(in)) return 0;
        const std::string_view problem = first_line(in) == first_line(expected) ? "a wrong value" : first_line(in);
        fail(options_.command + " " + key_of(key) + " returned " + std::string(problem));
    }

  private:
    bool writes() const { return options_.command == "SET"; }

    std::string_view value_of(std::size_t key) {
        const std::uint64_t seed = scramble(scramble(options_.version) + key);
        for (std::size_t offset = 0; offset < options_.size; offset += 8) {
            const std::uint64_t bits = scramble(seed + offset);
            std::memcpy(&value_[offset], &bits, 8);
        }
        return {value_.data(), options_.size};
    }

    std::string_view expected_reply(std::size_t key) {
        if (writes()) return options_.memcached != 0 ? "STORED\r\n" : "+OK\r\n";
        reply_.clear();
        if (options_.memcached != 0) {
            reply_.append("VALUE ").append(key_of(key)).append(" 0 ").append(std::to_string(options_.size));
            reply_.append("\r\n").append(value_of(key)).append("\r\nEND\r\n");
        } else {
            append_bulk(reply_, value_of(key));
        }
        return reply_;
    }

    const Options& options_;
    std::string value_;
    std::string reply_;
};

// Each connection sends a pipeline of requests, and the next one when all replies have arrived.
class Load {
  public:
    explicit Load(const Options& options) : options_(options), protocol_(options), connections_(options.connections) {
        if (options.milliseconds == 0) {
            order_.resize(options.keys);
            std::iota(order_.begin(), order_.end(), options.first);
            std::shuffle(order_.begin(), order_.end(), random_);
        }
        for (Connection& connection : connections_) connect(connection);
    }

    void run() {
        start_ = SteadyClock::now();
        for (Connection& connection : connections_) send(connection);
        std::array<epoll_event, 128> events{};
        while (latencies_us_.size() < sent_) {
            const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), kReplyTimeoutMs);
            if (count < 0 && errno != EINTR) fail_system_call("epoll_wait");
            if (count == 0) fail("no reply within " + std::to_string(kReplyTimeoutMs) + " ms");
            for (int i = 0; i < count; ++i) {
                Connection& connection = *static_cast<Connection*>(events[static_cast<std::size_t>(i)].data.ptr);
                receive(connection);
                if (connection.keys.empty()) send(connection);
            }
        }
        if (sent_ == 0) fail("no request was sent");
        const std::chrono::duration<double> elapsed = SteadyClock::now() - start_;
        std::sort(latencies_us_.begin(), latencies_us_.end());
        std::printf("{\"requests\": %zu, \"seconds\": %.6f, \"p50_us\": %.1f, \"p99_us\": %.1f, \"max_us\": %.1f}\n",
                    sent_, elapsed.count(), latencies_us_[sent_ / 2], latencies_us_[sent_ * 99 / 100],
                    latencies_us_.back());
    }

  private:
    struct Connection {
        int fd = -1;
        std::deque<std::size_t> keys;  // of the outstanding requests
        SteadyClock::time_point started;
        std::string in;
    };

    void connect(Connection& connection) const {
        connection.fd = ::socket(AF_INET, SOCK_STREAM, 0);
        if (connection.fd < 0) fail_system_call("socket");
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(static_cast<std::uint16_t>(options_.port));
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if (::connect(connection.fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
            fail_system_call("connect");
        const int one = 1;
        ::setsockopt(connection.fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
        epoll_event event{.events = EPOLLIN, .data = {.ptr = &connection}};
        if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, connection.fd, &event) != 0) fail_system_call("epoll_ctl");
    }

    void send(Connection& connection) {
        const bool is_timed = options_.milliseconds > 0;
        connection.started = SteadyClock::now();
        if (is_timed && connection.started >= start_ + std::chrono::milliseconds(options_.milliseconds)) return;
        if (options_.rate > 0) {
            connection.started = start_ + std::chrono::microseconds(sent_ * 1'000'000 / options_.rate);
            std::this_thread::sleep_until(connection.started);
        }
        for (; connection.keys.size() < options_.pipeline && (is_timed || sent_ < order_.size()); ++sent_) {
            connection.keys.push_back(is_timed ? options_.first + random_() % options_.keys : order_[sent_]);
            protocol_.append_request(out_, connection.keys.back());
        }
        while (!out_.empty()) {
            const ssize_t count = ::send(connection.fd, out_.data(), out_.size(), MSG_NOSIGNAL);
            if (count < 0) fail_system_call("send");
            out_.erase(0, static_cast<std::size_t>(count));
        }
    }

    void receive(Connection& connection) {
        const ssize_t count = ::recv(connection.fd, buffer_.data(), buffer_.size(), 0);
        if (count < 0) fail_system_call("recv");
        if (count == 0) fail("the server closed a connection");
        const std::chrono::duration<double, std::micro> latency = SteadyClock::now() - connection.started;
        std::string_view in = connection.in.append(buffer_.data(), static_cast<std::size_t>(count));
        for (; !connection.keys.empty(); connection.keys.pop_front()) {
            const std::size_t length = protocol_.check_reply(in, connection.keys.front());
            if (length == 0) break;
            in.remove_prefix(length);
            latencies_us_.push_back(latency.count());
        }
        connection.in.erase(0, connection.in.size() - in.size());
    }

    const Options& options_;
    Protocol protocol_;
    std::vector<Connection> connections_;
    int epoll_ = ::epoll_create1(0);
    std::mt19937_64 random_{std::random_device{}()};  // a repeated sequence would find its keys cached
    std::vector<std::size_t> order_;
    std::size_t sent_ = 0;
    SteadyClock::time_point start_;
    std::deque<double> latencies_us_;
    std::string out_;
    std::array<char, 65536> buffer_{};
};

}  // namespace
}  // namespace keel::bench

int main(int argc, char** argv) {
    const keel::bench::Options options = keel::bench::parse_options(argc, argv);
    keel::bench::Load(options).run();
}
