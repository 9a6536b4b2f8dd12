// SPDX-License-Identifier: BSD-3-Clause
//
// The rows of the admission table. Their order is in admission_table.h. A row has:
//
//     kOrigins                        the origins that it checks
//     is_active(server, session)      whether its state restricts any request of the session now, or else
//     applies_to(call)                whether the command alone calls for it; never true for a simple command
//     check<origin>(server, ...)      the verdict, if one of those two is true
//     passes_simple(server, ...)      optional: true if check() would pass a simple command without any effect.
//                                     An active row without it ends the simple run
//
// `server` is the Server, or a test's substitute with the members that the rows use.
//
// Invariant: a request that is refused or waits has changed no data.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/acl.h"
#include "conf/settings/memory.h"
#include "conf/settings/replication.h"
#include "conf/settings/tier.h"
#include "datatypes/command/growth.h"
#include "protocol/base/memory_use.h"
#include "server/acl/access_log.h"
#include "server/acl/user.h"
#include "server/audit/audit_log.h"
#include "server/cluster/slot_router.h"
#include "server/core/cold_keys.h"
#include "server/core/shares.h"
#include "server/core/waiters.h"
#include "server/memory/reclaimer.h"
#include "server/namespaces/feed_growth.h"
#include "server/namespaces/namespace_levels.h"
#include "server/namespaces/namespace_limits.h"
#include "server/replication/older_voters.h"
#include "server/request/admission_request.h"
#include "server/request/partial_flushes.h"
#include "server/request/port_rules.h"
#include "server/session/pause.h"
#include "server/tier/tier.h"

namespace keel::admission {

inline constexpr Origin kConnection = Origin::client | Origin::busy_client;

inline constexpr ErrorText kReadOnlyScript{"ERR Write commands are not allowed from read-only scripts."};
inline constexpr ErrorText kStaleInScript{"ERR Can not execute the command on a stale replica"};

// The ACL checks that suffice for most requests. False does not mean that the request is denied.
[[nodiscard]] inline bool has_plain_permission(const Session& session, const Call& call) {
    const acl::User* const user = session.rights.get();
    return user != nullptr &&
           (user->unrestricted() || user->may_always(*call.command) || user->may_at_once(*call.command, call.words) ||
            user->allows_single_key(*call.command, call.words));
}

// A voter that cannot accept writes says so instead of OOM or MISCONF, which would keep its clients from the successor.
[[nodiscard]] bool belongs_on_other_voter(const auto& server) {
    return server.settings.replication.consistency_voters > 0 && server.replicator.restricts() &&
           server.replicator.refusal_of_writes() != nullptr;
}

// Half a script is worse than one write too many. A replayed script has already run on the primary.
template <Origin kOrigin>
[[nodiscard]] bool must_finish_script(const Request& request) {
    return kOrigin == Origin::script && (request.script->has_written || request.script->is_replayed);
}

// ---- The connection and the command

struct ListeningPort {
    static constexpr Origin kOrigins = kConnection;
    static bool is_active(const auto& /*server*/, const Session& session) { return session.port != ClientPort::own; }
    static bool passes_simple(auto& /*server*/, const Session& session, const Call& call) {
        return session.port == ClientPort::primary && !session.move->is_stopped && !session.move->is_notified &&
               call.command->spec().group != Group::connection;
    }
    template <Origin kOrigin>
    static Verdict check(auto& /*server*/, Session& session, Request& request) {
        return check_client_port(session, request, kOrigin == Origin::client);
    }
};

struct Authentication {
    static constexpr Origin kOrigins = kConnection;
    static bool is_active(const auto& /*server*/, const Session& session) {
        return !session.authenticated || session.reservation != Reservation::none;
    }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (session.reservation != Reservation::none)
            return request.verdict_of(check_reservation(server, session, request.call()));
        const Command* const command = request.call().command;
        return command != nullptr && command->is(Flag::no_auth) ? Verdict::pass : request.refuse(errors::kNoAuth);
    }
};

inline constexpr ErrorText kDisconnected{"ERR The client has disconnected"};

// A request over a ceiling waits. An error would let later writes of a pipeline overtake it.
struct UserCeiling {
    static constexpr Origin kOrigins = Origin::client;
    static bool is_active(const auto& /*server*/, const Session& session) { return session.has_ceiling; }
    static bool passes_simple(auto& /*server*/, const Session& session, const Call& /*call*/) {
        return !session.share.of->may_be_in_debt();
    }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const Call& call = request.call();
        Share& share = *session.share.of;
        if (session.share.is_shard_link || !share.must_wait(session, call)) return Verdict::pass;
        // The user's other connections keep it in debt, so a sliced command would miss each of its turns, and a write
        // each pause that the readers of its key make for it.
        const bool has_turn = server.precomputations.has_turn(session) || server.write_gate.has_deferred(session);
        if (has_turn && share.owes_turn_to(session)) return Verdict::pass;
        const bool is_read = call.command != nullptr && call.command->is(Flag::readonly) && !session.in_transaction();
        if (session.is_unreachable && is_read) return request.refuse(kDisconnected);
        share.park(session, /*misses_turn=*/has_turn);
        return Verdict::wait;
    }
};

