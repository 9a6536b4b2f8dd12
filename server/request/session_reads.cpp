// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/session_reads.h"

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/replication/stream_applier.h"
#include "server/script/scripting.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr ErrorText kMalformedToken{"ERR malformed session token. Pass a reply of CONSISTENCY TOKEN unchanged"};
constexpr ErrorText kForeignToken{
    "SESSIONLOST The session token comes from a removed shard, another group of voters or another cluster"};
constexpr ErrorText kTokensNeedVoters{"ERR session tokens and MAXAGE need `consistency-voters` on the primary"};
constexpr ErrorText kPrimaryLacksTokens{
    "ERR session tokens and MAXAGE need a primary that supports CONSISTENCY and has a formed group of voters"};
constexpr ErrorText kGroupNotFormed{"NOREPLICAS The group of voters has not formed"};
constexpr ErrorText kNotSynchronized{"TRYAGAIN This replica has not synchronized with its primary yet"};
constexpr ErrorText kUnknownShards{"TRYAGAIN This node does not know the shards of the session token yet"};
constexpr ErrorText kBehind{"TRYAGAIN This server did not reach AFTER or MAXAGE in time"};
constexpr ErrorText kShardChanged{"TRYAGAIN This server has changed its shard or group since the token was queued"};
constexpr ErrorText kLaterEpoch{"TRYAGAIN This server has not reached the epoch of the token"};
constexpr ErrorText kSessionLost{
    "SESSIONLOST A failover may have discarded data that this session has written or read"};

}  // namespace

Error redirect_to_primary(Server& server, Session& session, const Call& call, const ErrorText& otherwise) {
    if (server.replicator.asks_again()) return errors::kLoading;  // there is no other primary
    if (auto redirect = server.replicator.redirect_for(session)) return *std::move(redirect);
    if (!server.cluster) return otherwise;
    const bool reads_replica = std::exchange(session.reads_replica, false);
    Footprint footprint{server.keyspace, [&server](const Call& script) { return server.scripting->flags_of(script); }};
    footprint.describe(call, session.db_index, session.transaction.get());
    Status routed = server.cluster->router().check_again(session, footprint);
    session.reads_replica = reads_replica;
    if (routed) routed = server.cluster->router().check_role(session, Flag::write);  // a read needs the primary too
    return routed ? Error{otherwise} : std::move(routed).error();
}

// ---- Tokens

// Passes if this server has a group, or is about to.
Status SessionReads::check_group() {
    repl::Node& node = server_.replicator.node();
    if (node.consistency().has_unsupported_primary()) return kPrimaryLacksTokens;
    if (node.follows() || !node.consistency().group().empty()) return {};
    if (!node.voters().active()) return kTokensNeedVoters;
    return server_.settings.replication.consistency_voters > 1 ? Status{kGroupNotFormed} : Status{};
}

// Empty while no token can be compared with the data.
Bytes SessionReads::own_shard() {
    const Bytes group = server_.replicator.node().consistency().group();
    return server_.cluster && !group.empty() ? server_.cluster->shard_of_data() : group;
}

Status SessionReads::check_origin(const repl::SessionToken& token) {
    if (token.position_of(own_shard())) return {};
    if (!server_.cluster) return session_lost(kForeignToken);
    const auto& nodes = server_.cluster->rules().nodes().all();
    const auto is_named = [&token](const auto& entry) { return token.position_of(entry.second->shard).has_value(); };
    if (std::any_of(nodes.begin(), nodes.end(), is_named)) return {};
    // A node that has just joined learns the shard ids with the first heartbeats. Until then a node's id stands in.
    const auto lacks_id = [](const auto& entry) { return entry.second->shard == entry.second->id; };
    return std::any_of(nodes.begin(), nodes.end(), lacks_id) ? Error{kUnknownShards} : session_lost(kForeignToken);
}

Result<std::optional<repl::LogEnd>> SessionReads::position_in(Bytes token_text) {
    repl::SessionToken token;
    if (!token.add(token_text)) return kMalformedToken;
    KEEL_TRY(check_group());
    const Bytes shard = own_shard();
    if (shard.empty()) return std::optional<repl::LogEnd>{};
    KEEL_TRY(check_origin(token));
    return std::optional{token.position_of(shard).value_or(repl::LogEnd{})};
}

Error SessionReads::session_lost(const ErrorText& why) {
    ++server_.stats.consistency.sessions_lost;
    return why;
}

Result<std::string> SessionReads::token_for(const Session& session, std::span<const Bytes> others) {
    repl::Node& node = server_.replicator.node();
    repl::SessionToken token;
    // A later position would hide a lost one, so each is checked before it is merged.
    for (const Bytes other : others) {
        KEEL_TRY(const auto position, position_in(other));
        if (position && reach(*position, repl::kLongAgoUs) == repl::Reach::lost) return session_lost(kSessionLost);
        if (position && position->epoch > node.log_end().epoch) return kLaterEpoch;
        if (!token.add(other)) return kMalformedToken;
    }
    KEEL_TRY(check_group());
    const Bytes shard = own_shard();
    repl::LogEnd end = node.log_end();
    if (shard.empty() || end.epoch == 0) return node.follows() ? kNotSynchronized : kGroupNotFormed;
    if (server_.replicator.take_lost_write(session)) return session_lost(kSessionLost);
    if (!node.follows()) end.offset += server_.stream.waiting_bytes();
    end.offset -= server_.replicator.applier().queued_bytes();
    token.raise(shard, end);
    return token.text();
}

// ---- Waiting

