// SPDX-License-Identifier: BSD-3-Clause
//
// How connections of a ClientSet end: marked at once, freed when the turn is over (truth 3 of client_set.h).
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "datatypes/keyspace/lazy_free.h"
#include "server/clients/client_set.h"
#include "server/net/tls_channel.h"

namespace keel {

void ClientSet::close(Session& session, bool politely) {
    Connection& connection = of(session);
    if (politely && !session.closing) {
        session.close_after_reply = true;
        return wrote_to(session);
    }
    if (!session.closing) {
        session.closing = true;
        if (on_close_) on_close_(session);
    }
    bury(connection);
}

void ClientSet::bury(Connection& connection) {
    if (connection.buried) return;
    connection.buried = true;
    memory_bytes_ -= connection.accounted;
    set_large(connection, 0);
    uploads_.leave(connection.id, clock_.steady_us() / 1000);
    epoll_ctl(epoll_, EPOLL_CTL_DEL, connection.fd, nullptr);
    for (Item& item : batch_) {
        if (item.connection == &connection) item.connection = nullptr;
    }
    std::erase(waiting_, &connection);
    // A connection that ends between wait() and turn() is freed before the turn looks at the sockets that were ready.
    for (std::size_t i = 0; i < ready_count_; ++i) {
        if (ready_[i].data.ptr == &connection) ready_[i].data.ptr = nullptr;
    }
    graves_.push_back(&connection);
    if (!busy_) return;
    // It is freed when the script is over. Neither its peer nor memory and descriptors need wait for that.
    hang_up(connection);
    free_output(connection);
    connection.output.clear();
}

void ClientSet::hang_up(Connection& connection) {
    if (connection.tls != nullptr) connection.tls->say_goodbye(connection.fd);
    ::close(std::exchange(connection.fd, -1));
}

void ClientSet::free_buried() {
    if (graves_.empty()) [[likely]]
        return;
    std::erase_if(to_write_, [](const Connection* connection) { return connection->buried; });
    std::erase_if(held_, [](const Connection* connection) { return connection->buried; });
    std::size_t lent = 0;
    for (Connection* connection : graves_) {
        if (connection->reading || connection->sending) {
            graves_[lent++] = connection;
            continue;
        }
        if (on_close_) on_close_(*connection);
        if (connection->fd >= 0) hang_up(*connection);
        free_output(*connection);
        by_id_.erase(connection->id);
    }
    graves_.resize(lent);
}

// What a client did not read may be gigabytes, whose freeing takes tenths of a second.
void ClientSet::free_output(Connection& connection) {
    constexpr std::size_t kMuch = 1024 * 1024;
    if (connection.output.memory_bytes() < kMuch) [[likely]]
        return;
    lazy_free_.submit(1, [owned = std::make_shared<OutputBuffer>(std::move(connection.output))] {});
}

// Nothing to run and nothing to send.
bool ClientSet::has_nothing_left(const Connection& connection) {
    return !connection.buried && !connection.resumed && connection.parked == Parked::no && connection.input.empty() &&
           !connection.has_output();
}

// The same, and its peer has hung up. Who only closed its sending side gets the answers to what it sent before.
bool ClientSet::is_gone(const Connection& connection) {
    char byte = 0;
    return has_nothing_left(connection) && ::recv(connection.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

void ClientSet::close_gone() {
    if (running_ != nullptr) return;  // in the middle of a turn, which sees to them itself
    settle();
    for (std::size_t i = 0; i < ready_count_; ++i) {
        auto* const connection = static_cast<Connection*>(ready_[i].data.ptr);
        if (connection != nullptr && (ready_[i].events & EPOLLRDHUP) != 0 && is_gone(*connection)) close(*connection);
    }
    std::array<epoll_event, 256> fresh;
    const int count = epoll_wait(epoll_, fresh.data(), static_cast<int>(fresh.size()), 0);
    for (int i = 0; i < count; ++i) {
        const epoll_event& event = fresh[static_cast<std::size_t>(i)];
        if (event.data.ptr == nullptr || is_threads_bell(event)) continue;  // a bell for Asio, which runs now
        auto& connection = *static_cast<Connection*>(event.data.ptr);
        if (connection.buried) continue;
        const bool hung_up = (event.events & EPOLLRDHUP) != 0;
        if (hung_up && is_gone(connection)) {
            close(connection);
            continue;
        }
        // Nobody tells of these again: the next turn has to look.
        if (hung_up) note_behind(connection, event.events);
        if ((event.events & EPOLLIN) != 0)
            read_again(connection);
        else
            connection.ending = connection.ending || hung_up;
        if ((event.events & ~EPOLLIN) != 0) wrote_to(connection);
    }
}

}  // namespace keel
