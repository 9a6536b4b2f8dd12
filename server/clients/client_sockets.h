// SPDX-License-Identifier: BSD-3-Clause
//
// The client sockets in the Poller's epoll set, and the events that the last wait returned.
//
//     event data:   a Connection | null: a wake-up descriptor of the Poller | this: that of the I/O threads
//
// An iteration makes one epoll_wait. epoll_ctl is needed only when reading stops or output does not fit into a socket.
//
// Invariants:
//   1. Sockets are edge-triggered: an arrival is reported once, which saves checking every served socket in each
//      iteration. Code that leaves data unread must call RunQueue::read_again, and code that stops writing while the
//      socket would accept more must rearm it (watch).
//   2. No event that waits for take_ready() refers to a removed connection.
#pragma once

#include <sys/epoll.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "conf/settings/network.h"
#include "conf/settings_view.h"
#include "server/clients/batch_wait.h"
#include "server/clients/connection.h"
#include "server/net/io_batch.h"

namespace keel {

class Clock;
class IoThreads;
struct Stats;

// Null for a wake-up descriptor of the Poller, and for a connection that was removed.
[[nodiscard]] inline Connection* connection_of(const epoll_event& event) {
    return static_cast<Connection*>(event.data.ptr);
}

inline void prefetch_connection(const epoll_event& event) {
    if (const Connection* const connection = connection_of(event)) prefetch_hot(*connection);
}

// For EPOLLRDHUP and EPOLLPRI: a short read does not empty the socket, since the end of the stream or the data behind
// an urgent byte follows.
inline void note_behind(Connection& connection, std::uint32_t ready) {
    connection.hung_up = connection.hung_up || (ready & EPOLLRDHUP) != 0;
    connection.more_behind = true;
}

class ClientSockets {
  public:
    static constexpr std::size_t kMaxEvents = 256;

    ClientSockets(int epoll, const SettingsView& settings, Stats& stats, const Clock& clock)
        : epoll_(epoll), settings_(settings), stats_(stats), clock_(clock) {}

    [[nodiscard]] bool add(Connection& connection);
    void remove(Connection& connection);
    // `rearm`: even if the events are unchanged, so that epoll reports the state of the socket again.
    void watch(Connection& connection, std::uint32_t events, bool rearm = false);

    void add_threads_wakeup(int descriptor);
    void remove_threads_wakeup(int descriptor);

    // ---- The wait between two iterations ----

    void clear_ready() { ready_count_ = 0; }
    // Appends to ready().
    void wait(int timeout_ms);
    // The same after the sleep of io-batch-wait-us.
    void wait_for_batch(int timeout_ms);
    // Waits until the I/O threads have finished their jobs, and collects the events of that moment (IoThreads::nap).
    void wait_for_threads(IoThreads& threads);
    void drop_threads_wakeup();
    // Removes the events of the Poller's wake-up descriptors. Returns whether there was one.
    bool drop_poller_wakeups();
    [[nodiscard]] std::span<const epoll_event> ready() const { return {ready_.data(), ready_count_}; }
    // The result is valid until the next wait.
    [[nodiscard]] std::span<const epoll_event> take_ready() { return {ready_.data(), std::exchange(ready_count_, 0)}; }

    // An additional epoll_wait that leaves ready() unchanged. Omits the wake-up descriptor of the I/O threads.
    [[nodiscard]] std::span<const epoll_event> poll(std::span<epoll_event> buffer, int timeout_ms);

    // ---- One system call for several sockets ----

    [[nodiscard]] bool should_batch(std::size_t sockets) {
        return sockets >= kMinBatch && settings_.network.io_uring && io_batch_.open();
    }
    [[nodiscard]] IoBatch& io_batch() { return io_batch_; }

  private:
    static constexpr std::size_t kMinBatch = 3;  // for fewer sockets, a system call each is as fast

    const int epoll_;
    const SettingsView settings_;
    Stats& stats_;
    const Clock& clock_;
    std::size_t ready_count_ = 0;
    std::array<epoll_event, kMaxEvents> ready_;
    BatchWait batch_wait_;
    IoBatch io_batch_;
};

}  // namespace keel
