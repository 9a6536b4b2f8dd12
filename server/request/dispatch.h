// SPDX-License-Identifier: BSD-3-Clause
//
// From a request to its reply: look the command up, ask the gates, run it, record what it did.
//
//     resolve -> gates -> run -> record (statistics, slow log, effects)
//
// The gates are in admission_table.h. Consecutive simple commands (Command::is_simple_call) of one session form a "simple
// run": the session and the server are checked, and the context is set up, once for all of them.
//
// Always true:
//   1. A refused or parked request has touched nothing.
//   2. Each request that is answered gets exactly one reply, except where the protocol says otherwise
//      (subscriptions, CLIENT REPLY).
//   3. Effects are drained after every command, before the next one runs.
//   4. During a simple run, allows_simple_run() stays true: anything else that runs ends it. Debug builds check this.
#pragma once

#include <absl/functional/function_ref.h>

#include <deque>
#include <optional>
#include <vector>

#include "datatypes/command/context.h"
#include "datatypes/command/registry.h"
#include "server/core/executor.h"
#include "server/metrics/cycle_clock.h"
#include "server/request/admission.h"
#include "server/request/prefetcher.h"
#include "server/request/trace_hooks.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

class Dispatcher final : public Executor {
  public:
    explicit Dispatcher(Server& server);

    // After the commands are registered.
    void set_prefix_command(const Command* command) { prefix_command_ = command; }
    // The session's next request waits until there is memory for it.
    void wait_for_room(Session& session);
    Status check_permissions(Session& session, const Call& call, acl::Where where) {
        return admission_.look_up_rights(session, call, where);
    }

    // ---- Executor

    void resolve(Call& call) const override { resolve(call, registry_.find(call.words[0])); }
    void resolve(Call& call, Command* command) const override;
    void prefetch(std::span<Call> calls, const Session& session) override;
    Status admit_from_script(Session& client, const Call& call, int db, ScriptState& script) override;
    Status admit_late_read(Session& session, const Call& call) override;
    StreamWait admit_from_stream(Session& primary, const Call& call, int db) override {
        return admission_.check_stream(primary, call, db);
    }
    [[nodiscard]] bool may_delay_stream(const Session& primary) const override {
        return admission_.may_delay_stream(primary);
    }
    void close_holes() override;
    [[nodiscard]] bool may_precompute(const Call& call, int db) override;
    [[nodiscard]] bool precompute_from_stream(Session& primary, const Call& call, int db,
                                              bool is_in_transaction) override;
    void run_from_script(Session& session, Call& call) override;
    void execute_again(Session& session, Call& call) override;
    void answer_late(Session& session, absl::FunctionRef<void(Reply&)> write) override;
    void begin_replay() override;
    void replay(Session& session, Call& call) override;
    void end_replay() override;
    void apply(Session& session, Call& call) override;
    void drain_effects() override;
    [[nodiscard]] const Call* running() const override { return running_; }

    // ---- Requests of clients

    [[nodiscard]] Prefetcher& prefetcher() { return prefetcher_; }
    [[nodiscard]] TraceHooks& traces() { return traces_; }
    // After Ran::parked: loads the values of a later request too. False if the session does not wait for values.
    bool look_ahead(const Session& session, const Call& call);

    // Commands that run one right after the other share the reading of the clock between them: to be called before the
    // first of several execute(), and after other work between them. Ends a simple run.
    void begin_laps() {
        lap_ = CycleClock::ticks();
        simple_session_ = nullptr;
    }
    // When the last command ended, or begin_laps() was called, in ticks.
    [[nodiscard]] std::uint64_t lap() const { return lap_; }
    Ran execute(Session& session, Call& call) {
        if (call.is_simple && (&session == simple_session_ || begin_simple_run(session))) [[likely]]
            return execute_simple(session, call);
        if (call.is_simple_if_short && runs_as_simple(session, call)) return execute_simple(session, call);
        return execute_checked(session, call);
    }
    // The calls that stay (Call::stays) go now: what transactions hold of them is copied.
    void end_batch() {
        if (!borrowers_.empty()) keep_lent();
    }
    // Admits and runs a queued command of the running EXEC, whose context stays as it is. Its effects are drained before
    // the next one, and blocked clients are served after EXEC.
    void execute_queued(Session& session, Call& call);
    // A command of a transaction or script is running.
    [[nodiscard]] bool is_nested() const { return depth_ != 0; }
    // What TIME tells: one moment for all commands of a transaction or script, so that what they compute from it agrees. It moves
    // on each second, so that a script that waits for a time ends.
    [[nodiscard]] std::int64_t moment_us();
    // A request of somebody else while a script runs for long: refused with BUSY, or run if it may be then. To be
    // called while a command runs, whose context stays as it is.
    void execute_while_busy(Session& session, Call& call);

