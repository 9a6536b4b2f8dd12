// SPDX-License-Identifier: BSD-3-Clause
//
// A TCP or TLS connection with blocking calls, for the exporter's thread. The Dialer's links need the event loop.
//
// Invariant: only name resolution can outlast the deadline, or a cancellation by more than 100 ms.
#pragma once

#include <chrono>
#include <functional>
#include <span>

#include "server/otlp/destination.h"

struct addrinfo;
struct ssl_st;

namespace keel::otlp {

using SteadyClock = std::chrono::steady_clock;

class CollectorSocket {
  public:
    explicit CollectorSocket(std::function<bool()> is_cancelled) : is_cancelled_(std::move(is_cancelled)) {}
    ~CollectorSocket() { close(); }
    CollectorSocket(const CollectorSocket&) = delete;
    CollectorSocket& operator=(const CollectorSocket&) = delete;

    // For all following calls together.
    void set_deadline(SteadyClock::time_point deadline) { deadline_ = deadline; }
    // Tries each address of the host.
    Status connect(const Destination& destination);
    Status write(Bytes data);
    // Returns 0 at the end of the stream.
    Result<std::size_t> read(std::span<char> buffer);
    void close();
    // Whether it is open, and the collector has neither closed it nor sent anything since the last read.
    [[nodiscard]] bool is_idle() const;

  private:
    Status connect_to(const addrinfo& address);
    Status handshake(const Destination& destination);
    // Follows a read, write or handshake that returned `result` and made no progress. Succeeds if it can be repeated.
    Status await_retry(long result, short events);
    Status await(short events, SteadyClock::time_point deadline);

    const std::function<bool()> is_cancelled_;
    SteadyClock::time_point deadline_;
    int fd_ = -1;
    ssl_st* tls_ = nullptr;
};

}  // namespace keel::otlp