// Without the wait, the command might have blocked, and ended with its connection. Now it could take a later element. The
// requests behind it may depend on it, so they are dropped too.
struct DepartedClient {
    static constexpr Origin kOrigins = Origin::client;
    static bool applies_to(const Call& call) { return call.command->is(Flag::blocking); }
    static bool has_block_option(const Call& call) {
        for (std::size_t i = 1; i < call.words.size() && !equal_nocase(call.words[i], "streams"); ++i) {
            if (equal_nocase(call.words[i], "block")) return true;
            if (equal_nocase(call.words[i], "group")) i += 2;
        }
        return false;
    }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const bool may_pop = request.command().is(Flag::write) && !session.in_transaction();
        if (!may_pop || !server.clients.has_left_while_waiting(session)) return Verdict::pass;
        if (request.command().spec().name == "xreadgroup" && !has_block_option(request.call())) return Verdict::pass;
        session.close_after_reply = true;
        return request.refuse(kDisconnected);
    }
};

// Scripts and the replication stream report these errors in their own words.
struct Syntax {
    static constexpr Origin kOrigins = kConnection;
    static bool lacks_subcommand(const Call& call) {
        return !call.command->subcommands().empty() && call.words.size() > 1 && call.command->parent() == nullptr;
    }
    static bool applies_to(const Call& call) {
        return call.command == nullptr || lacks_subcommand(call) ||
               !call.command->spec().arity.accepts(call.words.size());
    }
    template <Origin>
    static Verdict check(auto& /*server*/, Session& /*session*/, Request& request) {
        const Call& call = request.call();
        if (call.command == nullptr) return request.refuse(errors::unknown_command(call.words));
        if (lacks_subcommand(call))
            return request.refuse(errors::unknown_subcommand(call.command->name(), call.words[1]));
        return request.refuse(errors::wrong_arity(call.command->name()));
    }
};

struct ProtectedCommand {
    static constexpr Origin kOrigins = Origin::client;
    static bool applies_to(const Call& call) { return call.command->is(Flag::is_protected); }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const bool is_module = request.command().name().starts_with("module");
        const Protected setting = is_module ? server.settings.acl.module_command : server.settings.acl.debug_command;
        const bool is_local = session.unix_socket || session.loopback;
        if (setting == Protected::yes || (setting == Protected::local && is_local)) return Verdict::pass;
        return request.refuse(errors::protected_command(is_module ? "MODULE" : "DEBUG",
                                                        is_module ? "enable-module-command" : "enable-debug-command"));
    }
};

struct OpenTransaction {
    static constexpr Origin kOrigins = kConnection;
    static bool is_active(const auto& /*server*/, const Session& session) { return session.in_transaction(); }
    template <Origin>
    static Verdict check(auto& /*server*/, Session& /*session*/, Request& request) {
        return request.command().is(Flag::no_multi) ? request.refuse(errors::kNotInsideMulti) : Verdict::pass;
    }
};

