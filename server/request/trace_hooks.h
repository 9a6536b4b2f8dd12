// SPDX-License-Identifier: BSD-3-Clause
//
// Decides which requests the RequestTracer records. A fast request that does not wait reaches no hook, because each is
// behind a branch that the dispatcher or the batch takes anyway:
//
//     the request                                  hook               behind
//     is deferred, or blocks                       on_wait            those outcomes
//     is slow, or waits for the voters             on_result          the slow log's threshold; Session::holds_reply
//     has a parent, or was deferred                execute_traced     Session::traces_next, which ends a simple run
//     is sampled, or may wait for a disk           execute_selected   is_selecting(), once for each batch
//
// Invariant: while watches_holds_ is set, execute_selected() sees every request, and takes the place of on_result().
#pragma once

#include <cstdint>
#include <limits>

#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

class TraceHooks {
  public:
    explicit TraceHooks(Server& server) : server_(server) {}

    void apply_settings();
    // The execution time from which on_result() must be called.
    [[nodiscard]] std::uint64_t threshold_ns() const { return awaits_exec_ ? 0 : slow_ns_; }

    // If true, each request for which select() is true must run through execute_selected().
    [[nodiscard]] bool is_selecting() const { return is_selecting_; }
    [[nodiscard]] bool select() { return --until_selected_ == 0; }
    Ran execute_selected(Session& session, Call& call);

    // `is_busy`: during a slow script.
    Ran execute_traced(Session& session, Call& call, bool is_busy);
    // `ran`: parked if the request has not started.
    void on_wait(Session& session, const Call& call, Ran ran);
    // For a command outside transactions and scripts, or for one of those as a whole.
    void on_result(Session& session, const Call& call, const CallStart& start);
    // The running transaction has got a parent, so it must be recorded however fast it is.
    void trace_running_exec();

  private:
    static constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();

    [[nodiscard]] CallStart start_of(const Session& session) const;
    void open(Session& session, const Call& call, const CallStart& start, bool is_sampled);
    void begin(Session& session, const Call& call, bool is_sampled);
    Ran end(Session& session, Ran ran);
    Ran execute_watched(Session& session, Call& call);
    void record_if_notable(Session& session, const Call& call, const CallStart& start);

    Server& server_;
    std::uint64_t slow_ns_ = kNever;
    std::uint64_t until_selected_ = kNever;  // requests
    std::uint64_t until_sampled_ = kNever;   // the same, while all are selected
    bool is_selecting_ = false;
    bool watches_holds_ = false;  // any reply may wait for an fsync or a write-through store
    bool awaits_exec_ = false;
};

}  // namespace keel
