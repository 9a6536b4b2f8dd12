// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/write_gate.h"

#include <algorithm>

#include "datatypes/keyspace/feed_keys.h"
#include "server/server.h"

namespace keel {

bool WriteGate::must_wait(Footprint& footprint) {
    const Flag flags = footprint.flags();
    if (!footprint.runs() || !has(flags, Flag::write | Flag::may_replicate)) return false;
    ReadViewState& views = server_.keyspace.views;
    if (views.is_buffer_full) {
        const bool has_writing_script = has(flags, Flag::runs_script) && footprint.writes_undeclared_keys();
        if (has_writing_script || (!footprint.written_keys().empty() && server_.evictor.over_limit())) {
            views.has_waiting_writer = true;
            return true;
        }
    }
    return !prepare_keys(footprint);
}

bool WriteGate::prepare_keys(Footprint& footprint) {
    return std::ranges::all_of(footprint.written_keys(), [this](const Footprint::WrittenKey& key) {
        Database& db = server_.keyspace.db(key.db);
        return db.prepare_write(key.name) && prepare_feed_for_write(db, key.name);
    });
}

void WriteGate::defer(Session& session) {
    ++server_.stats.write_delays;
    server_.waiters.defer(session, WaitReason::read_view);
}

bool WriteGate::has_release() const { return seen_releases_ != server_.keyspace.views.releases; }

bool WriteGate::resume_writers() {
    if (!has_release()) return false;
    seen_releases_ = server_.keyspace.views.releases;
    server_.waiters.readmit_all(WaitReason::read_view);
    return true;
}

}  // namespace keel
