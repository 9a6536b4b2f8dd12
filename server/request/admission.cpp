// SPDX-License-Identifier: BSD-3-Clause
//
// Nearly every request passes the first test of each gate. The rest of a gate is a function of its own (check_...), and
// the first tests are inlined, so the list costs no calls. Inlining is forced, because the compiler's choice changes as
// the code grows.
#include "server/request/admission.h"

#include <utility>

#include "conf/settings/acl.h"
#include "conf/settings/memory.h"
#include "conf/settings/replication.h"
#include "conf/settings/tier.h"
#include "server/acl/access.h"
#include "server/acl/replication_access.h"
#include "server/cluster/cluster_node.h"
#include "server/request/audit_hooks.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/stores/backing_stores.h"
#include "server/tier/tier.h"

namespace keel {

namespace {
bool needs_primary(const Session& session, Flag flags) {
    return has(flags, Flag::write) || (has(flags, Flag::readonly) && !session.reads_replica);
}

// A voter that cannot accept writes says so instead of OOM or MISCONF, which would keep its clients from the successor.
bool is_write_for_other_voter(const Server& server, Flag flags) {
    return has(flags, Flag::write) && server.settings.replication.consistency_voters > 0 &&
           server.replicator.restricts() && server.replicator.refusal_of_writes() != nullptr;
}
}  // namespace

[[gnu::cold, gnu::noinline]] Verdict Admission::refuse(Error error) {
    refusal_ = Status{std::move(error)};
    return Verdict::refuse;
}

template <auto... kGates>
[[gnu::always_inline]] inline Verdict Admission::ask(Session& session, Call& call) {
    Verdict verdict = Verdict::pass;
    (void)(((verdict = (this->*kGates)(session, call)) == Verdict::pass) && ...);
    return verdict;
}

Verdict Admission::check(Session& session, Call& call) {
    // Authentication is first, so that an unauthenticated client cannot learn which commands exist.
    return ask<&Admission::gate_authenticated, &Admission::gate_known, &Admission::gate_arity,
               &Admission::gate_protected, &Admission::gate_queueable, &Admission::gate_permitted,
               &Admission::gate_locked_keys, &Admission::gate_slot, &Admission::gate_memory, &Admission::gate_disk,
               &Admission::gate_subscribed, &Admission::gate_loading, &Admission::gate_replica, &Admission::gate_paused,
               &Admission::gate_values, &Admission::gate_consistency>(session, call);
}

Verdict Admission::check_while_busy(Session& session, Call& call) {
    return ask<&Admission::gate_authenticated, &Admission::gate_known, &Admission::gate_arity,
               &Admission::gate_queueable, &Admission::gate_permitted, &Admission::gate_subscribed,
               &Admission::gate_loading, &Admission::gate_busy>(session, call);
}

[[gnu::always_inline]] inline Verdict Admission::gate_authenticated(Session& session, Call& call) {
    if (session.authenticated && session.reservation == Reservation::none) [[likely]]
        return Verdict::pass;
    if (session.reservation != Reservation::none) return check_reservation(session, call);
    if (call.command != nullptr && call.command->is(Flag::no_auth)) return Verdict::pass;
    return refuse(errors::kNoAuth);
}

// A connection above `maxclients` may send only what a voter sends.
[[gnu::cold, gnu::noinline]] Verdict Admission::check_reservation(Session& session, Call& call) {
    const Bytes name = call.command != nullptr ? Bytes{call.command->name()} : Bytes{};
    if (name == "auth") return Verdict::pass;
    if (session.authenticated && name == "replconf") {
        constexpr auto kVoter = acl::ReplicationAccess::voter;
        if (acl::required_replication_access(*call.command, call.words) == kVoter &&
            acl::granted_replication_access(server_.access, *session.rights) == kVoter &&
            session.rights->may_run(*call.command))
            session.reservation = Reservation::voter;
        return Verdict::pass;
    }
    if (session.authenticated && name == "psync" && session.reservation == Reservation::voter) return Verdict::pass;
    // The replication handshake begins with PING. A voter continues after the error.
    if (name != "ping") session.close_after_reply = true;
    return refuse(errors::kTooManyClients);
}

[[gnu::always_inline]] inline Verdict Admission::gate_known(Session&, Call& call) {
    const Command* command = call.command;
    if (command == nullptr) return refuse(errors::unknown_command(call.words));
    if (!command->subcommands().empty() && call.words.size() > 1 && command->parent() == nullptr) {
        return refuse(errors::unknown_subcommand(command->name(), call.words[1]));
    }
    return Verdict::pass;
}

[[gnu::always_inline]] inline Verdict Admission::gate_arity(Session&, Call& call) {
    if (call.command->spec().arity.accepts(call.words.size())) [[likely]]
        return Verdict::pass;
    return refuse(errors::wrong_arity(call.command->name()));
}

[[gnu::always_inline]] inline Verdict Admission::gate_protected(Session& session, Call& call) {
    if (!call.command->is(Flag::is_protected)) [[likely]]
        return Verdict::pass;
    return check_protected(session, call);
}

[[gnu::noinline]] Verdict Admission::check_protected(Session& session, Call& call) {
    const bool module = call.command->spec().name == "module" ||
                        (call.command->parent() != nullptr && call.command->parent()->spec().name == "module");
    const Protected setting = module ? server_.settings.acl.module_command : server_.settings.acl.debug_command;
    const bool local = session.unix_socket || session.loopback;
    if (setting == Protected::yes || (setting == Protected::local && local)) return Verdict::pass;
    return refuse(errors::protected_command(module ? "MODULE" : "DEBUG",
                                            module ? "enable-module-command" : "enable-debug-command"));
}

namespace {
// The ACL checks that suffice for most requests.
bool passes_at_once(const Session& session, const Call& call) {
    const acl::User* const user = session.rights.get();
    return user != nullptr &&
           (user->unrestricted() || user->may_always(*call.command) || user->may_at_once(*call.command, call.words) ||
            user->allows_single_key(*call.command, call.words));
}
}  // namespace

bool Admission::is_plainly_permitted(const Session& session, const Call& call) {
    return call.command != nullptr && call.command->spec().arity.accepts(call.words.size()) &&
           passes_at_once(session, call);
}

[[gnu::always_inline]] inline Verdict Admission::gate_permitted(Session& session, Call& call) {
    if (session.rights != nullptr && session.rights->unrestricted()) [[likely]]
        return Verdict::pass;
    return check_rights(session, call);
}

Verdict Admission::check_rights(Session& session, Call& call) {
    if (passes_at_once(session, call)) [[likely]]
        return Verdict::pass;
    Status permitted =
        look_up_rights(session, call, session.in_transaction() ? acl::Where::multi : acl::Where::toplevel);
    if (permitted) [[likely]]
        return Verdict::pass;
    return refuse(std::move(permitted).error());
}

// Before the slot check: a key that is still locked must not be redirected either.
[[gnu::always_inline]] inline Verdict Admission::gate_locked_keys(Session& session, Call& call) {
    if (!server_.migrations.has_locks() && server_.keyspace.views.databases == 0) [[likely]]
        return Verdict::pass;
    return check_locked_keys(session, call);
}

[[gnu::noinline]] Verdict Admission::check_locked_keys(Session& session, Call& call) {
    const bool has_locks = server_.migrations.has_locks();
    if (has_locks && server_.migrations.awaits_lost_majority(session, call)) return refuse(errors::kNoReplicas);
    const bool is_deferred = (has_locks && server_.migrations.defer(session, call)) ||
                             (server_.keyspace.views.databases != 0 && server_.write_gate.defer(session, call));
    if (!is_deferred) return Verdict::pass;
    if (session.asking == Asking::current_request) session.asking = Asking::no;  // that was for the previous request
    return Verdict::park;
}

[[gnu::always_inline]] inline Verdict Admission::gate_slot(Session& session, Call& call) {
    if (!server_.cluster) [[likely]]
        return Verdict::pass;
    return check_slot(session, call);
}

Verdict Admission::check_slot(Session& session, Call& call) {
    Status routed = server_.cluster->router().check(session, call);
    if (routed) [[likely]]
        return Verdict::pass;
    if (!routed.error().is(SlotRouter::kHandover)) return refuse(std::move(routed).error());
    server_.waiters.defer(session, WaitReason::slot_handover);
    return Verdict::park;
}

Status Admission::permit(Session& session, const Call& call, acl::Where where) {
    if (session.authenticated && passes_at_once(session, call)) [[likely]]
        return {};
    return look_up_rights(session, call, where);
}

Status Admission::look_up_rights(Session& session, const Call& call, acl::Where where) {
    if (!session.authenticated && !call.command->is(Flag::no_auth)) return errors::kNoAuth;
    acl::Refusal refusal{acl::Denied::command};
    if (session.rights != nullptr) [[likely]] {
        const bool selects = session.in_transaction() && session.transaction->selected >= 0;
        acl::Request request{*call.command, call.words, permit_keys_,
                             selects ? session.transaction->selected : session.db_index};
        refusal = acl::check_request(server_.access, *session.rights, request);
        if (refusal.what == acl::Denied::no) [[likely]]
            return {};
        if (acl::told_by_command(*call.command, refusal)) return {};
    }
    audit_denial(server_, session, call, refusal, where);
    return acl::refused(server_.access, session, call, refusal, where);
}

// EXEC asks for what its commands ask for, a script for what it declares.
Flag Admission::wanted_flags(const Session& session, const Call& call) const {
    const Flag flags = server_.scripting->flags_of(call);
    return is_exec(*call.command) && session.in_transaction() ? flags | session.transaction->flags : flags;
}

[[gnu::always_inline]] inline Verdict Admission::gate_queueable(Session& session, Call& call) {
    if (!session.in_transaction() || !call.command->is(Flag::no_multi)) [[likely]]
        return Verdict::pass;
    return refuse(errors::kNotInsideMulti);
}

// Whether the command waits for eviction, and is refused if that fails. Queued commands take memory too. A script
// without flags may write: it is admitted anyway, and single commands of it are refused (Runner::prepare).
Admission::Need Admission::need_of_memory(const Session& session, const Call& call) const {
    // Administrative commands are exempt: Sentinel demotes a primary with a transaction.
    if (session.in_transaction() && !call.command->is(Flag::unqueued) && !call.command->is(Flag::admin))
        return Need::must;
    const Flag flags = wanted_flags(session, call);
    if (has(flags, Flag::denyoom)) return Need::must;
    if (call.command->name() == "store|done") return Need::may;
    // Any write makes its values hot.
    if (server_.tier && has(flags, Flag::write | Flag::may_replicate) && server_.key_gate.has_cold_value(session, call))
        return server_.evictor.excess_bytes() > max_promotion_excess(server_.settings) ? Need::must : Need::may;
    return call.command->spec().group == Group::scripting && has(flags, Flag::may_replicate) ? Need::may : Need::no;
}

bool Admission::lacks_memory(const Call& call) const {
    return server_.evictor.over_limit() || server_.compaction.catching_up() || call.is_oversized;
}

[[gnu::always_inline]] inline Verdict Admission::gate_memory(Session& session, Call& call) {
    if (server_.settings.memory.max_bytes == 0) [[likely]]
        return Verdict::pass;
    return check_memory(session, call);
}

[[gnu::noinline]] Verdict Admission::check_memory(Session& session, Call& call) {
    if (!lacks_memory(call)) return Verdict::pass;
    const Need need = need_of_memory(session, call);
    if (need == Need::no || is_write_for_other_voter(server_, wanted_flags(session, call))) return Verdict::pass;
    const Room room = server_.reclaimer.make_room(&call);
    server_.dispatcher.begin_laps();  // eviction does not count as time of this command
    if (room == Room::enough) return Verdict::pass;
    if (room == Room::none) return need == Need::must ? refuse(errors::kOom) : Verdict::pass;
    if (server_.tier && server_.tier->refuses_writers())
        return need == Need::must ? refuse(kTierWriteTimeout) : Verdict::pass;
    wait_for_room(session);
    return Verdict::park;
}

void Admission::wait_for_room(Session& session) {
    server_.memory_limit.wait(session.id);
    session.parked = Parked::room;
}

// PING is refused too, so that health checks see the failure.
[[gnu::always_inline]] inline Verdict Admission::gate_disk(Session& session, Call& call) {
    if (!server_.snapshots.refuses_writes() && server_.append_log.refusal() == nullptr) [[likely]]
        return Verdict::pass;
    return check_disk(session, call);
}

[[gnu::noinline]] Verdict Admission::check_disk(Session& session, Call& call) {
    const bool snapshot_fails = server_.snapshots.refuses_writes();
    const Error* const log_fails = server_.append_log.refusal();
    const bool writes = has(wanted_flags(session, call), Flag::write);
    if (!writes && call.command->spec().name != "ping") return Verdict::pass;
    if (is_write_for_other_voter(server_, wanted_flags(session, call))) return Verdict::pass;
    if (log_fails == nullptr && deletes_from_disk(session, call)) return Verdict::pass;
    return refuse(snapshot_fails ? Error{errors::kMisconfSnapshot} : Error{*log_fails});
}

// Snapshots fail until a key with a corrupt record is gone.
bool Admission::deletes_from_disk(const Session& session, const Call& call) const {
    const KeyTable& table = server_.keyspace.db(session.db_index).table();
    const auto is_on_disk = [&table](Bytes key) { return cold::is_on_disk(table.find(key, hash_key(key))); };
    return (call.command->name() == "del" || call.command->name() == "unlink") &&
           std::ranges::all_of(call.words.subspan(1), is_on_disk);
}

// RESP2 has no way to tell a reply from a message: once subscribed, only a few commands may be sent.
[[gnu::always_inline]] inline Verdict Admission::gate_subscribed(Session& session, Call& call) {
    if (!session.subscribed() || session.reply.protocol() == 3) [[likely]]
        return Verdict::pass;
    return check_subscribed(call);
}

[[gnu::noinline]] Verdict Admission::check_subscribed(Call& call) {
    static constexpr Bytes kAllowed[] = {"ping",       "subscribe",    "unsubscribe", "psubscribe", "punsubscribe",
                                         "ssubscribe", "sunsubscribe", "quit",        "reset"};
    for (const Bytes name : kAllowed) {
        if (call.command->spec().name == name) return Verdict::pass;
    }
    return refuse(errors::not_while_subscribed(call.command->name()));
}

[[gnu::always_inline]] inline Verdict Admission::gate_loading(Session&, Call& call) {
    if (!server_.loading.active() || call.command->is(Flag::loading)) [[likely]]
        return Verdict::pass;
    return check_loading(call);
}

[[gnu::noinline]] Verdict Admission::check_loading(Call& call) {
    // A replica that loads can be told to follow another one, or none.
    const Bytes name = call.command->spec().name;
    if (server_.role.is_replica && (name == "replicaof" || name == "slaveof")) return Verdict::pass;
    return refuse(errors::kLoading);
}

[[gnu::always_inline]] inline Verdict Admission::gate_paused(Session& session, Call& call) {
    if (!server_.pause.active()) [[likely]]
        return Verdict::pass;
    return check_paused(session, call);
}

[[gnu::noinline]] Verdict Admission::check_paused(Session& session, Call& call) {
    if (session.client_class == ClientClass::replica || session.client_class == ClientClass::primary)
        return Verdict::pass;
    const Command& command = *call.command;
    const Flag flags = wanted_flags(session, call);
    const bool writes = has(flags, Flag::write) || has(flags, Flag::may_replicate) ||
                        (server_.replicator.is_offset_frozen() && command.name() == "cluster|setslot");
    if (server_.pause.mode() == Pause::Mode::writes && !writes) return Verdict::pass;
    if (command.parent() != nullptr && command.parent()->spec().name == "client" && command.spec().name == "unpause")
        return Verdict::pass;
    return park(session, Parked::paused);
}

// What a replica refuses, and a primary with too few of them.
[[gnu::always_inline]] inline Verdict Admission::gate_replica(Session& session, Call& call) {
    if (!server_.replicator.restricts()) [[likely]]
        return Verdict::pass;
    return check_replica(session, call);
}

[[gnu::noinline]] Verdict Admission::check_replica(Session& session, Call& call) {
    if (session.understands_redirect && needs_primary(session, wanted_flags(session, call))) {
        // During FAILOVER the target may still be a replica, which would redirect the client back.
        if (auto redirect = server_.replicator.redirect_for(session))
            return server_.failover.active() ? park(session, Parked::paused) : refuse(*std::move(redirect));
    }
    const ErrorText* const hidden = server_.replicator.refusal_of_reads();
    if (hidden != nullptr && !call.command->is(Flag::stale)) return refuse(*hidden);
    const ErrorText* const refusal = server_.replicator.refusal_of_writes();
    if (refusal == nullptr || !has(wanted_flags(session, call), Flag::write)) return Verdict::pass;
    return refuse(*refusal);
}

// Behind all refusals, so that a refused request reads nothing.
[[gnu::always_inline]] inline Verdict Admission::gate_values(Session& session, Call& call) {
    if (!server_.loads_keys) [[likely]]
        return Verdict::pass;
    return check_values(session, call);
}

[[gnu::noinline]] Verdict Admission::check_values(Session& session, Call& call) {
    Result<Ran> admitted =
        server_.stores && !session.is_obeyed ? server_.stores->gate().admit(session, call) : Ran::done;
    if (!admitted && server_.cluster && server_.role.is_replica && admitted.error().text().starts_with("STOREMISS"))
        return refuse(redirect_to_primary(server_, session, call, errors::kTryAgain));
    if (admitted && *admitted == Ran::done && server_.tier) admitted = server_.key_gate.admit(session, call);
    if (!admitted) return refuse(std::move(admitted).error());
    return *admitted == Ran::parked ? Verdict::park : Verdict::pass;
}

// Last, as it prepares the request to run.
[[gnu::always_inline]] inline Verdict Admission::gate_consistency(Session& session, Call& call) {
    if (session.is_eventual) [[likely]]
        return Verdict::pass;
    return check_consistency(session, call);
}

[[gnu::noinline]] Verdict Admission::check_consistency(Session& session, Call& call) {
    if (server_.audit.refuses(session, call)) return refuse(kMisconfAudit);
    Result<Ran> admitted = server_.consistency.admit(session, call);
    if (server_.audit.is_refusing() || session.reservation != Reservation::none)
        session.is_eventual = false;  // so that the next request is checked too
    if (!admitted) return refuse(std::move(admitted).error());
    return *admitted == Ran::parked ? Verdict::park : Verdict::pass;
}

// Only in check_while_busy().
Verdict Admission::gate_busy(Session&, Call& call) {
    if (call.command->is(Flag::allow_busy)) return Verdict::pass;
    return refuse(server_.scripting->runner.running()->is_function ? errors::kBusyFunction : errors::kBusyScript);
}

// ---- Simple commands ----

// The first tests of the gates that do not look at a simple command. gate_known, gate_arity and gate_protected are
// covered by Command::is_simple_call().
bool Admission::admits_simple_commands(const Session& session) const {
    return session.is_eventual && session.authenticated && !session.in_transaction() && !session.subscribed() &&
           !server_.replicator.restricts() && !server_.migrations.has_locks() &&
           server_.keyspace.views.databases == 0 && !server_.snapshots.refuses_writes() &&
           server_.append_log.refusal() == nullptr && !server_.loading.active() && !server_.pause.active();
}

bool Admission::depends_on_request(const Session& session) const {
    return session.rights == nullptr || !session.rights->unrestricted() || server_.cluster ||
           server_.settings.memory.max_bytes != 0 || server_.loads_keys;
}

[[gnu::noinline]] bool Admission::needs_loading(const Session& session, const Call& call) const {
    if (server_.tier && (server_.settings.tier.always || server_.key_gate.has_cold_value(session.db_index, call)))
        return true;
    return server_.stores && !server_.stores->gate().admits_at_once(session, call);
}

bool Admission::admits_request(const Session& session, const Call& call) const {
    return passes_at_once(session, call) && (!server_.cluster || server_.cluster->router().is_local(session, call)) &&
           (server_.settings.memory.max_bytes == 0 || !lacks_memory(call)) &&
           (!server_.loads_keys || !needs_loading(session, call));
}

}  // namespace keel
