// SPDX-License-Identifier: BSD-3-Clause
//
// Decides which requests the RequestTracer records. A fast request that does not wait calls no hook. Most are behind
// a branch that the dispatcher has anyway:
//
//     the request                                  hook               behind
//     is deferred, or blocks                       on_wait            those outcomes
//     is slow, or waits for the voters             on_result          the slow log's threshold; Session::holds_reply
//     has a parent, or was deferred                execute_traced     Session::traces_next, which ends a simple run
//     is sampled                                   execute_sampled    mode(), once for each batch
//     waits for an fsync or a database's commit    after_request      likewise
//
// Invariant: in TraceMode::holds, on_result() leaves the request to after_request(), when its holds are in place.
#pragma once

#include <cstdint>
#include <limits>

#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

// What a batch checks for each request. Each mode includes the one before it.
enum class TraceMode : std::uint8_t { none, samples, holds };

class TraceHooks {
  public:
    explicit TraceHooks(Server& server) : server_(server) {}

    void apply_settings();
    // The execution time from which on_result() must be called.
    [[nodiscard]] std::uint64_t threshold_ns() const { return awaits_exec_ ? 0 : slow_ns_; }

    [[nodiscard]] TraceMode mode() const { return mode_; }
    // Counts a request. If true, that must run through execute_sampled().
    [[nodiscard]] bool take_sample() { return --until_sampled_ == 0; }
    Ran execute_sampled(Session& session, Call& call);
    void after_request(Session& session, const Call& call, const CallStart& start) {
        if (has_result_ || session.has_held_output()) record_if_notable(session, call, start);
    }

    // `is_busy`: during a slow script.
    Ran execute_traced(Session& session, Call& call, bool is_busy);
    // `ran`: parked if the request has not started.
    void on_wait(Session& session, const Call& call, Ran ran);
    // For a command outside transactions and scripts, or for one of those as a whole.
    void on_result(Session& session, const Call& call, const CallStart& start);
    // The command's notifications, invalidations or indexing have run since `began_ticks`, until the dispatcher's lap.
    void on_effects(const Session* session, std::uint64_t began_ticks);
    // The running transaction has got a parent, so it must be recorded however fast it is.
    void trace_running_exec();

  private:
    static constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();

    [[nodiscard]] CallStart start_of(const Session& session) const;
    void open(Session& session, const Call& call, const CallStart& start, bool is_sampled);
    void begin(Session& session, const Call& call, bool is_sampled);
    Ran end(Session& session, Ran ran);
    void record_if_notable(Session& session, const Call& call, const CallStart& start);

    Server& server_;
    std::uint64_t slow_ns_ = kNever;
    std::uint64_t until_sampled_ = kNever;  // requests
    TraceMode mode_ = TraceMode::none;
    bool has_result_ = false;  // on_result() has left one to after_request()
    bool awaits_exec_ = false;
};

}  // namespace keel
