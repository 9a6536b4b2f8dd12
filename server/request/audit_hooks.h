// SPDX-License-Identifier: BSD-3-Clause
//
// Reports the dispatcher's events to the audit log, with the client and the transaction or script that they belong to.
// The dispatcher calls these only from branches that an ordinary request does not take while the log is off.
#pragma once

#include <cstdint>

#include "server/acl/access_log.h"
#include "server/audit/audit_log.h"

namespace keel {

struct Server;

// `session` may be a script's own.
[[nodiscard]] AuditOrigin audit_origin(const Server& server, const Session& session, int db);

// The last error that the session was sent since it had `errors_before`; empty if there is none.
[[nodiscard]] Bytes error_replied_since(const Session& session, std::uint64_t errors_before);

[[gnu::noinline]] void audit_result(Server& server, const Session& session, const Call& call, int db,
                                    std::uint64_t errors_before);
[[gnu::noinline]] void audit_blocking(Server& server, const Session& session, const Call& call);
void audit_denial(Server& server, const Session& client, const Call& call, const acl::Refusal& refusal,
                  acl::Where where);

}  // namespace keel
