// SPDX-License-Identifier: BSD-3-Clause
//
// What keel_bench_closed_loop shares between its protocols: the workload, the results, and the interface of a client.
// A client converts between requests and bytes. The sockets are in closed_loop_main.cpp.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <string_view>

#include "tools/bench_load/latency_histogram.h"

namespace keel::bench {

using SteadyClock = std::chrono::steady_clock;

// Random keys from key:000000000000 to key:<keys - 1>, and one value of random bytes, which no server can compress.
class Workload {
  public:
    Workload(std::uint64_t keys, std::size_t value_bytes) : index_(0, keys - 1), value_(value_bytes, '\0') {
        for (char& byte : value_) byte = static_cast<char>(random_() >> 8);
    }

    // Valid until the next call.
    std::string_view next_key() {
        std::uint64_t index = index_(random_);
        for (std::size_t i = key_.size() - 1; key_[i] != ':'; --i, index /= 10) {
            key_[i] = static_cast<char>('0' + index % 10);
        }
        return key_;
    }
    std::string_view value() const { return value_; }

    // All clients together send at most this many requests.
    void limit_requests(std::uint64_t count) { requests_left_ = count; }
    bool take_request() {
        if (requests_left_ == 0) return false;
        --requests_left_;
        return true;
    }

  private:
    std::minstd_rand random_{std::random_device{}()};
    std::uniform_int_distribution<std::uint64_t> index_;
    std::string key_ = "key:000000000000";
    std::string value_;
    std::uint64_t requests_left_ = UINT64_MAX;
};

// Invariant: a request is recorded once, either as a success with its latency or as an error.
struct Results {
    LatencyHistogram successes;
    std::uint64_t errors = 0;
    std::string first_error;
    std::uint64_t hits = 0;  // key lookups; only the application clients count them
    std::uint64_t misses = 0;

    void record_success(SteadyClock::time_point sent) {
        successes.record(static_cast<std::uint64_t>(std::chrono::nanoseconds(SteadyClock::now() - sent).count()));
    }
    void record_error(std::string_view text) {
        if (errors++ == 0) first_error = text;
    }
};

// The protocol state of one connection. Each function appends the bytes to send to `out`.
class ClosedLoopClient {
  public:
    virtual ~ClosedLoopClient() = default;

    virtual void send_handshake(std::string& out) = 0;
    // Sends as many requests as the client may have outstanding, which can be none.
    virtual void send_requests(std::string& out) = 0;
    // Handles the complete replies at the start of `in`, and returns their length.
    virtual std::size_t receive(std::string_view in, std::string& out) = 0;
    virtual bool awaits_reply() const = 0;
};

}  // namespace keel::bench