struct Permissions {
    static constexpr Origin kOrigins = kConnection | Origin::exec | Origin::script | Origin::resumed;
    static bool is_active(const auto& /*server*/, const Session& session) {
        return session.rights == nullptr || !session.rights->unrestricted() || !session.authenticated;
    }
    static bool passes_simple(auto& /*server*/, const Session& session, const Call& call) {
        return has_plain_permission(session, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (session.authenticated && has_plain_permission(session, request.call())) return Verdict::pass;
        acl::Where where = session.in_transaction() ? acl::Where::multi : acl::Where::toplevel;
        if (kOrigin == Origin::exec) where = acl::Where::exec;
        if (kOrigin == Origin::script) where = acl::Where::lua;
        return request.verdict_of(server.dispatcher.check_permissions(session, request.call(), where));
    }
};

struct ReadOnlyScript {
    static constexpr Origin kOrigins = Origin::script;
    static bool applies_to(const Call& call) { return call.command->is(Flag::write | Flag::may_replicate); }
    template <Origin>
    static Verdict check(auto& /*server*/, Session& /*session*/, Request& request) {
        return request.script->may_write ? Verdict::pass : request.refuse(kReadOnlyScript);
    }
};

// RESP2 cannot distinguish a reply from a message, so a subscriber may send only a few commands.
struct Subscription {
    static constexpr Origin kOrigins = kConnection;
    static bool is_active(const auto& /*server*/, const Session& session) { return session.subscribed(); }
    template <Origin>
    static Verdict check(auto& /*server*/, Session& session, Request& request) {
        static constexpr Bytes kAllowed[] = {"ping",       "subscribe",    "unsubscribe", "psubscribe", "punsubscribe",
                                             "ssubscribe", "sunsubscribe", "quit",        "reset"};
        const Bytes name = request.command().name();
        if (session.reply.protocol() == 3 || std::ranges::count(kAllowed, name) != 0) return Verdict::pass;
        return request.refuse(errors::not_while_subscribed(name));
    }
};

struct BusyScript {
    static constexpr Origin kOrigins = Origin::busy_client;
    static bool applies_to(const Call& call) { return !call.command->is(Flag::allow_busy); }
    template <Origin>
    static Verdict check(auto& server, Session& /*session*/, Request& request) {
        const bool is_function = server.scripting->runner.running()->is_function;
        return request.refuse(is_function ? errors::kBusyFunction : errors::kBusyScript);
    }
};

// ---- The keys

// MIGRATE is sending them.
struct LockedKeys {
    static constexpr Origin kOrigins = Origin::client | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.migrations.has_locks(); }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (server.migrations.awaits_lost_majority(request.footprint)) return request.refuse(errors::kNoReplicas);
        if (!server.migrations.must_wait(request.footprint)) return Verdict::pass;
        if (kOrigin == Origin::client) {
            server.migrations.defer(session, request.footprint);
            if (session.asking == Asking::current_request) session.asking = Asking::no;  // of the previous request
        }
        return Verdict::wait;
    }
};

// A forkless snapshot or a sliced command is reading them.
struct KeysBeingRead {
    static constexpr Origin kOrigins = Origin::client | Origin::resumed | Origin::replication;
    static bool is_active(const auto& server, const Session& /*session*/) {
        return server.keyspace.views.databases != 0;
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (kOrigin == Origin::replication)
            return server.write_gate.prepare_keys(request.footprint) ? Verdict::pass
                                                                     : request.delay_stream(StreamWait::read_view);
        server.precomputations.note_request(session);
        if (!server.write_gate.must_wait(request.footprint)) return Verdict::pass;
        if (kOrigin == Origin::client) {
            server.write_gate.defer(session);
            if (session.asking == Asking::current_request) session.asking = Asking::no;  // of the previous request
        }
        return Verdict::wait;
    }
};

// For a client, it only finds the level, which the row ConsistencyLevels then provides.
struct NamespaceLevel {
    static constexpr Origin kOrigins = Origin::client | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.namespace_levels.any(); }
    static bool passes_simple(auto& server, const Session& session, const Call& call) {
        return server.namespace_levels.is_eventual(session.db_index, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (session.is_obeyed || (kOrigin == Origin::script && request.script->is_replayed)) return Verdict::pass;
        // A resumed request no longer has its prefix.
        const auto keys =
            kOrigin == Origin::resumed ? NamespaceLevels::Keys::written : NamespaceLevels::keys_for(session);
        const ConsistencyLevel level = server.namespace_levels.required(request.footprint, keys);
        if (kOrigin == Origin::client) {
            session.consistency.min_level = level;
            if (level != ConsistencyLevel::eventual || has(request.footprint.flags(), Flag::runs_script))
                session.is_eventual = false;
            return Verdict::pass;
        }
        Status raised = server.consistency.raise(session, request.call(), level);
        if (raised || kOrigin == Origin::resumed) return request.verdict_of(std::move(raised));
        // The error becomes that of the script, which may have written. NOREPLICAS and the like say that nothing was done.
        return request.refuse(Error{
            fmt::format("ERR the key's namespace has consistency {}: {}", level_name(level), raised.error().text())});
    }
};

template <Origin kOrigin>
Verdict verdict_of_routing(auto& server, Session& session, Request& request, Status routed) {
    if (routed || !routed.error().is(SlotRouter::kHandover)) return request.verdict_of(std::move(routed));
    if (kOrigin == Origin::client) server.waiters.defer(session, WaitReason::slot_handover);
    return Verdict::wait;
}

struct ClusterSlot {
    static constexpr Origin kOrigins = Origin::client | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.cluster != nullptr; }
    static bool passes_simple(auto& server, const Session& session, const Call& call) {
        return server.cluster->router().is_local(session, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        auto& router = server.cluster->router();
        Status routed = kOrigin == Origin::client ? router.check(session, request.footprint)
                                                  : router.check_again(session, request.footprint);
        return verdict_of_routing<kOrigin>(server, session, request, std::move(routed));
    }
};

