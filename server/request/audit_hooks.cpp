// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/audit_hooks.h"

#include "server/script/scripting.h"
#include "server/server.h"
#include "server/stores/backing_stores.h"

namespace keel {

AuditOrigin audit_origin(const Server& server, const Session& session, int db) {
    const script::Runner& runner = server.scripting->runner;
    if (runner.is_own(session)) return runner.audit_origin(db);
    return {.client = session, .db = db, .via = session.deny_blocking ? "exec" : ""};
}

Bytes error_replied_since(const Session& session, std::uint64_t errors_before) {
    if (session.reply.errors_written() == errors_before) return {};
    return session.reply.last_error().empty() ? "ERR" : session.reply.last_error();
}

void audit_result(Server& server, const Session& session, const Call& call, int db, std::uint64_t errors_before) {
    if (!server.audit.is_on()) return;
    Bytes error = error_replied_since(session, errors_before);
    // Other errors in the reply of EXEC are those of its commands.
    if (!error.empty() && call.command->is(Flag::runs_queue) && error != errors::kExecAbort.text &&
        error != errors::kExecWithoutMulti.text)
        error = {};
    server.audit.record_result(audit_origin(server, session, db), call, error,
                               server.stores ? server.stores->take_commit() : nullptr);
}

void audit_blocking(Server& server, const Session& session, const Call& call) {
    server.audit.record_blocking(audit_origin(server, session, session.db_index), call);
}

void audit_denial(Server& server, const Session& client, const Call& call, const acl::Refusal& refusal,
                  acl::Where where) {
    const script::Runner& runner = server.scripting->runner;
    server.audit.record_denial(where == acl::Where::lua ? runner.audit_origin(runner.selected_db())
                                                        : audit_origin(server, client, client.db_index),
                               call, refusal);
}

}  // namespace keel
