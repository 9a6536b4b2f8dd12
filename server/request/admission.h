// SPDX-License-Identifier: BSD-3-Clause
//
// Applies the admission table (admission_table.h) to the server: whether a request may run now, must wait, or is refused.
#pragma once

#include <utility>

#include "server/acl/access_log.h"
#include "server/request/admission_request.h"

namespace keel {

struct Server;

class Admission {
  public:
    explicit Admission(Server& server);

    // For a request of the session itself.
    template <admission::Origin kOrigin>
    [[nodiscard]] admission::Verdict check(Session& session, const Call& call);
    // After Verdict::refuse.
    [[nodiscard]] Error take_refusal() { return std::move(request_.refusal).error(); }

    // See Executor.
    [[nodiscard]] Status check_script(Session& client, const Call& call, int db, ScriptState& script);
    [[nodiscard]] bool may_delay_stream(const Session& primary) const;
    [[nodiscard]] StreamWait check_stream(Session& primary, const Call& call, int db);

    // The full ACL check. A refusal is NOPERM, and is recorded in ACL LOG and the audit log.
    Status look_up_rights(Session& session, const Call& call, acl::Where where);
    // A quick ACL check without effects. False does not mean that the request is denied.
    [[nodiscard]] static bool is_plainly_permitted(const Session& session, const Call& call);

    // See admission::Table.
    [[nodiscard]] bool admits_simple_commands(const Session& session) const;
    [[nodiscard]] bool depends_on_request(const Session& session) const;
    [[nodiscard]] bool admits_request(const Session& session, const Call& call) const;

  private:
    Server& server_;
    admission::Request request_;
    KeyList permit_keys_;  // of the request that look_up_rights() looks at
};

// A connection above `maxclients` may send only what a voter sends.
[[nodiscard]] Status check_reservation(Server& server, Session& session, const Call& call);
// The session's handshake has named a member of this server's voter list, and its current user may act as a voter.
[[nodiscard]] bool is_listed_voter(Server& server, const Session& session);

}  // namespace keel
