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
    deferred_[session.id] = session.commands;
    server_.waiters.defer(session, WaitReason::read_view);
}

bool WriteGate::has_deferred(const Session& session) const {
    const auto found = deferred_.find(session.id);
    return found != deferred_.end() && found->second == session.commands;
}

bool WriteGate::has_queued_writer() {
    forget_finished_requests();
    return std::ranges::any_of(deferred_, [this](const auto& one) {
        const Session& session = *server_.clients.find(one.first);
        const bool is_postponed = session.parked == Parked::output && session.output.bytes() == 0;
        return ClientSet::is_queued(session) || is_postponed;
    });
}

void WriteGate::forget_finished_requests() {
    std::erase_if(deferred_, [this](const auto& one) {
        const Session* const session = server_.clients.find(one.first);
        return session == nullptr || session->commands != one.second;
    });
}

bool WriteGate::has_release() const { return seen_releases_ != server_.keyspace.views.releases; }

bool WriteGate::resume_writers() {
    if (!has_release()) return false;
    seen_releases_ = server_.keyspace.views.releases;
    forget_finished_requests();
    server_.waiters.readmit_all(WaitReason::read_view);
    return true;
}

}  // namespace keel
