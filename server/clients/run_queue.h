// SPDX-License-Identifier: BSD-3-Clause
//
// Connections that must be served although epoll will not report them: they hold pending input that may run now
// (Connection::resumed), or their socket was not read until it was empty (Connection::rereads).
//
//     wake, read_again ─> waiting_ ── begin_turn ─> serving_ ── end_turn: those not served ─> front of waiting_
//
// Invariants:
//   1. A connection is queued once, and clients are served in the order in which they were queued.
//   2. Replicas go before all clients. A primary whose ACKs waited behind hundreds of them would lose its majority.
//   3. Between iterations the queue holds no closed connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "server/clients/connection.h"

namespace keel {

class RunQueue {
  public:
    [[nodiscard]] bool empty() const { return waiting_.empty(); }

    void read_again(Connection& connection) {
        if (connection.rereads || connection.buried) return;
        enqueue(connection);
        connection.rereads = true;
    }

    // Resumes a parked session.
    void wake(Connection& connection) {
        connection.parked = Parked::no;
        if (std::exchange(connection.unread, false)) [[unlikely]]
            read_again(connection);
        if (connection.resumed || connection.buried) return;
        enqueue(connection);
        connection.resumed = true;
    }

    void remove(Connection& connection) { std::erase(waiting_, &connection); }

    // Returns the connections to serve in this iteration. Those that are queued from now on wait behind them.
    [[nodiscard]] std::span<Connection* const> begin_turn() {
        serving_.clear();
        serving_.swap(waiting_);
        replicas_ = 0;
        if (std::exchange(has_replicas_, false)) [[unlikely]] {
            const auto first_client = std::stable_partition(serving_.begin(), serving_.end(), is_replica);
            replicas_ = static_cast<std::size_t>(first_client - serving_.begin());
        }
        return serving_;
    }
    // How many of the connections of begin_turn() are replicas. They come first, and all must be served.
    [[nodiscard]] std::size_t replicas() const { return replicas_; }

    // The first `served` connections of begin_turn() were served.
    void end_turn(std::size_t served) {
        waiting_.insert(waiting_.begin(), serving_.begin() + static_cast<std::ptrdiff_t>(served), serving_.end());
        serving_.clear();
        std::erase_if(waiting_, [](const Connection* connection) { return connection->buried; });
    }

    // The connections of this iteration, served or not, followed by those of the next.
    [[nodiscard]] std::vector<Connection*> snapshot() const {
        std::vector<Connection*> all = serving_;
        all.insert(all.end(), waiting_.begin(), waiting_.end());
        return all;
    }

  private:
    void enqueue(Connection& connection) {
        if (connection.resumed || connection.rereads) return;
        waiting_.push_back(&connection);
        has_replicas_ |= is_replica(&connection);
    }
    static bool is_replica(const Connection* connection) { return connection->client_class == ClientClass::replica; }

    std::vector<Connection*> waiting_;
    std::vector<Connection*> serving_;
    std::size_t replicas_ = 0;   // at the front of serving_
    bool has_replicas_ = false;  // in waiting_
};

}  // namespace keel