// A script cannot be redirected, so its other refusals come first.
struct ScriptSlot {
    static constexpr Origin kOrigins = Origin::script;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.cluster != nullptr; }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        ScriptState& script = *request.script;
        if (script.is_replayed) return Verdict::pass;
        if (script.may_cross_slots) script.slot = -1;
        return request.verdict_of(server.cluster->router().check_script(session, request.footprint, script.slot));
    }
};

// Values in a backing store or in the tier. A command that cannot wait here is checked when it runs (CommandGuard,
// ValueLender).
struct KeyLoading {
    static constexpr Origin kOrigins = Origin::client | Origin::replication;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.loads_keys; }
    [[gnu::noinline]] static bool passes_simple(auto& server, const Session& session, const Call& call) {
        if (server.tier && (server.settings.tier.always || server.key_gate.has_cold_value(session.db_index, call)))
            return false;
        return !server.stores || server.stores->gate().admits_at_once(session, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (kOrigin == Origin::replication)
            return server.key_gate.must_stream_wait(request.footprint) ? request.delay_stream(StreamWait::tier)
                                                                       : Verdict::pass;
        if (server.stores && !session.is_obeyed) {
            Result<Ran> admitted = server.stores->gate().admit(session, request.footprint);
            if (!admitted && server.cluster && server.role.is_replica &&
                admitted.error().text().starts_with("STOREMISS"))
                return request.refuse(redirect_to_primary(server, session, request.call(), errors::kTryAgain));
            if (!admitted || *admitted == Ran::parked) return request.verdict_of(std::move(admitted));
        }
        return server.tier ? request.verdict_of(server.key_gate.admit(session, request.footprint)) : Verdict::pass;
    }
};

// ---- The server

inline std::uint64_t bytes_for_many_arguments(const auto& server, const Call& call) {
    return call.words.size() < kManyArguments ? 0 : bytes_for_arguments(call.words, server.effects.heard());
}

// A transaction or script is admitted as a whole, and should run to its end. But when its writes have also used up the
// reserve of `memory-limit`, the alternative to refusing the rest is that the kernel kills the server.
struct ProcessMemory {
    static constexpr Origin kOrigins = Origin::exec | Origin::script;
    static bool is_propagated(const Call& call) {
        return call.command->is(Flag::write) ||
               (call.command->is(Flag::may_replicate) && call.command->is(Flag::pubsub));
    }
    // A few arguments are not much larger than the memory of the script that passes them.
    static bool applies_to(const Call& call) { return is_propagated(call) || call.words.size() > 8; }
    // The arguments of a script can name one long string many times. Those of a transaction are in memory already.
    static std::uint64_t script_argument_bytes(const Call& call) {
        std::uint64_t bytes = 0;
        for (const Bytes word : call.words) bytes += word.size();
        return bytes;
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        static constexpr ErrorText kNoReserve{
            "OOM the writes of this transaction or script do not fit in 'memory-limit'."};
        static constexpr ErrorText kNoMemoryForArguments{
            "OOM the arguments of this call do not fit in 'memory-limit'."};
        if (is_propagated(request.call())) server.dispatcher.close_holes();
        if (session.is_obeyed || (kOrigin == Origin::script && request.script->is_replayed)) return Verdict::pass;
        std::uint64_t bytes = kOrigin == Origin::script ? script_argument_bytes(request.call()) : 0;
        // A read may copy its arguments.
        if (!is_propagated(request.call())) {
            const bool fits = bytes <= PoolRoom::kMinRequestBytes || bytes <= allocatable_with_reserve();
            return fits ? Verdict::pass : request.refuse(kNoMemoryForArguments);
        }
        // Subscribers are closed when a message does not fit, but the replication stream must take it.
        if (!request.command().is(Flag::write) && !server.replicator.active()) return Verdict::pass;
        // The last of the reserve is for the reply.
        bytes = std::max(2 * bytes, bytes_for_many_arguments(server, request.call()));
        bytes += server.stream.bytes_to_finish_unit(0, 0);
        return bytes + PoolRoom::kMinRequestBytes < allocatable_with_reserve() ? Verdict::pass
                                                                               : request.refuse(kNoReserve);
    }
};

// One write can wake thousands of clients, which all get their replies before the memory guard looks again.
struct WokenClients {
    static constexpr Origin kOrigins = Origin::resumed;
    static bool applies_to(const Call& call) { return call.command->is(Flag::blocking); }
    template <Origin>
    static Verdict check(auto& /*server*/, Session& /*session*/, Request& request) {
        static constexpr ErrorText kNoMemoryForWoken{
            "OOM the replies of the clients that were woken together do not fit in 'memory-limit'."};
        return allocatable_with_reserve() != 0 ? Verdict::pass : request.refuse(kNoMemoryForWoken);
    }
};