// None: the position is reached, but the data may be too old.
std::optional<repl::Reach> SessionReads::reach(const repl::LogEnd& after, std::int64_t fresh_us) {
    repl::Node& node = server_.replicator.node();
    repl::Consistency& consistency = node.consistency();
    if (own_shard().empty()) return repl::Reach::behind;
    repl::Reach found = after.epoch == 0 ? repl::Reach::reached : consistency.locate(after);
    if (found == repl::Reach::behind && !node.follows() && after.epoch == node.log_end().epoch) {
        const bool is_written = after.offset <= node.log_end().offset + server_.stream.waiting_bytes();
        found = is_written ? repl::Reach::reached : repl::Reach::lost;
    }
    const auto visible = server_.replicator.applier().queue().visible();
    if (found == repl::Reach::reached && visible && after.offset > visible->offset) return repl::Reach::behind;
    if (found != repl::Reach::reached || fresh_us == repl::kLongAgoUs) return found;
    if (consistency.freshness().fresh_us() >= fresh_us)
        return visible && visible->fresh_us < fresh_us ? std::nullopt : std::optional{found};
    consistency.freshness().request(fresh_us);
    return std::nullopt;
}

bool SessionReads::has_unserved_position(const repl::SessionToken& token) {
    const Bytes own = own_shard();
    return std::any_of(token.positions().begin(), token.positions().end(), [&](const auto& entry) {
        return !own.starts_with(entry.first) && served_.position_of(entry.first) < entry.second;
    });
}

Result<Ran> SessionReads::admit(Session& session, const Call& call, const ConsistencyDemand& demand,
                                std::int32_t timeout_ms) {
    KEEL_TRY(check_group());
    if (demand.after && demand.after_shard != shard_digest() && !own_shard().empty()) return kShardChanged;
    const bool is_first_try = session.consistency.arrived_us == 0;
    const std::int64_t arrived_us = is_first_try ? server_.clock.steady_us() : session.consistency.arrived_us;
    const std::int64_t max_age_us = std::int64_t{1000} * demand.max_age_ms.value_or(0);
    std::int64_t fresh_us = demand.max_age_ms ? arrived_us - max_age_us : repl::kLongAgoUs;
    if (server_.cluster && server_.role.is_replica) {
        const bool is_importing = session.asking != Asking::no;
        fresh_us = std::max(fresh_us, is_importing ? arrived_us : server_.cluster->slots_changed_us());
    }
    repl::SessionToken token;
    const ConsistencyPrefix* const prefix = session.consistency.prefix;
    const bool may_have_left = server_.cluster && prefix != nullptr && prefix->token && token.add(*prefix->token) &&
                               has_unserved_position(token);
    if (may_have_left) fresh_us = arrived_us;
    const repl::LogEnd after = demand.after.value_or(repl::LogEnd{});
    const auto found = reach(after, fresh_us);
    if (found == repl::Reach::lost) return session_lost(kSessionLost);
    if (found == repl::Reach::reached) {
        if (may_have_left) {
            if (served_.positions().size() > repl::SessionToken::kMaxShards) served_ = {};
            for (const auto& [shard, position] : token.positions()) served_.raise(shard, position);
        }
        // Refreshes early, so that a steady load never waits.
        if (max_age_us > 0) static_cast<void>(reach({}, arrived_us - max_age_us / 2));
        return Ran::done;
    }
    if (is_first_try) ++server_.stats.consistency.stale_reads;
    session.consistency.arrived_us = arrived_us;
    return defer(session, call, {session.id, arrived_us + std::int64_t{1000} * timeout_ms, after, fresh_us});
}

Result<Ran> SessionReads::await_group(Session& session, const Call& call, std::int32_t timeout_ms) {
    std::int64_t& arrived_us = session.consistency.arrived_us;
    if (arrived_us == 0) arrived_us = server_.clock.steady_us();
    return defer(session, call, {session.id, arrived_us + std::int64_t{1000} * timeout_ms, {}, repl::kLongAgoUs});
}

Result<Ran> SessionReads::defer(Session& session, const Call& call, Deferred wait) {
    if (server_.clock.steady_us() >= wait.deadline_us) {
        const bool has_group = !own_shard().empty();
        if (!has_group && !server_.role.is_replica) return kGroupNotFormed;
        ++server_.stats.consistency.stale_reads_refused;
        return redirect_to_primary(server_, session, call, has_group ? kBehind : kNotSynchronized);
    }
    // Unlike a deferred client, a blocked one is noticed when it disconnects.
    server_.waiters.suspend(session, {.reason = WaitReason::session_read, .ends_on_role_change = false});
    wait.shard_digest = shard_digest();
    deferred_.push_back(wait);
    return Ran::parked;
}

void SessionReads::readmit_ready() {
    const std::int64_t now_us = server_.clock.steady_us();
    const bool has_group = check_group().has_value();
    const std::size_t shard = shard_digest();
    std::erase_if(deferred_, [&](const Deferred& wait) {
        if (server_.clients.find(wait.session_id) == nullptr) return true;
        const bool is_behind = reach(wait.after, wait.fresh_us).value_or(repl::Reach::behind) == repl::Reach::behind;
        if (has_group && is_behind && wait.shard_digest == shard && now_us < wait.deadline_us) return false;
        server_.waiters.readmit(wait.session_id);
        return true;
    });
}

std::int64_t SessionReads::next_timeout_us() const {
    std::int64_t next_us = kNeverUs;
    for (const Deferred& wait : deferred_) next_us = std::min(next_us, wait.deadline_us);
    return next_us;
}

}  // namespace keel
