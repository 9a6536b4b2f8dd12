// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that a request runs: itself, the queue for EXEC, or none if it is only queued.
#pragma once

#include "protocol/base/number.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

// Calls visit(int db, const Call&), with the database that is selected by then.
template <typename F>
void each_call_of(const Session& session, const Call& request, int databases, F&& visit) {
    int db = session.db_index;
    if (!session.in_transaction()) return visit(db, request);
    if (request.command->name() != "exec" || session.transaction->aborted || session.transaction->broken) return;
    const auto visit_queued = [&](const Call& call) {
        visit(db, call);
        const std::int64_t index = call.command->name() == "select" ? parse_integer(call.words[1]).value_or(-1) : -1;
        if (index >= 0 && index < databases) db = static_cast<int>(index);
    };
    for (const Call& call : session.transaction->queue.kept()) visit_queued(call);
    for (const Call* const call : session.transaction->queue.lent()) visit_queued(*call);
}

}  // namespace keel