struct MaxMemory {
    static constexpr Origin kOrigins = Origin::client | Origin::exec | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) {
        return server.settings.memory.max_bytes != 0;
    }
    static bool passes_simple(auto& server, const Session& /*session*/, const Call& call) {
        return !server.evictor.over_limit() && !server.compaction.catching_up() && !call.is_oversized &&
               !server.memory_limit.delays_writers() && call.words.size() < kManyArguments;
    }

    static bool overfills_feed(auto& server, Request& request) {
        if (server.feeds == nullptr) return false;
        const FeedGrowth growth = feed_growth(server.keyspace, request.footprint);
        return growth == FeedGrowth::update || (growth != FeedGrowth::none && server.feeds->is_full()) ||
               (growth == FeedGrowth::removal && server.evictor.excess_bytes() > max_promotion_excess(server.settings));
    }

    static bool is_exhausted() {
        return allocatable_bytes() == 0 && allocatable_with_reserve() < 3 * PoolRoom::kMinRequestBytes;
    }

    // may: it waits for eviction. must: it is also refused if that fails.
    enum class Need : std::uint8_t { no, may, must };
    static Need need_of(auto& server, Request& request) {
        // Queued commands take memory too. Administrative ones are exempt: Sentinel demotes a primary with a transaction.
        if (request.footprint.is_queued() && !request.command().is(Flag::admin)) return Need::must;
        const Flag flags = request.footprint.flags();
        if (has(flags, Flag::denyoom) || overfills_feed(server, request)) return Need::must;
        if (request.command().name() == "store|done") return Need::may;
        // Writes such as RENAME, HEXPIRE and XREADGROUP may exceed `maxmemory`, as in Redis, but not `memory-limit`.
        if (is_exhausted() && may_add_data(request.footprint, server.settings)) return Need::must;
        if (may_unshape(server.keyspace, request.footprint))
            return server.evictor.excess_bytes() > max_promotion_excess(server.settings) ? Need::must : Need::may;
        // Every write fills the buffers of the AOF and the replicas.
        if (server.memory_limit.delays_writers() && has(flags, Flag::write)) return Need::may;
        // Any write makes its values hot.
        if (server.tier && has(flags, Flag::write | Flag::may_replicate) &&
            server.key_gate.has_cold_value(request.footprint))
            return server.evictor.excess_bytes() > max_promotion_excess(server.settings) ? Need::must : Need::may;
        // A script without flags may write. It is admitted anyway, and single commands of it are refused.
        return has(flags, Flag::runs_script) && has(flags, Flag::may_replicate) ? Need::may : Need::no;
    }

    static Verdict check_script(auto& server, Request& request) {
        const auto unshapes_too_much = [&] {
            return may_unshape(server.keyspace, request.footprint) &&
                   server.evictor.excess_bytes() > max_promotion_excess(server.settings);
        };
        const bool grows = request.command().is(Flag::denyoom) ||
                           (request.is_out_of_memory && (overfills_feed(server, request) || unshapes_too_much()));
        // After any first write, a script may add what it likes. So may one with `allow-oom`.
        const bool is_last_chance = request.is_out_of_memory && request.command().is(Flag::write) && is_exhausted();
        if (!is_last_chance && (!grows || request.script->allows_oom)) return Verdict::pass;
        if (must_finish_script<Origin::script>(request) || belongs_on_other_voter(server)) return Verdict::pass;
        if (request.is_out_of_memory) return request.refuse(errors::kOom);
        return server.tier && server.tier->refuses_writers() ? request.refuse(kTierWriteTimeout) : Verdict::pass;
    }

    // A short script can allocate much, so each one in a transaction is checked, if that cannot evict a key.
    static Verdict check_queued(auto& server, Request& request) {
        if (!request.command().is(Flag::runs_script)) return Verdict::pass;
        if (!server.evictor.may_evict())
            request.is_out_of_memory = server.reclaimer.make_room(&request.call()) == Room::none;
        else if (server.stores && server.settings.memory.policy == EvictionPolicy::noeviction)  // it needs its rows
            request.is_out_of_memory = server.evictor.excess_bytes() > max_promotion_excess(server.settings);
        else
            return Verdict::pass;
        const bool refuses = request.is_out_of_memory && has(request.footprint.flags(), Flag::denyoom);
        return refuses ? request.refuse(errors::kOom) : Verdict::pass;
    }

    // No command of a transaction is refused for `maxmemory`, so EXEC is.
    static bool unshapes_beyond_limit(auto& server, const Session& session, Request& request) {
        if (session.is_obeyed || !session.in_transaction() || request.footprint.is_queued()) return false;
        const std::uint64_t bytes = bytes_to_unshape(server.keyspace, request.footprint);
        if (bytes <= max_promotion_excess(server.settings)) return false;
        return bytes > PoolRoom::free_bytes_for_write() ||
               (!server.evictor.may_evict() &&
                bytes - max_promotion_excess(server.settings) > server.evictor.free_bytes());
    }

    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (kOrigin == Origin::script) return check_script(server, request);
        if (kOrigin == Origin::exec) return check_queued(server, request);
        if (request.call().words.size() == 1 && unshapes_beyond_limit(server, session, request)) [[unlikely]]
            return request.refuse(errors::kOom);
        if (passes_simple(server, session, request.call())) return Verdict::pass;
        const Verdict verdict = make_room<kOrigin>(server, session, request);
        const bool is_too_large = verdict == Verdict::pass && !session.is_obeyed && request.command().is(Flag::write) &&
                                  bytes_for_many_arguments(server, request.call()) > PoolRoom::free_bytes_for_write();
        return is_too_large ? request.refuse(kNoMemoryForWrite) : verdict;
    }

    template <Origin kOrigin>
    static Verdict make_room(auto& server, Session& session, Request& request) {
        const Need need = need_of(server, request);
        if (need == Need::no || (has(request.footprint.flags(), Flag::write) && belongs_on_other_voter(server)))
            return Verdict::pass;
        const Room room = server.reclaimer.make_room(&request.call());
        server.dispatcher.begin_laps();  // eviction does not count as time of this command
        if (room == Room::enough) return Verdict::pass;
        request.is_out_of_memory = room == Room::none;
        if (room == Room::none) return need == Need::must ? request.refuse(errors::kOom) : Verdict::pass;
        if (server.tier && server.tier->refuses_writers())
            return need == Need::must ? request.refuse(kTierWriteTimeout) : Verdict::pass;
        if (kOrigin == Origin::resumed) return Verdict::pass;  // other clients would take its element meanwhile
        server.dispatcher.wait_for_room(session);
        return Verdict::wait;
    }
};