    [[nodiscard]] const Session* running_session() const { return running_session_; }
    [[nodiscard]] Context& context() { return cx_; }

  private:
    Ran execute_checked(Session& session, Call& call);
    bool begin_simple_run(Session& session);
    [[nodiscard]] bool runs_as_simple(Session& session, const Call& call);
    [[nodiscard]] bool allows_simple_run(const Session& session) const;
    Ran execute_simple(Session& session, Call& call);
    Ran execute_prefixed(Session& session, Call& call, bool is_busy);
    bool refuse_browser(Session& session, const Call& call);
    void queue(Session& session, Call& call);
    void keep_lent();
    Error refuse_exec(Session& session, const Error& error);
    Ran reject(Session& session, Call& call, Error error);
    enum class Time : std::uint8_t { first, again, inside };
    [[nodiscard]] DueKeys due_keys_for(const Session& session, const Command& command) const;
    template <Time time>
    CallStart run(Context& cx, Session& session, Call& call);
    template <Time time>
    void run_deeper(Session& session, Call& call);
    Status run_with_keys(Context& cx, Session& session, const Call& call, bool is_admitted);
    void set_request(Context& cx, Session& session, const Call& call);
    void count(Session& session, Command& command, std::uint64_t took_ns, std::uint64_t errors_before);
    // Of a session, when a command begins.
    struct Before {
        std::uint64_t ticks;
        std::uint64_t errors;
        std::size_t output_bytes;
    };
    // Returns the nanoseconds that the command took, with those of its precomputation.
    std::uint64_t record(Session& session, Call& call, const Before& before, int db, std::uint64_t sliced_ns);
    void publish(Call& call, int db);
    void report_key_changes();
    void advance_time(std::uint64_t took_ns);
    void suspend(Session& session, Call& call);
    void begin_reply(Session& session);
    void end_reply(Session& session);

    Server& server_;
    Context cx_;
    Admission admission_;
    std::deque<Context> inner_;        // of commands inside the one that runs, by depth
    std::size_t depth_ = 0;            // how many of them are in use
    std::vector<Session*> borrowers_;  // whose transactions may hold calls of the batch that runs
    std::optional<Context> replay_;    // while a log is replayed
    bool replaying_ = false;           // a command of it runs, or of a primary's stream
    std::uint64_t lap_ = 0;            // when what runs began, in ticks: where what ran before it ended
    const Call* running_ = nullptr;
    const Session* running_session_ = nullptr;
    const Session* simple_session_ = nullptr;  // of the simple run; null: there is none
    bool checks_each_request_ = false;         // in that run: Admission::depends_on_request()
    bool is_observed_ = false;                 // in that run: AfterCommand::has_observers()
    TraceHooks traces_;
    Prefetcher prefetcher_;
    const Registry& registry_;
    const Command* prefix_command_ = nullptr;  // CONSISTENCY
    std::int64_t moment_us_ = 0;        // see moment_us(); 0 until a command inside of the running one asks
    std::int64_t browser_said_us_ = 0;  // when refuse_browser() last logged
};

// Inline, because RequestBatch calls it for every request.
inline void Dispatcher::resolve(Call& call, Command* command) const {
    call.command = command;
    call.is_simple = command != nullptr && command->is_simple_call(call.words.size());
    if (!call.is_simple) {
        call.is_simple_if_short = command != nullptr && command->is_simple_if_short(call.words.size());
        if (command == nullptr) return;
        if (!command->subcommands().empty() && call.words.size() > 1) {
            // An unknown subcommand leaves the container, which cannot run: admission reports that.
            if (Command* sub = command->subcommand(call.words[1])) call.command = command = sub;
        }
    }
    const auto first = static_cast<std::uint32_t>(command->first_key());
    if (first == 0 || first >= call.words.size()) return;
    call.first_key_at = first;
    call.first_key_hash = hash_key(call.words[first]);
}

}  // namespace keel
