// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/admission.h"

#include "replication/node.h"
#include "server/acl/access.h"
#include "server/acl/replication_access.h"
#include "server/cluster/cluster_node.h"
#include "server/namespaces/change_feeds.h"
#include "server/request/admission_table.h"
#include "server/request/audit_hooks.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/sites/site_service.h"
#include "server/stores/backing_stores.h"

namespace keel {

using admission::Checks;
using admission::Origin;
using admission::Verdict;

Admission::Admission(Server& server)
    : server_(server),
      request_(server.keyspace, [&server](const Call& call) { return server.scripting->flags_of(call); }) {}

template <Origin kOrigin>
Verdict Admission::check(Session& session, const Call& call) {
    request_.footprint.describe(call, session.db_index, session.transaction.get());
    if (kOrigin == Origin::client) request_.is_out_of_memory = false;
    return Checks::check<kOrigin>(server_, session, call, request_);
}
template Verdict Admission::check<Origin::client>(Session&, const Call&);
template Verdict Admission::check<Origin::busy_client>(Session&, const Call&);
template Verdict Admission::check<Origin::exec>(Session&, const Call&);
template Verdict Admission::check<Origin::resumed>(Session&, const Call&);

Status Admission::check_script(Session& client, const Call& call, int db, ScriptState& script) {
    request_.footprint.describe(call, db, nullptr);
    request_.script = &script;
    if (Checks::check<Origin::script>(server_, client, call, request_) == Verdict::pass) [[likely]]
        return {};
    return take_refusal();
}

bool Admission::may_delay_stream(const Session& primary) const {
    return Checks::has_active_row<Origin::replication>(server_, primary);
}

StreamWait Admission::check_stream(Session& primary, const Call& call, int db) {
    request_.footprint.describe(call, db, nullptr);
    const Verdict verdict = Checks::check<Origin::replication>(server_, primary, call, request_);
    KEEL_CHECK(verdict != Verdict::refuse);
    return verdict == Verdict::wait ? request_.stream_wait : StreamWait::none;
}

Status Admission::look_up_rights(Session& session, const Call& call, acl::Where where) {
    if (!session.authenticated && !call.command->is(Flag::no_auth)) return errors::kNoAuth;
    acl::Refusal refusal{acl::Denied::command};
    if (session.rights != nullptr) [[likely]] {
        const bool selects = session.in_transaction() && session.transaction->selected >= 0;
        int db = selects ? session.transaction->selected : session.db_index;
        if (where == acl::Where::lua) db = server_.scripting->runner.selected_db();
        acl::Request request{*call.command, call.words, permit_keys_, db};
        refusal = acl::check_request(server_.access, *session.rights, request);
        if (refusal.what == acl::Denied::no) [[likely]]
            return {};
    }
    audit_denial(server_, session, call, refusal, where);
    return acl::refused(server_.access, session, call, refusal, where);
}

bool Admission::is_plainly_permitted(const Session& session, const Call& call) {
    return call.command != nullptr && call.command->spec().arity.accepts(call.words.size()) &&
           admission::has_plain_permission(session, call);
}

bool Admission::admits_simple_commands(const Session& session) const {
    return Checks::admits_simple_run(server_, session);
}

bool Admission::depends_on_request(const Session& session) const {
    return Checks::checks_simple_calls(server_, session);
}

bool Admission::admits_request(const Session& session, const Call& call) const {
    return Checks::admits_simple_call(server_, session, call);
}

bool is_listed_voter(Server& server, const Session& session) {
    const repl::Replica* const replica = server.replicator.node().replicas().find(session.id);
    const repl::VoterGroup& group = server.replicator.node().voters();
    return replica != nullptr && group.has_list() && group.record().voters.find(replica->voter) != nullptr &&
           acl::granted_replication_access(server.access, *session.rights) == acl::ReplicationAccess::voter;
}

Status check_reservation(Server& server, Session& session, const Call& call) {
    const Bytes name = call.command != nullptr ? Bytes{call.command->name()} : Bytes{};
    if (name == "auth") return {};
    if (session.authenticated && name == "replconf") {
        constexpr auto kVoter = acl::ReplicationAccess::voter;
        if (acl::required_replication_access(*call.command, call.words) == kVoter &&
            acl::granted_replication_access(server.access, *session.rights) == kVoter &&
            session.rights->may_run(*call.command))
            session.reservation = Reservation::voter;
        return {};
    }
    if (session.authenticated && name == "psync" && session.reservation == Reservation::voter) return {};
    // The replication handshake begins with PING. A voter continues after the error.
    if (name != "ping") session.close_after_reply = true;
    return errors::kTooManyClients;
}

}  // namespace keel
