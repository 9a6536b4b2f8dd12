// SPDX-License-Identifier: BSD-3-Clause
//
// Admission checks ("gates"): whether a request may run now. Each gate lets the request pass, refuses it with an error,
// or parks the session. Their order is the list in Admission::check().
//
// Invariants:
//   1. A request that is refused or parked has changed no data.
//   2. If admits_simple_commands() and admits_request() hold for a simple call, check() would pass it without any effect.
//      So a new gate also needs a test in one of those two.
#pragma once

#include <cstdint>
#include <utility>

#include "server/acl/access_log.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

enum class Verdict : std::uint8_t { pass, refuse, park };

[[nodiscard]] inline bool is_exec(const Command& command) {
    return command.is(Flag::unqueued) && command.spec().name == "exec";
}

class Admission {
  public:
    explicit Admission(Server& server) : server_(server) {}

    [[nodiscard]] Verdict check(Session& session, Call& call);
    // The shorter list for other clients during a slow script. It ends with BUSY, and never parks.
    [[nodiscard]] Verdict check_while_busy(Session& session, Call& call);
    // After Verdict::refuse.
    [[nodiscard]] Error take_refusal() { return std::move(refusal_).error(); }

    // The ACL check alone: see Executor::permit().
    Status permit(Session& session, const Call& call, acl::Where where);
    // A quick ACL check without effects. False does not mean that the request is denied.
    [[nodiscard]] static bool is_plainly_permitted(const Session& session, const Call& call);
    // The session's next request waits until there is memory for it.
    void wait_for_room(Session& session);

    // ---- Simple commands (Command::is_simple_call). These have no effects, and false means only: use check(). ----

    // The checks of the session and the server, whose result no simple command changes.
    [[nodiscard]] bool admits_simple_commands(const Session& session) const;
    // Whether admits_request() can be false: for a restricted user, in cluster mode, with maxmemory or key loading.
    [[nodiscard]] bool depends_on_request(const Session& session) const;
    [[nodiscard]] bool admits_request(const Session& session, const Call& call) const;

  private:
    // The request is run again when the session resumes.
    static Verdict park(Session& session, Parked why) {
        session.parked = why;
        return Verdict::park;
    }
    Verdict refuse(Error error);
    // The first verdict of these gates that is not to pass.
    template <auto... kGates>
    Verdict ask(Session& session, Call& call);
    Verdict gate_known(Session& session, Call& call);
    Verdict gate_arity(Session& session, Call& call);
    Verdict gate_authenticated(Session& session, Call& call);
    Verdict gate_protected(Session& session, Call& call);
    Verdict gate_queueable(Session& session, Call& call);
    Verdict gate_permitted(Session& session, Call& call);
    Verdict gate_locked_keys(Session& session, Call& call);
    Verdict gate_slot(Session& session, Call& call);
    Verdict gate_memory(Session& session, Call& call);
    Verdict gate_disk(Session& session, Call& call);
    Verdict gate_subscribed(Session& session, Call& call);
    Verdict gate_loading(Session& session, Call& call);
    Verdict gate_paused(Session& session, Call& call);
    Verdict gate_replica(Session& session, Call& call);
    Verdict gate_values(Session& session, Call& call);
    Verdict gate_consistency(Session& session, Call& call);
    Verdict gate_busy(Session& session, Call& call);
    // The rest of a gate, if its first test does not pass the request.
    Verdict check_reservation(Session& session, Call& call);
    Verdict check_protected(Session& session, Call& call);
    Verdict check_rights(Session& session, Call& call);
    Verdict check_locked_keys(Session& session, Call& call);
    Verdict check_slot(Session& session, Call& call);
    Verdict check_memory(Session& session, Call& call);
    Verdict check_disk(Session& session, Call& call);
    Verdict check_subscribed(Call& call);
    Verdict check_loading(Call& call);
    Verdict check_paused(Session& session, Call& call);
    Verdict check_replica(Session& session, Call& call);
    Verdict check_values(Session& session, Call& call);
    Verdict check_consistency(Session& session, Call& call);

    Status look_up_rights(Session& session, const Call& call, acl::Where where);
    [[nodiscard]] bool lacks_memory(const Call& call) const;
    [[nodiscard]] bool needs_loading(const Session& session, const Call& call) const;
    [[nodiscard]] bool deletes_from_disk(const Session& session, const Call& call) const;
    enum class Need : std::uint8_t { no, may, must };
    [[nodiscard]] Need need_of_memory(const Session& session, const Call& call) const;
    [[nodiscard]] Flag wanted_flags(const Session& session, const Call& call) const;

    Server& server_;
    Status refusal_{};     // of the gate that refused last
    KeyList permit_keys_;  // of the request that permit() looks at
};

}  // namespace keel
