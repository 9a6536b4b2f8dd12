// SPDX-License-Identifier: BSD-3-Clause
//
// Command execution as features see it: for scripts, replay, and clients that were suspended. The Dispatcher
// (server/request/dispatch.h) implements it; requests from clients do not go through this interface.
#pragma once

#include <absl/functional/function_ref.h>

#include "protocol/base/result.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

// What the admission checks know of the running script.
struct ScriptState {
    bool may_write = true;
    bool allows_oom = false;
    bool may_cross_slots = false;
    bool is_replayed = false;  // from the primary or the AOF
    bool has_written = false;
    int slot = -1;  // of the keys that it has used; -1: none yet
};

// Why a command of the replication stream cannot run yet.
enum class StreamWait : std::uint8_t { none, read_view, pause, tier };

class Executor {
  public:
    // Looks the command up and hashes its first key. Changes nothing, and may run on any thread.
    virtual void resolve(Call& call) const = 0;
    // The same if the command (or its container) is already known; null: there is none.
    virtual void resolve(Call& call, Command* command) const = 0;
    // Prefetches the first keys and values of resolved calls that `session` is about to run.
    virtual void prefetch(std::span<Call> calls, const Session& session) = 0;

    // Admission checks (server/request/admission_table.h), for a known command with a valid number of arguments that is
    // about to run in database `db`.
    virtual Status admit_from_script(Session& client, const Call& call, int db, ScriptState& script) = 0;
    virtual StreamWait admit_from_stream(Session& primary, const Call& call, int db) = 0;
    // For the timeout of a blocked read that replies with data. The call is in the selected database.
    virtual Status admit_late_read(Session& session, const Call& call) = 0;
    // False if admit_from_stream() would now pass every command.
    [[nodiscard]] virtual bool may_delay_stream(const Session& primary) const = 0;
    // For such a call of a command that has CommandSpec::precompute: whether its values are large, and whether the stream
    // must wait (StreamWait::read_view) while its result is computed. It must be the stream's next command.
    [[nodiscard]] virtual bool may_precompute(const Call& call, int db) = 0;
    [[nodiscard]] virtual bool precompute_from_stream(Session& primary, const Call& call, int db,
                                                      bool is_in_transaction) = 0;

    // Before a write of a transaction or script: see server/memory/hole_closer.h.
    virtual void close_holes() = 0;

    // Runs a command of a script, without admission checks. The script's own context is preserved.
    virtual void run_from_script(Session& session, Call& call) = 0;
    // Runs the command of a suspended client again, if the admission checks allow it.
    virtual void execute_again(Session& session, Call& call) = 0;
    // Writes the reply of a suspended client, and counts its command as executed.
    virtual void answer_late(Session& session, absl::FunctionRef<void(Reply&)> write) = 0;

    // AOF replay. replay() runs a resolved command with a valid number of arguments, without statistics, events or
    // propagation. Requests of clients may run between two calls.
    virtual void begin_replay() = 0;
    virtual void replay(Session& session, Call& call) = 0;
    virtual void end_replay() = 0;
    // Runs a command of the replication stream: no admission checks and no propagation, but all other effects.
    virtual void apply(Session& session, Call& call) = 0;

    // Propagates and notifies changes that were made outside a command, such as expiry.
    virtual void drain_effects() = 0;
    // The command that is running; null between commands.
    [[nodiscard]] virtual const Call* running() const = 0;

  protected:
    ~Executor() = default;
};

}  // namespace keel
