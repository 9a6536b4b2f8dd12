// SPDX-License-Identifier: BSD-3-Clause
//
// Reads from client sockets and passes the bytes to the RequestBatch. Each ready socket is read once per iteration.
//
// Input normally goes to a buffer that all clients share. If several sockets are ready, one system call reads from all
// of them (IoBatch, receive_ahead):
//
//     ready:   A  B  C  D  E ...      shared:  | A's read | B's | - | D's | ...
//                    ^ready_at_                                   `- C has pending input: it is read separately
//
// Invariants:
//   1. The shared buffer is not reused while the batch, or a read that was made ahead, refers to it.
//   2. Bytes that cannot run now are appended to the connection's pending input, so its requests keep their order.
//   3. A connection whose socket may hold more data is put into the RunQueue (see client_sockets.h).
//   4. A slow script consumes the remaining events (take_next_event) from inside any call that runs the batch.
#pragma once

#include <sys/epoll.h>
#include <sys/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings_view.h"
#include "protocol/base/mapped_bytes.h"
#include "server/clients/client_sockets.h"
#include "server/clients/connection.h"
#include "server/clients/turn_budget.h"

namespace keel {

class ClientLimits;
class IoOffload;
class RequestBatch;
class RunQueue;
class Sessions;
class WriteQueue;

class InputReader {
  public:
    struct Dependencies {
        Sessions& sessions;
        ClientSockets& sockets;
        RunQueue& run_queue;
        WriteQueue& write_queue;
        TurnBudget& budget;
        ClientLimits& limits;
        IoOffload& offload;
        RequestBatch& batch;
        SettingsView settings;
        Stats& stats;
    };
    explicit InputReader(const Dependencies& deps) : deps_(deps), shared_(kSharedBytes) {}

    using OnSecured = std::function<void(Session&, const std::vector<std::string>& names)>;
    void set_on_secured(OnSecured hook) { on_secured_ = std::move(hook); }

    // Handles the events of this iteration.
    void serve_ready(std::span<const epoll_event> ready);
    // Serves a connection of the RunQueue.
    void serve_queued(Connection& connection);
    void serve_handshake(Connection& connection);

    // ---- For receives that an I/O thread or an IoBatch has made ----

    // `result` bytes at `at`, or -errno. A null `at` means that no read was made.
    struct Received {
        char* at = nullptr;
        int result = 0;
    };
    // Appends the bytes to the pending input.
    void keep_received(Connection& connection, const Received& ahead);
    // Counts the bytes, or handles the error or the end of the stream. False: there are no bytes.
    bool handle_result(Connection& connection, ssize_t result, int failure, std::size_t room, std::size_t& got);
    // Handles the other effects of a TLS receive: an error, buffered records, a completed handshake.
    void handle_tls_state(Connection& connection, bool failed);

    // ---- During a slow script. These do not write to the shared buffer ----

    // The next event that serve_ready() has not handled. What was read ahead for it becomes pending input.
    [[nodiscard]] std::optional<epoll_event> take_next_event();
    // Reads once into the pending input. False: there are no new bytes.
    bool receive_pending(Connection& connection);

  private:
    static constexpr std::size_t kReadBytes = TurnBudget::kReadBytes;
    // One cache line separates two reads. Otherwise all of them would begin in the same few cache sets.
    static constexpr std::size_t kReadStride = kReadBytes + 64;
    static constexpr std::size_t kReadsAhead = 64;
    static constexpr std::size_t kSharedBytes = kReadsAhead * kReadStride;

    [[nodiscard]] bool has_ahead() const { return ready_at_ < ahead_end_; }
    void receive_ahead();
    void take_received(Connection& connection, const Received& ahead);
    void on_ready(Connection& connection, std::uint32_t ready, const Received& ahead);
    void read(Connection& connection);
    void read_shared(Connection& connection);
    void read_pending(Connection& connection);
    void read_large(Connection& connection, std::span<char> room);
    bool receive(Connection& connection, char* to, std::size_t room, std::size_t& got);
    // `raw_bytes` are in `room` already, if an IoBatch has read the socket.
    ssize_t receive_tls(Connection& connection, std::span<char> room, std::size_t raw_bytes = 0);

    const Dependencies deps_;
    MappedBytes shared_;
    std::size_t shared_used_ = 0;
    std::span<const epoll_event> ready_;
    std::size_t ready_at_ = 0;                               // the next event to handle
    std::size_t ahead_end_ = 0;                              // receive_ahead() has covered the events before this index
    std::array<Received, ClientSockets::kMaxEvents> ahead_;  // parallel to ready_
    OnSecured on_secured_;
};

}  // namespace keel
