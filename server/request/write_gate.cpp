// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/write_gate.h"

#include "server/server.h"
#include "server/storage/migration_write_set.h"

namespace keel {

bool WriteGate::must_wait(Session& session, const Call& call) {
    const Command& command = *call.command;
    const bool is_queued = session.in_transaction() && !command.is(Flag::unqueued);
    if (is_queued || command.is(Flag::readonly) || command.name() == "watch") return false;
    const WriteSet writes = write_set_of(*server_.scripting, server_.keyspace, session, call);
    Keyspace& keyspace = server_.keyspace;
    bool is_ready = true;
    if (keyspace.views.is_buffer_full &&
        (writes.has_script || (!writes.keys.empty() && server_.evictor.over_limit()))) {
        keyspace.views.has_waiting_writer = true;
        is_ready = false;
    }
    const int first_db = writes.changes_database ? 0 : session.db_index;
    const int last_db = writes.changes_database ? keyspace.count() - 1 : session.db_index;
    for (const Bytes name : writes.keys) {
        const Key key{name};
        for (int db = first_db; db <= last_db && is_ready; ++db) is_ready = keyspace.db(db).prepare_write(key);
    }
    return !is_ready;
}

bool WriteGate::defer(Session& session, const Call& call) {
    if (!must_wait(session, call)) return false;
    ++server_.stats.write_delays;
    server_.waiters.defer(session, WaitReason::read_view);
    return true;
}

bool WriteGate::has_release() const { return seen_releases_ != server_.keyspace.views.releases; }

bool WriteGate::resume_writers() {
    if (!has_release()) return false;
    seen_releases_ = server_.keyspace.views.releases;
    server_.waiters.readmit_all(WaitReason::read_view);
    return true;
}

}  // namespace keel
