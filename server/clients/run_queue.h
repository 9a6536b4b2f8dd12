// SPDX-License-Identifier: BSD-3-Clause
//
// Connections that must be served although epoll will not report them: they hold pending input that may run now
// (Connection::resumed), or their socket was not read until it was empty (Connection::rereads).
//
//     wake, read_again ─> waiting_ ── begin_turn ─> serving_ ── end_turn: those not served ─> front of waiting_
//                     `─> handshakes_ ── take_handshake
//
// Invariants:
//   1. A connection is queued once, and the clients of one user are served in the order in which they were queued.
//   2. Replicas go before all clients. A primary whose ACKs waited behind hundreds of them would lose its majority.
//   3. The user with the least virtual time (Share::virtual_ns) goes first, however many connections the others have. A
//      user who was idle is at most kMaxLagNs behind, so it cannot save up.
//   4. TLS handshakes have a queue of their own, so that connected clients do not wait behind them.
//   5. Between iterations the queue holds no closed connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <span>
#include <utility>
#include <vector>

#include "server/clients/connection.h"
#include "server/core/shares.h"

namespace keel {

class RunQueue {
  public:
    [[nodiscard]] bool empty() const { return waiting_.empty() && handshakes_.empty(); }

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

    void remove(Connection& connection) {
        std::erase(waiting_, &connection);
        std::erase(handshakes_, &connection);
    }

    // Returns the connections to serve in this iteration. Those that are queued from now on wait behind them.
    [[nodiscard]] std::span<Connection* const> begin_turn(bool has_several_users) {
        serving_.clear();
        serving_.swap(waiting_);
        replicas_ = 0;
        if (std::exchange(has_replicas_, false)) [[unlikely]] {
            const auto first_client = std::stable_partition(serving_.begin(), serving_.end(), is_replica);
            replicas_ = static_cast<std::size_t>(first_client - serving_.begin());
        }
        if (has_several_users && serving_.size() > replicas_) [[unlikely]]
            order_by_user();
        return serving_;
    }
    // How many of the connections of begin_turn() are replicas. They come first, and all must be served.
    [[nodiscard]] std::size_t replicas() const { return replicas_; }

    // The first `served` connections of begin_turn() were served.
    void end_turn(std::size_t served) {
        is_contended_ = false;
        waiting_.insert(waiting_.begin(), serving_.begin() + static_cast<std::ptrdiff_t>(served), serving_.end());
        serving_.clear();
        std::erase_if(waiting_, [](const Connection* connection) { return connection->buried; });
    }

    // The connections of this iteration, served or not, followed by those of the next.
    [[nodiscard]] std::vector<Connection*> snapshot() const {
        std::vector<Connection*> all = serving_;
        all.insert(all.end(), waiting_.begin(), waiting_.end());
        all.insert(all.end(), handshakes_.begin(), handshakes_.end());
        return all;
    }

    // ---- Users

    // Several users are connected, and clients were queued when this iteration began. Its requests must then be charged.
    [[nodiscard]] bool is_contended() const { return is_contended_; }
    void charge(Share& share, std::uint64_t ns) const {
        share.virtual_ns = virtual_ns_of(share) + ns * UserLimit::kDefaultWeight / share.limit().weight;
    }
    // Whether the user's new input must join the queue, instead of running before it.
    [[nodiscard]] bool is_ahead(const Share& share) const {
        return first_share_ != nullptr && &share != first_share_ && share.virtual_ns > least_ns_;
    }
    void end_new_input() { first_share_ = nullptr; }

    // ---- TLS handshakes

    [[nodiscard]] std::size_t handshake_count() const { return handshakes_.size(); }
    // Null if there is none.
    [[nodiscard]] Connection* take_handshake() {
        if (handshakes_.empty()) return nullptr;
        Connection* const first = handshakes_.front();
        handshakes_.pop_front();
        return first;
    }

  private:
    static constexpr std::uint64_t kMaxLagNs = 5'000'000;

    void enqueue(Connection& connection) {
        if (connection.resumed || connection.rereads) return;
        if (connection.handshake != Handshake::none) [[unlikely]]
            return handshakes_.push_back(&connection);
        waiting_.push_back(&connection);
        has_replicas_ |= is_replica(&connection);
    }
    static bool is_replica(const Connection* connection) { return connection->client_class == ClientClass::replica; }

    [[nodiscard]] std::uint64_t virtual_ns_of(const Share& share) const {
        return std::max(share.virtual_ns, least_ns_ - kMaxLagNs);
    }
    [[gnu::noinline]] void order_by_user() {
        const std::span<Connection*> clients = std::span{serving_}.subspan(replicas_);
        const auto time_of = [this](const Connection* connection) { return virtual_ns_of(*connection->share.of); };
        if (!std::ranges::is_sorted(clients, {}, time_of)) std::ranges::stable_sort(clients, {}, time_of);
        first_share_ = clients.front()->share.of;
        least_ns_ = std::max(least_ns_, first_share_->virtual_ns);
        is_contended_ = true;
    }

    std::vector<Connection*> waiting_;
    std::vector<Connection*> serving_;
    std::deque<Connection*> handshakes_;
    std::size_t replicas_ = 0;   // at the front of serving_
    bool has_replicas_ = false;  // in waiting_
    bool is_contended_ = false;
    const Share* first_share_ = nullptr;  // of serving_, until the new input of this iteration has run
    std::uint64_t least_ns_ = kMaxLagNs;  // the virtual time of the first user in the queue; it never decreases
};

}  // namespace keel
