// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/consistency_gate.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/cluster.h"
#include "conf/settings/replication.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespace.h"
#include "replication/node.h"
#include "server/fanout/fanout_service.h"
#include "server/request/consistency_prefix.h"
#include "server/server.h"

namespace keel {

namespace {

using Obstacle = repl::Watermarks::Obstacle;

constexpr ErrorText kLevelNeedsVoters{
    "ERR QUORUM and STRONG need `consistency-voters`: 1 on a single server, 3 or more in a group"};
constexpr ErrorText kLevelNeedsPrimary{"READONLY QUORUM and STRONG requests must be sent to the primary"};
constexpr ErrorText kLevelNeedsGroup{"NOREPLICAS QUORUM and STRONG need more voters than have joined the group"};
constexpr ErrorText kLevelNeedsMajority{"NOREPLICAS No majority of the voters responds"};
constexpr ErrorText kStrongNeedsAof{
    "NOREPLICAS STRONG needs a majority of voters that are connected, have `appendonly yes` and support CONSISTENCY"};

bool is_named(const Command& command, Bytes name) { return command.is(Flag::unqueued) && command.spec().name == name; }

// Invariant 2. A script can read and write keys that it does not declare.
bool has_level(const Command& command) {
    if (command.is(Flag::write) || command.is(Flag::readonly)) return true;
    if (command.spec().group == Group::scripting) return command.is(Flag::movablekeys);
    return is_named(command, "exec");
}

// The highest level among their namespaces. EXEC reads these keys, unless the client has chosen the level of its reads.
ConsistencyLevel level_of_watched_keys(const Keyspace& keyspace, const Session& session) {
    ConsistencyLevel level = ConsistencyLevel::eventual;
    if (NamespaceLevels::keys_for(session) == NamespaceLevels::Keys::written) return level;
    for (const WatchedKey& key : session.transaction->watched) {
        if (const Namespace* const space = keyspace.named_namespace(key.spot.db, key.spot.key))
            level = std::max(level, space->settings().level);
    }
    return level;
}

// A replica serves no part of a query over all shards. It passes the level on to the primaries.
bool is_coordinating_replica(Server& server, const Session& session, const Command& command) {
    if (!server.role.is_replica || server.fanout == nullptr || command.spec().fan_out == nullptr) return false;
    if (session.in_transaction() || server.fanout->sessions().request_of(session) != nullptr) return false;
    return command.spec().group == Group::search ||
           (command.is(Flag::may_fan_out) && server.settings.cluster.fanout_queries);
}

repl::Watermarks& watermarks_of(Server& server) { return server.replicator.node().consistency().watermarks(); }

}  // namespace

ConsistencyGate::ConsistencyGate(Server& server)
    : server_(server), reads_(server), evictable_writes_(server.keyspace, server.settings.memory, server.clock) {}

// ---- What a request asks for

ConsistencyLevel ConsistencyGate::default_level(const Session& session) const {
    if (session.consistency.level) return *session.consistency.level;
    const auto& levels = server_.settings.replication.user_levels;
    const auto found = levels.find(session.user_name());
    return found == levels.end() ? ConsistencyLevel::eventual : found->second;
}

Status ConsistencyGate::check_configuration(ConsistencyLevel level) const {
    const bool has_voters = server_.role.is_replica || server_.settings.replication.consistency_voters > 0;
    return level == ConsistencyLevel::eventual || has_voters ? Status{} : Status{kLevelNeedsVoters};
}

Status ConsistencyGate::check_prefix(const ConsistencyPrefix& prefix, const Call& call) {
    const Command* const command = call.command;
    if (command == nullptr || has_level(*command)) return {};
    if (command->name() == "cluster|fanout") return {};  // it passes the prefix on to the shards
    if (command->spec().name == kConsistencyCommand) return Error{"ERR CONSISTENCY cannot be a prefix of CONSISTENCY"};
    if (!is_named(*command, "multi"))
        return Error{
            fmt::format("ERR '{}' has no consistency level, as it neither reads nor writes keys", command->name())};
    // If MULTI could be refused for a token, the commands that follow it would run outside a transaction.
    if (prefix.token || prefix.max_age_ms)
        return Error{
            "ERR AFTER and MAXAGE cannot precede MULTI. Put them before EXEC, or a command of the transaction"};
    return {};
}

// Without the token. EXEC has no level of its own: its commands have one, and a transaction of administrative commands has none.
ConsistencyDemand ConsistencyGate::demand_of(const Session& session, const Call& call) const {
    const bool is_exec = is_named(*call.command, "exec");
    const Transaction* const transaction = session.in_transaction() ? session.transaction.get() : nullptr;
    ConsistencyDemand demand;
    if (is_exec && transaction == nullptr) return demand;
    const bool only_validates = is_exec && transaction->queue.size() == 0 && !transaction->watched.empty();
    if (!is_exec || only_validates) demand.level = default_level(session);
    if (const ConsistencyPrefix* const prefix = session.consistency.prefix) {
        demand.level = prefix->level.value_or(demand.level);
        demand.timeout_ms = prefix->timeout_ms;
        demand.max_age_ms = prefix->max_age_ms;
    }
    demand.level = std::max(demand.level, session.consistency.min_level);
    if (is_exec) demand.merge(transaction->consistency);
    return demand;
}

std::int32_t ConsistencyGate::timeout_of(const Session& session, const ConsistencyDemand& demand) const {
    if (demand.timeout_ms != 0) return demand.timeout_ms;
    const std::int32_t own_ms = session.consistency.timeout_ms;
    return own_ms != 0 ? own_ms : server_.settings.replication.consistency_timeout_ms;
}

// ---- Admission

Status ConsistencyGate::check_level(Session& session, const Call& call, ConsistencyLevel level) {
    switch (watermarks_of(server_).obstacle(level)) {
        case Obstacle::none: break;
        case Obstacle::not_primary: return redirect_to_primary(server_, session, call, kLevelNeedsPrimary);
        case Obstacle::no_voters: return kLevelNeedsVoters;
        case Obstacle::forming: return kLevelNeedsGroup;
        case Obstacle::no_majority: return kLevelNeedsMajority;
        case Obstacle::no_aof: return kStrongNeedsAof;
    }
    return {};
}

// Completes `demand` with the token's position.
Result<Ran> ConsistencyGate::check_demand(Session& session, const Call& call, ConsistencyDemand& demand) {
    const std::int32_t timeout_ms = timeout_of(session, demand);
    if (const ConsistencyPrefix* const prefix = session.consistency.prefix; prefix != nullptr && prefix->token) {
        KEEL_TRY(const auto position, reads_.position_in(*prefix->token));
        if (!position) return reads_.await_group(session, call, timeout_ms);
        ConsistencyDemand of_token;
        of_token.after = position;
        of_token.after_shard = reads_.shard_digest();
        demand.merge(of_token);
    }
    if (demand.level != ConsistencyLevel::eventual) {
        // During a planned failover, a read would become UNCERTAIN. It waits for the new primary, as a write does.
        const Pause& pause = server_.pause;
        if (pause.is_held_for(Pause::Reason::failover) || pause.is_held_for(Pause::Reason::shutdown) ||
            pause.spans_demotion()) {
            session.parked = Parked::paused;
            return Ran::parked;
        }
        Status available = check_level(session, call, demand.level);
        if (!available) {
            const bool forms_alone =
                server_.settings.replication.consistency_voters == 1 && available.error().is(kLevelNeedsGroup);
            if (forms_alone) return reads_.await_group(session, call, timeout_ms);  // just after the start
            return std::move(available).error();
        }
    }
    return demand.is_session_read() ? reads_.admit(session, call, demand, timeout_ms) : Result<Ran>{Ran::done};
}

Result<Ran> ConsistencyGate::admit(Session& session, Footprint& footprint) {
    const Call& call = footprint.call();
    ConsistencyState& state = session.consistency;
    session.holds_reply = false;
    resume(session);  // for raise()
    // WATCH of a key with a level clears is_eventual, which must stay clear until EXEC.
    const bool may_watch_levels = session.transaction != nullptr && server_.namespace_levels.any();
    if (state.prefix == nullptr && !session.in_transaction() && !may_watch_levels &&
        std::max(default_level(session), state.min_level) == ConsistencyLevel::eventual) {
        session.is_eventual = true;
        return Ran::done;
    }
    if (!has_level(*call.command)) return Ran::done;
    if (may_watch_levels && is_named(*call.command, "exec"))
        state.min_level = std::max(state.min_level, level_of_watched_keys(server_.keyspace, session));
    ConsistencyDemand demand = demand_of(session, call);
    if (demand.level != ConsistencyLevel::eventual && is_coordinating_replica(server_, session, *call.command))
        return Ran::done;
    Result<Ran> admitted = check_demand(session, call, demand);
    if (!admitted || *admitted == Ran::parked) return admitted;
    if (state.arrived_us != 0) [[unlikely]] {
        server_.stats.consistency.levels[static_cast<std::size_t>(demand.level)].wait_us +=
            static_cast<std::uint64_t>(server_.clock.steady_us() - std::exchange(state.arrived_us, 0));
    }
    if (session.in_transaction() && !call.command->is(Flag::unqueued)) {
        session.transaction->consistency.merge(demand);
    } else if (demand.level != ConsistencyLevel::eventual) {
        ++server_.stats.consistency.levels[static_cast<std::size_t>(demand.level)].requests;
        begin_request(session, demand);
        evictable_writes_.note(session, footprint);
    }
    return Ran::done;
}

Status ConsistencyGate::raise(Session& session, const Call& call, ConsistencyLevel level) {
    ConsistencyState& state = session.consistency;
    const ConsistencyLevel present = session.holds_reply ? state.request_level : ConsistencyLevel::eventual;
    if (level <= present) return {};
    KEEL_TRY(check_level(session, call, level));
    if (!session.holds_reply) {
        ++server_.stats.consistency.levels[static_cast<std::size_t>(level)].requests;
        ConsistencyDemand demand;
        if (state.prefix != nullptr) demand.timeout_ms = state.prefix->timeout_ms;
        state.request_timeout_ms = timeout_of(session, demand);
    }
    session.holds_reply = true;
    state.request_level = level;
    return {};
}

void ConsistencyGate::begin_request(Session& session, const ConsistencyDemand& demand) {
    session.holds_reply = true;
    session.consistency.request_level = demand.level;
    session.consistency.request_timeout_ms = timeout_of(session, demand);
    resume(session);
}

void ConsistencyGate::resume(Session& session) {
    session.consistency.reply_at = session.output_end();
    session.consistency.stream_position = server_.stream.position();
}

// ASK says that a key is not here, which is a read: on a deposed primary it could send the client to an outdated copy.
void ConsistencyGate::note_refusal(Session& session, const Call& call, Error& error) {
    session.consistency.arrived_us = 0;
    const bool was_blocked = std::exchange(session.holds_reply, false);
    if (!error.text().starts_with("ASK ") || !has_level(*call.command)) return;
    ConsistencyDemand demand = demand_of(session, call);
    if (was_blocked) demand.level = session.consistency.request_level;
    if (demand.level == ConsistencyLevel::eventual) return;
    if (Status available = check_level(session, call, demand.level); !available)
        error = std::move(available).error();
    else
        begin_request(session, demand);
}

// ---- Held replies

// Until then, the previous object is still correct for its prefixes.
void ConsistencyGate::follow_strong_namespaces() {
    if (server_.keyspace.changes.has_records()) return;  // an observer cannot be added now
    has_new_namespaces_ = false;
    std::vector<RecentWrites::Prefix> prefixes;
    for (const NamespaceSettings& space : server_.settings.namespaces.all) {
        if (space.level == ConsistencyLevel::strong) prefixes.push_back({space.db, space.prefix});
    }
    if (prefixes.empty()) return strong_writes_.reset();
    if (strong_writes_ != nullptr && strong_writes_->prefixes() == prefixes) return;
    strong_writes_ = std::make_unique<RecentWrites>(server_.keyspace, server_.stream, std::move(prefixes));
}

// As a replication offset. `end`: that of the stream's end.
std::uint64_t ConsistencyGate::last_change(const Call* call, int db, std::uint64_t end) {
    const bool is_covered = strong_writes_ != nullptr && call != nullptr && strong_writes_->covers(*call, db);
    if (!is_covered && recent_writes_ == nullptr)
        recent_writes_ = std::make_unique<RecentWrites>(server_.keyspace, server_.stream);
    const std::uint64_t changed = (is_covered ? strong_writes_ : recent_writes_)->last_change(call);
    const std::uint64_t position = server_.stream.position();
    return end - std::min(end, position - std::min(position, changed));
}

void ConsistencyGate::hold(Session& session, const Call* call) {
    if (session.parked == Parked::blocked) return;
    const ConsistencyState& state = session.consistency;
    session.holds_reply = false;
    if (session.output_end() <= state.reply_at) return;  // CLIENT REPLY OFF
    repl::Watermarks& watermarks = watermarks_of(server_);
    const ConsistencyLevel level = state.request_level;
    const std::uint64_t end = server_.replicator.node().history().offset() + server_.stream.waiting_bytes();
    repl::Watermark needed;
    if (server_.stream.position() != state.stream_position) {
        needed = watermarks.need_for_write(level, end);
        if (evictable_writes_.check(session)) ++server_.stats.consistency.evictable_writes;
    } else {
        const bool has_leases = server_.settings.replication.lease_reads;
        const bool needs_keys = has_leases || level == ConsistencyLevel::strong;
        needed = watermarks.need_for_read(level, end, needs_keys ? last_change(call, session.db_index, end) : end);
        if (has_leases && needed.memory <= end && server_.settings.replication.consistency_voters > 1)
            ++server_.stats.consistency.lease_reads;
    }
    if (watermarks.committed().covers(needed)) return;
    session.unconfirmed.add({state.reply_at, session.output_end(), needed, state.request_timeout_ms, level});
    // Output can be written before the next settle(), during a slow script.
    if (needed.epoch != epoch_) [[unlikely]] {
        epoch_ = needed.epoch;
        server_.clients.held_replies().set_committed(watermarks.committed());
    }
    has_held_ = true;
}

void ConsistencyGate::release_confirmed() {
    repl::Watermarks& watermarks = watermarks_of(server_);
    server_.stream.hand_over();
    watermarks.flush();
    epoch_ = watermarks.committed().epoch;
    server_.clients.held_replies().set_committed(watermarks.committed());
}

std::int64_t ConsistencyGate::next_timeout_us() const {
    const std::int64_t batch_end_us = watermarks_of(server_).batch_end_us();
    return std::min({reads_.next_timeout_us(), server_.clients.held_replies().next_timeout_us(),
                     batch_end_us != 0 ? batch_end_us : kNeverUs});
}

}  // namespace keel
