// SPDX-License-Identifier: BSD-3-Clause
//
// Ends the process in order, for SHUTDOWN, SIGTERM and SIGINT.
//
//     signal ─ a script must end first ─> deferred ─┐
//        `──────────────────────────────────────────┴─> request() ─ replicas lag ─> waiting, with writes paused
//                                                          │  `<── they catch up, or shutdown-timeout ──'
//                                                          ├─ saved ──> the loop stops ─> finish()
//                                                          `─ not saved ─> an error; a signal is retried later
//
// Invariants:
//   1. Only NOW, the timeout and SHUTDOWN NOSAVE during a slow script end the wait for replicas.
//   2. Data that was not loaded completely never replaces the files on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "protocol/base/result.h"

namespace keel {

struct Server;

// How SHUTDOWN or a signal wants the process to end.
struct ShutdownRequest {
    bool save = false;
    bool nosave = false;
    bool now = false;
    bool force = false;
    bool failover = false;  // cluster mode: a replica takes over
    bool safe = false;      // cluster mode: refused on a primary that owns slots, unless `force` is set
};

class Shutdown {
  public:
    explicit Shutdown(Server& server) : server_(server) {}

    // finish() removes this file. Empty: none was written.
    void set_pid_file(std::string path) { pid_file_ = std::move(path); }

    void on_signal(int signal);
    // Stops the loop after this iteration, or starts to wait for replicas. The error is the reply to SHUTDOWN.
    Status request(const ShutdownRequest& request);
    // SHUTDOWN ABORT. Returns false if no shutdown is in progress.
    bool abort();
    [[nodiscard]] bool is_waiting() const { return waiting_.has_value(); }
    // When the wait for replicas times out, by the steady clock.
    [[nodiscard]] std::int64_t timeout_us() const { return timeout_us_; }

    // Handles a deferred signal. Call between commands.
    void settle();
    // Kills the running script if a signal waits for it and it has not written.
    void on_slow_script();
    void cron();

    // After the loop: sends the remaining output, as far as clients accept it at once, and removes the process's files.
    // Returns false if the end of the AOF could not be written.
    [[nodiscard]] bool finish();

  private:
    // The data could not be saved, or SAFE refused. A service manager sends no second signal, so cron() retries.
    struct RefusedSignal {
        int signal;
        std::int64_t retry_us;
        std::int64_t pause_us;
    };

    [[nodiscard]] bool must_finish_script() const;
    [[nodiscard]] bool is_unsafe(const ShutdownRequest& request) const;
    [[nodiscard]] bool may_wait(const ShutdownRequest& request) const;
    void refuse_signal(int signal, std::int64_t pause_us, std::int64_t took_us);
    bool waits_for_replicas(const ShutdownRequest& request);
    void end_when_replicas_have_all();
    // No request runs after this. A running script is killed, and none of it is propagated.
    void stop();

    Server& server_;
    std::string pid_file_;
    std::optional<int> deferred_signal_;
    std::optional<ShutdownRequest> waiting_;
    std::int64_t timeout_us_ = 0;
    std::optional<int> waiting_signal_;  // that started the wait
    std::optional<RefusedSignal> refused_signal_;
};

}  // namespace keel