struct NamespaceMemory {
    static constexpr Origin kOrigins = Origin::client | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.namespace_limits != nullptr; }
    static bool passes_simple(auto& server, const Session& session, const Call& call) {
        return server.namespace_limits->admits_at_once(session.db_index, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (!has(request.footprint.flags(), Flag::write | Flag::may_replicate)) return Verdict::pass;
        if (session.is_obeyed || belongs_on_other_voter(server)) return Verdict::pass;
        if (kOrigin == Origin::script) {
            const bool may_refuse = !must_finish_script<kOrigin>(request) && !request.script->allows_oom;
            return request.verdict_of(
                server.namespace_limits->admit_from_script(session, request.footprint, may_refuse));
        }
        // A resumed request does not wait: other clients would take its element meanwhile.
        Result<Ran> admitted = server.namespace_limits->admit(session, request.footprint, kOrigin == Origin::client);
        server.dispatcher.begin_laps();  // eviction does not count as time of this command
        return request.verdict_of(std::move(admitted));
    }
};

struct NamespaceFeeds {
    static constexpr Origin kOrigins = Origin::client | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.feeds != nullptr; }
    static bool passes_simple(auto& server, const Session& session, const Call& call) {
        return server.feeds->guard().admits_at_once(session.db_index, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (session.is_obeyed || (kOrigin == Origin::script && request.script->is_replayed)) return Verdict::pass;
        return request.verdict_of(server.feeds->guard().check(request.footprint));
    }
};

// Keys that are shared with other sites. Queued commands are checked again, because a SELECT before them can fail.
struct SiteKeys {
    static constexpr Origin kOrigins = Origin::client | Origin::exec | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.shares_keys; }
    static bool passes_simple(auto& server, const Session& session, const Call& call) {
        return server.sites->guard().admits_at_once(session.db_index, call);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (session.is_obeyed || (kOrigin == Origin::script && request.script->is_replayed)) return Verdict::pass;
        const bool must_finish = kOrigin == Origin::exec || must_finish_script<kOrigin>(request);
        return request.verdict_of(server.sites->guard().check(request.footprint, must_finish));
    }
};

