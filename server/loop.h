// SPDX-License-Identifier: BSD-3-Clause
//
// The event loop, run by one thread: the clients' epoll set, in which it waits, and Boost.Asio's io_context for all
// else (new connections, signals, completions, timers that need not be exact).
//
//     wait in the clients' set -> [a bell rang: Asio polled] -> clients' turn -> flush -> [expiry -> flush] -> [eviction -> flush] -> [cron] -> ...
//
// What Asio watches has a bell in the clients' set (ClientSet::add_bell), so that waiting there misses nothing. While
// clients are busy a turn costs one epoll_wait, and Asio is polled when a bell rings, or every millisecond. Waiting in
// Asio, with the clients' set as one descriptor in it, cost four system calls a turn where one does: a sixth of the CPU
// of a GET by itself.
//
// Always true:
//   1. Everything runs on the thread that called run().
//   2. Between two turns no request is half run and no output is held back.
//   3. As long as a poll found something to do in Asio, the next turn does not wait.
#pragma once

#include <cstdint>
#include <memory>

namespace keel {

struct Server;
class StopSignals;

class Loop {
  public:
    Loop();
    ~Loop();

    // Signals are heard from now on. Before run() and serve_meanwhile(), once; the server must be complete.
    void begin(Server& server);
    // Runs until stop().
    void run(Server& server);
    // One turn, without waiting, in the middle of a long work at the start. False: the process is to end.
    bool serve_meanwhile(Server& server);
    void stop() { stopped_ = true; }
    [[nodiscard]] bool stopped() const { return stopped_; }

  private:
    void turn(Server& server, bool may_wait);
    [[nodiscard]] int wait_ms(Server& server) const;
    void note_times(Server& server, std::uint64_t started, std::uint64_t commands_before) const;

    std::unique_ptr<StopSignals> signals_;
    bool stopped_ = false;
    bool due_left_ = false;
    bool over_limit_ = false;  // of memory, and eviction has more to do
    bool replicates_ = false;  // a replica has more to apply or to load
    std::int64_t next_cron_us_ = 0;
    std::int64_t next_poll_us_ = 0;
};

}  // namespace keel
