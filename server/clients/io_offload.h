// SPDX-License-Identifier: BSD-3-Clause
//
// Owns the I/O threads (io_threads.h), decides which receives and sends they perform, and submits these as jobs.
//
//     iteration N:      a socket is ready ─> offload_read ─> job ─> IoCompletions
//     iteration N + 1:  its requests run ─> output ─> offload_writes ─> job ─> IoCompletions
//
// The event loop does not wait for a job: in the meantime it executes the requests of other jobs.
//
// Invariants:
//   1. A connection has at most one receive and one send in flight; with TLS, only one of the two. Reads
//      (Connection::news) and writes (Connection::more_said) that become necessary wait for the completion.
//   2. While a receive is in flight nothing else of that connection is read or parsed, so its requests keep their
//      order. A receive is offloaded only if the connection has no pending input.
//   3. Nothing is offloaded during a slow script (busy_responder.h) or after stop().
//   4. An offloaded send takes a few chunks, whereas the event loop writes up to TurnBudget::kConnectionBytes. Short
//      output is therefore offloaded only if one send takes all of it, since its completion does not wake the loop.
//      Long output is offloaded only for clients that requested it: others would fall behind what is pushed to them.
//   5. Nothing is offloaded while the threads are short of CPU time (offload_policy.h).
#pragma once

#include <sys/epoll.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "conf/settings/network.h"
#include "conf/settings_view.h"
#include "server/clients/connection.h"

namespace keel {

class ClientLimits;
class ClientSockets;
class Clock;
class Dispatcher;
class HeldOutput;
class IoJob;
class IoThreads;
class OffloadPolicy;
class WriteQueue;
class YieldBudget;

class IoOffload {
  public:
    // How many operations ahead of the current one connections are prefetched.
    static constexpr std::size_t kPrefetchDistance = 4;

    struct Dependencies {
        ClientSockets& sockets;
        WriteQueue& write_queue;
        ClientLimits& limits;
        HeldOutput& held;
        Dispatcher& dispatcher;
        SettingsView settings;
        const Clock& clock;
    };
    explicit IoOffload(const Dependencies& deps);
    ~IoOffload();

    // ---- The threads ----

    [[nodiscard]] bool has_threads() const { return threads_ != nullptr; }
    // Whether ready sockets are offloaded: the load is high enough, and offloading is not suspended.
    [[nodiscard]] bool active() const { return active_; }
    [[nodiscard]] bool needs_resize() const { return thread_setting_ != deps_.settings.network.io_threads; }
    // Applies io-threads. Call between iterations, with no job in flight.
    void resize();
    void join_threads();
    void set_paused(bool paused) { paused_ = paused; }
    void stop() { stopped_ = true; }
    void cron();

    // ---- An iteration. These require has_threads(), except submit_receives() ----

    // Waits for sockets or jobs. `has_closed`: closed connections wait for their jobs. `has_results`: do not sleep.
    void wait(int timeout_ms, bool has_closed, bool has_results);
    void begin_turn(std::span<const epoll_event> ready);
    // False: the caller must read the socket itself.
    [[nodiscard]] bool offload_read(Connection& connection);
    void submit_receives() { submit(receives_); }
    // Removes from the WriteQueue the connections that a thread writes, or that must wait for a thread.
    void offload_writes();
    // False: a thread is using the output. The connection is queued again when the operation completes.
    [[nodiscard]] bool may_write(Connection& connection);

    // ---- For IoCompletions ----

    // Submits what is pending and waits until all jobs are finished.
    void finish_all();
    [[nodiscard]] IoJob* take_finished();
    void free_job(IoJob* job);
    void end_receive(Connection& connection);
    void end_send(Connection& connection);
    // Returns whether a write waited for the completed operation.
    bool take_deferred_write(Connection& connection);

  private:
    static constexpr std::size_t kMinOperations = 8;  // for fewer, the system calls take no longer than a wake-up
    static constexpr std::size_t kMinJobSize = 8;

    void update_policy();
    void wait_for_jobs();
    void poll_after_yield();
    [[nodiscard]] bool is_worthwhile(std::size_t operations) const;
    IoJob* job_to_fill(IoJob*& job);
    void submit(IoJob*& job);
    [[nodiscard]] bool offload_write(Connection& connection);
    void defer_write(Connection& connection);

    const Dependencies deps_;
    std::unique_ptr<IoThreads> threads_;  // null: the event loop does all I/O
    std::unique_ptr<OffloadPolicy> policy_;
    std::unique_ptr<YieldBudget> yields_;
    std::int32_t thread_setting_ = 1;  // the value of io-threads that threads_ was made for
    bool active_ = false;
    bool paused_ = false;
    bool stopped_ = false;
    std::size_t in_flight_ = 0;        // operations whose result was not processed yet
    std::size_t deferred_writes_ = 0;  // connections with more_said
    std::size_t job_size_ = 0;         // receives per job in this iteration
    IoJob* receives_ = nullptr;        // the job being filled
    IoJob* sends_ = nullptr;           // the same for short replies
};

}  // namespace keel