// The last snapshot or the AOF could not be written.
struct FailedPersistence {
    static constexpr Origin kOrigins = Origin::client | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) {
        return server.snapshots.refuses_writes() || server.append_log.refusal() != nullptr;
    }

    // Snapshots fail until a key with a corrupt record is gone.
    static bool deletes_from_disk(auto& server, Request& request) {
        if (!request.command().is(Flag::only_deletes)) return false;
        return std::ranges::all_of(request.footprint.written_keys(), [&server](const Footprint::WrittenKey& key) {
            return cold::is_on_disk(server.keyspace.db(key.db).table().find(key.name, hash_key(key.name)));
        });
    }

    template <Origin kOrigin>
    static Verdict check(auto& server, Session& /*session*/, Request& request) {
        const bool writes = has(request.footprint.flags(), Flag::write);
        const bool is_health_check = kOrigin == Origin::client && request.command().name() == "ping";
        if ((!writes && !is_health_check) || must_finish_script<kOrigin>(request)) return Verdict::pass;
        if (writes && belongs_on_other_voter(server)) return Verdict::pass;
        // A script that had deleted such a key could continue with any write.
        if (kOrigin != Origin::script && server.append_log.refusal() == nullptr && deletes_from_disk(server, request))
            return Verdict::pass;
        if (server.snapshots.refuses_writes()) return request.refuse(errors::kMisconfSnapshot);
        const Error* const refusal = server.append_log.refusal();
        return refusal != nullptr ? request.refuse(Error{*refusal}) : Verdict::pass;
    }
};

struct LoadingData {
    static constexpr Origin kOrigins = kConnection | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.loading.active(); }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& /*session*/, Request& request) {
        if (request.footprint.all_have(Flag::loading)) return Verdict::pass;
        // A reader that is blocked on a replica keeps waiting through a full resync.
        const bool is_blocked_read = request.command().is(Flag::blocking) && request.command().is(Flag::readonly);
        if (kOrigin == Origin::resumed && is_blocked_read) return Verdict::wait;
        // A replica that is loading can be given another primary, or none. Sentinel does that in a transaction.
        const auto is_allowed = [&server](const Footprint::Step& step) {
            const Bytes name = step.call->command->name();
            return has(step.flags, Flag::loading) ||
                   (server.role.is_replica && (name == "replicaof" || name == "slaveof"));
        };
        return std::ranges::all_of(request.footprint.steps(), is_allowed) ? Verdict::pass
                                                                          : request.refuse(errors::kLoading);
    }
};

// A read-only replica, and a primary with too few replicas, Sentinels or voters, or with a voter of an older release.
struct ReplicationRole {
    static constexpr Origin kOrigins = Origin::client | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.replicator.restricts(); }
    static Status check_write(auto& server) {
        const ErrorText* const refusal =
            server.replicator.restricts() ? server.replicator.refusal_of_writes() : nullptr;
        return refusal != nullptr ? Status{*refusal} : Status{};
    }
    // The pause of a planned failover lets the operator or Sentinel disconnect the clients before they get an error.
    static bool waits_out_demotion(auto& server, Flag flags) {
        if (!server.pause.spans_demotion()) return false;
        return has(flags, Flag::write | Flag::may_replicate) ||
               (has(flags, Flag::readonly) && server.replicator.refusal_of_reads() != nullptr);
    }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const Flag flags = request.footprint.flags();
        if (kOrigin == Origin::client && server.cluster != nullptr) {
            if (Status routed = server.cluster->router().check_role(session, flags); !routed)
                return verdict_of_routing<kOrigin>(server, session, request, std::move(routed));
        }
        const bool needs_primary = has(flags, Flag::write) || (has(flags, Flag::readonly) && !session.reads_replica);
        if (kOrigin != Origin::script && session.understands_redirect && needs_primary) {
            if (auto redirect = server.replicator.redirect_for(session)) {
                // During FAILOVER the target may still be a replica, which would redirect the client back.
                if (!server.failover.active()) return request.refuse(*std::move(redirect));
                if (kOrigin == Origin::client) session.parked = Parked::paused;
                return Verdict::wait;
            }
        }
        if (kOrigin == Origin::client && waits_out_demotion(server, flags)) {
            session.parked = Parked::paused;
            return Verdict::wait;
        }
        // Also in a script that has written: finishing it could cost the majority. SITE CREATE is only `admin`.
        if (has(flags, Flag::write | Flag::admin) && (kOrigin != Origin::script || !request.script->is_replayed)) {
            if (Status supported = check_older_voters(server.replicator, request.footprint); !supported)
                return request.verdict_of(std::move(supported));
        }
        if (!has(flags, Flag::write) || must_finish_script<kOrigin>(request)) return Verdict::pass;
        if (kOrigin == Origin::script && server.cluster != nullptr) {
            if (Status routed = server.cluster->router().check_role(session, flags); !routed)
                return request.verdict_of(std::move(routed));
        }
        // A restarted primary that has yet to learn its role says LOADING, so that the client retries here.
        if (server.replicator.refusal_of_reads() == &errors::kLoading) return request.refuse(errors::kLoading);
        return request.verdict_of(check_write(server));
    }
};

// A replica that has no data, or has lost its primary under `replica-serve-stale-data no`.
struct StaleReplica {
    static constexpr Origin kOrigins = Origin::client | Origin::exec | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.replicator.restricts(); }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& /*session*/, Request& request) {
        const ErrorText* const refusal = server.replicator.refusal_of_reads();
        if (refusal == nullptr) return Verdict::pass;
        const Footprint& footprint = request.footprint;
        // EXEC has passed for all of its commands. As in Redis, EVAL itself is `stale`, but the script must declare it.
        bool is_allowed = kOrigin == Origin::exec || footprint.all_have(Flag::stale);
        if (request.command().is(Flag::runs_script) && !footprint.is_queued())
            is_allowed = has(footprint.flags(), Flag::script_allows_stale);
        return is_allowed ? Verdict::pass : request.refuse(*refusal);
    }
};

struct StaleReplicaInScript {
    static constexpr Origin kOrigins = Origin::script;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.replicator.restricts(); }
    template <Origin>
    static Verdict check(auto& server, Session& /*session*/, Request& request) {
        const bool is_allowed = request.script->is_replayed || request.command().is(Flag::stale) ||
                                server.replicator.refusal_of_reads() == nullptr;
        return is_allowed ? Verdict::pass : request.refuse(kStaleInScript);
    }
};

struct ClientPause {
    static constexpr Origin kOrigins = Origin::client | Origin::resumed | Origin::replication;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.pause.active(); }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const Command& command = request.command();
        const bool writes = has(request.footprint.flags(), Flag::write | Flag::may_replicate);
        if (kOrigin == Origin::replication)
            return server.pause.stops_replication() && (writes || command.is(Flag::runs_queue))
                       ? request.delay_stream(StreamWait::pause)
                       : Verdict::pass;
        if (session.client_class == ClientClass::replica || session.client_class == ClientClass::primary)
            return Verdict::pass;
        const bool moves_offset =
            writes || (server.replicator.is_offset_frozen() && command.name() == "cluster|setslot");
        if (server.pause.mode() == Pause::Mode::writes && !moves_offset) return Verdict::pass;
        if (command.name() == "client|unpause") return Verdict::pass;
        if (kOrigin == Origin::client) session.parked = Parked::paused;
        return Verdict::wait;
    }
};

// `audit-on-error refuse`, while the log cannot be written. A transaction is refused as a whole.
struct FailedAuditLog {
    static constexpr Origin kOrigins = kConnection | Origin::script | Origin::resumed;
    static bool is_active(const auto& server, const Session& /*session*/) { return server.audit.is_refusing(); }
    template <Origin kOrigin>
    static Verdict check(auto& server, Session& session, Request& request) {
        const Bytes name = request.command().name();
        // A voter may have the only copy of an acknowledged write, without which the others cannot elect a primary.
        if (name == "psync" && is_listed_voter(server, session)) return Verdict::pass;
        // As in FailedPersistence, so that Sentinel replaces this server.
        if (kOrigin == Origin::client && name == "ping" && server.audit.refuses_writes())
            return request.refuse(kMisconfAudit);
        const auto is_refused = [&](const Footprint::Step& step) { return server.audit.refuses(session, *step.call); };
        const bool refuses =
            server.audit.refuses(session, request.call()) || std::ranges::any_of(request.footprint.steps(), is_refused);
        if (!refuses) return Verdict::pass;
        if (!server.role.is_replica && server.cluster == nullptr) server.audit.note_refusal_on_primary(request.call());
        return request.refuse(kMisconfAudit);
    }
};

// The result of a long command is computed first. The replication stream asks on its own, for its next command only.
struct Precomputing {
    static constexpr Origin kOrigins = Origin::client;
    static bool applies_to(const Call& call) { return call.command->spec().precompute != nullptr; }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        return request.verdict_of(server.precomputations.admit(session, request.call()));
    }
};

// The keys that a flush does not keep are deleted first, in slices.
struct PartialFlush {
    static constexpr Origin kOrigins = Origin::client;
    static bool applies_to(const Call& call) { return call.command->is(Flag::flushes); }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        if (server.partial_flushes == nullptr) return Verdict::pass;
        return request.verdict_of(server.partial_flushes->admit(session, request.call()));
    }
};

struct ConsistencyLevels {
    static constexpr Origin kOrigins = Origin::client;
    static bool is_active(const auto& /*server*/, const Session& session) { return !session.is_eventual; }
    template <Origin>
    static Verdict check(auto& server, Session& session, Request& request) {
        return request.verdict_of(server.consistency.admit(session, request.footprint));
    }
};

}  // namespace keel::admission
