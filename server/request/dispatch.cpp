// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/dispatch.h"

#include <utility>

#include "conf/settings/acl.h"
#include "conf/settings/memory.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "datatypes/encodings/hash.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/acl/access.h"
#include "server/cluster/cluster_node.h"
#include "server/request/audit_hooks.h"
#include "server/request/consistency_prefix.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/session/secrets.h"

namespace keel {

namespace {
bool is_exec(const Command& command) { return command.is(Flag::unqueued) && command.spec().name == "exec"; }

bool needs_primary(const Session& session, Flag flags) {
    return has(flags, Flag::write) || (has(flags, Flag::readonly) && !session.reads_replica);
}

// For a call of CONSISTENCY.
[[gnu::noinline]] bool has_unparsed_prefix(const Session& session, const Call& call) {
    return call.command != nullptr && session.consistency.prefix == nullptr && session.authenticated &&
           has_prefix_form(call.words);
}
}  // namespace

Dispatcher::Dispatcher(Server& server)
    : server_(server),
      cx_{.keyspace = server.keyspace,
          .effects = server.effects,
          .settings = server.settings,
          .registry = server.registry,
          .random = server.random,
          .clock = server.clock},
      prefetcher_(server.keyspace) {}

// ---- Ahead ----

void Dispatcher::resolve(Call& call) const { resolve(call, server_.registry.find(call.words[0])); }

void Dispatcher::resolve(Call& call, Command* command) const {
    call.command = command;
    if (call.command == nullptr) return;
    if (!call.command->subcommands().empty() && call.words.size() > 1) {
        // An unknown subcommand leaves the container, which cannot run: gate_known tells the client.
        if (Command* sub = call.command->subcommand(call.words[1])) call.command = sub;
    }
    const auto first = static_cast<std::uint32_t>(call.command->first_key());
    if (first == 0 || first >= call.words.size()) return;
    call.first_key_at = first;
    call.first_key_hash = hash_key(call.words[first]);
}

void Dispatcher::prefetch(std::span<const Call> calls, const Session& session) {
    for (const Call& call : calls) prefetcher_.want_key(call, session);
    prefetcher_.prefetch_keys();
}

// ---- Gates ----

// Nearly every request passes each gate at its first question. What else a gate asks is a function of its own (check_...), and
// the first questions are inlined, so the list costs no calls. That is forced: the compiler's choice changes as the code grows.

[[gnu::cold, gnu::noinline]] Dispatcher::Verdict Dispatcher::refuse(Error error) {
    refusal_ = Status{std::move(error)};
    return Verdict::refuse;
}

template <auto... kGates>
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::ask(Session& session, Call& call) {
    Verdict verdict = Verdict::pass;
    (void)(((verdict = (this->*kGates)(session, call)) == Verdict::pass) && ...);
    return verdict;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::check_gates(Session& session, Call& call) {
    // A stranger learns nothing, not even which commands exist: whether he is known comes before all else.
    return ask<&Dispatcher::gate_authenticated, &Dispatcher::gate_known, &Dispatcher::gate_arity,
               &Dispatcher::gate_protected, &Dispatcher::gate_queueable, &Dispatcher::gate_permitted,
               &Dispatcher::gate_locked_keys, &Dispatcher::gate_slot, &Dispatcher::gate_memory, &Dispatcher::gate_disk,
               &Dispatcher::gate_subscribed, &Dispatcher::gate_loading, &Dispatcher::gate_replica,
               &Dispatcher::gate_paused, &Dispatcher::gate_consistency>(session, call);
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_authenticated(Session& session, Call& call) {
    if (session.authenticated) [[likely]]
        return Verdict::pass;
    if (call.command != nullptr && call.command->is(Flag::no_auth)) return Verdict::pass;
    return refuse(errors::kNoAuth);
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_known(Session&, Call& call) {
    const Command* command = call.command;
    if (command == nullptr) return refuse(errors::unknown_command(call.words));
    if (!command->subcommands().empty() && call.words.size() > 1 && command->parent() == nullptr) {
        return refuse(errors::unknown_subcommand(command->name(), call.words[1]));
    }
    return Verdict::pass;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_arity(Session&, Call& call) {
    if (call.command->spec().arity.accepts(call.words.size())) [[likely]]
        return Verdict::pass;
    return refuse(errors::wrong_arity(call.command->name()));
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_protected(Session& session, Call& call) {
    if (!call.command->is(Flag::is_protected)) [[likely]]
        return Verdict::pass;
    return check_protected(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_protected(Session& session, Call& call) {
    const bool module = call.command->spec().name == "module" ||
                        (call.command->parent() != nullptr && call.command->parent()->spec().name == "module");
    const Protected setting = module ? server_.settings.acl.module_command : server_.settings.acl.debug_command;
    const bool local = session.unix_socket || session.loopback;
    if (setting == Protected::yes || (setting == Protected::local && local)) return Verdict::pass;
    return refuse(errors::protected_command(module ? "MODULE" : "DEBUG",
                                            module ? "enable-module-command" : "enable-debug-command"));
}

namespace {
// The questions about rights that most requests need.
bool passes_at_once(const Session& session, const Call& call) {
    const acl::User* const user = session.rights.get();
    return user != nullptr &&
           (user->unrestricted() || user->may_always(*call.command) || user->may_at_once(*call.command, call.words) ||
            user->allows_single_key(*call.command, call.words));
}
}  // namespace

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_permitted(Session& session, Call& call) {
    if (session.rights != nullptr && session.rights->unrestricted()) [[likely]]
        return Verdict::pass;
    return check_rights(session, call);
}

Dispatcher::Verdict Dispatcher::check_rights(Session& session, Call& call) {
    if (passes_at_once(session, call)) [[likely]]
        return Verdict::pass;
    Status permitted =
        look_up_rights(session, call, session.in_transaction() ? acl::Where::multi : acl::Where::toplevel);
    if (permitted) [[likely]]
        return Verdict::pass;
    return refuse(std::move(permitted).error());
}

// Before the slot check: a key that is still locked must not be redirected either.
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_locked_keys(Session& session, Call& call) {
    if (!server_.migrations.has_locks() && server_.keyspace.views.databases == 0) [[likely]]
        return Verdict::pass;
    return check_locked_keys(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_locked_keys(Session& session, Call& call) {
    const bool has_locks = server_.migrations.has_locks();
    if (has_locks && server_.migrations.awaits_lost_majority(session, call)) return refuse(errors::kNoReplicas);
    const bool is_deferred = (has_locks && server_.migrations.defer(session, call)) ||
                             (server_.keyspace.views.databases != 0 && server_.write_gate.defer(session, call));
    if (!is_deferred) return Verdict::pass;
    if (session.asking == Asking::current_request) session.asking = Asking::no;  // that was for the previous request
    return Verdict::park;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_slot(Session& session, Call& call) {
    if (!server_.cluster) [[likely]]
        return Verdict::pass;
    return check_slot(session, call);
}

Dispatcher::Verdict Dispatcher::check_slot(Session& session, Call& call) {
    Status routed = server_.cluster->router().check(session, call);
    if (routed) [[likely]]
        return Verdict::pass;
    if (!routed.error().is(SlotRouter::kHandover)) return refuse(std::move(routed).error());
    server_.waiters.defer(session, WaitReason::slot_handover);
    return Verdict::park;
}

Status Dispatcher::permit(Session& session, const Call& call, acl::Where where) {
    if (session.authenticated && passes_at_once(session, call)) [[likely]]
        return {};
    return look_up_rights(session, call, where);
}

Status Dispatcher::look_up_rights(Session& session, const Call& call, acl::Where where) {
    if (!session.authenticated && !call.command->is(Flag::no_auth)) return errors::kNoAuth;
    acl::Refusal refusal{acl::Denied::command};
    if (session.rights != nullptr) [[likely]] {
        const bool selects = session.in_transaction() && session.transaction->selected >= 0;
        acl::Request request{*call.command, call.words, permit_keys_,
                             selects ? session.transaction->selected : session.db_index};
        refusal = session.rights->check(request);
        if (refusal.what == acl::Denied::no) [[likely]]
            return {};
        if (acl::told_by_command(*call.command, refusal)) return {};
    }
    audit_denial(server_, session, call, refusal, where);
    return acl::refused(server_.access, session, call, refusal, where);
}

// EXEC asks for what its commands ask for, a script for what it declares.
Flag Dispatcher::wanted_flags(const Session& session, const Call& call) const {
    const Flag flags = server_.scripting->flags_of(call);
    return is_exec(*call.command) && session.in_transaction() ? flags | session.transaction->flags : flags;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_queueable(Session& session, Call& call) {
    if (!session.in_transaction() || !call.command->is(Flag::no_multi)) [[likely]]
        return Verdict::pass;
    return refuse(errors::kNotInsideMulti);
}

// Whether the command waits for room, or is refused for want of it. What is queued takes memory, too. A script that
// says nothing of itself may write: it is let in without room, and then refused single commands (Runner::prepare).
Dispatcher::Need Dispatcher::need_of_memory(const Session& session, const Call& call) const {
    // Administrative commands are exempt: Sentinel demotes a primary with a transaction.
    if (session.in_transaction() && !call.command->is(Flag::unqueued) && !call.command->is(Flag::admin))
        return Need::must;
    const Flag flags = wanted_flags(session, call);
    if (has(flags, Flag::denyoom)) return Need::must;
    return call.command->spec().group == Group::scripting && has(flags, Flag::may_replicate) ? Need::may : Need::no;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_memory(Session& session, Call& call) {
    if (server_.settings.memory.max_bytes == 0) [[likely]]
        return Verdict::pass;
    return check_memory(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_memory(Session& session, Call& call) {
    if (!server_.evictor.over_limit() && !server_.compaction.catching_up() && !call.is_oversized) return Verdict::pass;
    const Need need = need_of_memory(session, call);
    if (need == Need::no) return Verdict::pass;
    const Room room = server_.reclaimer.make_room(&call);
    begin_laps();  // evicting others is not this command's
    if (room == Room::enough) return Verdict::pass;
    if (room == Room::none) return need == Need::must ? refuse(errors::kOom) : Verdict::pass;
    wait_for_room(session);
    return Verdict::park;
}

void Dispatcher::wait_for_room(Session& session) {
    server_.memory_limit.wait(session.id);
    session.parked = Parked::room;
}

// PING too: whoever watches over the server asks with it.
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_disk(Session& session, Call& call) {
    if (!server_.snapshots.refuses_writes() && server_.append_log.refusal() == nullptr) [[likely]]
        return Verdict::pass;
    return check_disk(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_disk(Session& session, Call& call) {
    const bool snapshot_fails = server_.snapshots.refuses_writes();
    const Error* const log_fails = server_.append_log.refusal();
    const bool writes = has(wanted_flags(session, call), Flag::write);
    if (!writes && call.command->spec().name != "ping") return Verdict::pass;
    return refuse(snapshot_fails ? Error{errors::kMisconfSnapshot} : Error{*log_fails});
}

// RESP2 has no way to tell a reply from a message: once subscribed, only a few commands may be sent.
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_subscribed(Session& session, Call& call) {
    if (!session.subscribed() || session.reply.protocol() == 3) [[likely]]
        return Verdict::pass;
    return check_subscribed(call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_subscribed(Call& call) {
    static constexpr Bytes kAllowed[] = {"ping",       "subscribe",    "unsubscribe", "psubscribe", "punsubscribe",
                                         "ssubscribe", "sunsubscribe", "quit",        "reset"};
    for (const Bytes name : kAllowed) {
        if (call.command->spec().name == name) return Verdict::pass;
    }
    return refuse(errors::not_while_subscribed(call.command->name()));
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_loading(Session&, Call& call) {
    if (!server_.loading.active() || call.command->is(Flag::loading)) [[likely]]
        return Verdict::pass;
    return check_loading(call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_loading(Call& call) {
    // A replica that loads can be told to follow another one, or none.
    const Bytes name = call.command->spec().name;
    if (server_.role.is_replica && (name == "replicaof" || name == "slaveof")) return Verdict::pass;
    return refuse(errors::kLoading);
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_paused(Session& session, Call& call) {
    if (!server_.pause.active()) [[likely]]
        return Verdict::pass;
    return check_paused(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_paused(Session& session, Call& call) {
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
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_replica(Session& session, Call& call) {
    if (!server_.replicator.restricts()) [[likely]]
        return Verdict::pass;
    return check_replica(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_replica(Session& session, Call& call) {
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

// Last, as it prepares the request to run.
[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::gate_consistency(Session& session, Call& call) {
    if (session.is_eventual) [[likely]]
        return Verdict::pass;
    return check_consistency(session, call);
}

[[gnu::noinline]] Dispatcher::Verdict Dispatcher::check_consistency(Session& session, Call& call) {
    if (server_.audit.refuses(session, call)) return refuse(kMisconfAudit);
    Result<Ran> admitted = server_.consistency.admit(session, call);
    if (server_.audit.is_refusing()) session.is_eventual = false;  // so that the next request is checked too
    if (!admitted) return refuse(std::move(admitted).error());
    return *admitted == Ran::parked ? Verdict::park : Verdict::pass;
}

// Not in the first list: nobody else's request comes while a script runs, but through execute_while_busy().
Dispatcher::Verdict Dispatcher::gate_busy(Session&, Call& call) {
    if (call.command->is(Flag::allow_busy)) return Verdict::pass;
    return refuse(server_.scripting->runner.running()->is_function ? errors::kBusyFunction : errors::kBusyScript);
}

// ---- Execute ----

// Every request passes these four one after the other: as one function they save their registers once.
[[gnu::always_inline]] inline void Dispatcher::set_request(Context& cx, Session& session, const Call& call) {
    const Command& command = *call.command;
    cx.args = Args{call.words, command.parent() != nullptr ? std::size_t{2} : std::size_t{1}, replaying_ || session.is_obeyed};
    cx.command = &command;
    cx.caller = &session;
    cx.out = &session.reply;
    cx.database = &server_.keyspace.db(session.db_index);
    cx.first_key_at = call.first_key_at;
    cx.first_key_hash = call.first_key_hash;
    cx.list = call.list;
    cx.first_word = call.first_word;
    server_.keyspace.set_touching(!session.no_touch);
}

// While clients are paused nothing goes by itself, so that what a failover hands over stands still; while data is loaded,
// because a log has still to say what becomes of a key; on a replica, because its primary says so. The source of an import
// goes on with keys that are due, and other clients' reads leave them to it.
DueKeys Dispatcher::due_keys_for(const Session& session, const Command& command) const {
    if (replaying_ || session.is_obeyed) return DueKeys::show;
    if (server_.pause.active() || server_.loading.active() || server_.role.is_replica) return DueKeys::hide;
    if (session.import_source) return DueKeys::show;
    return command.is(Flag::write) ? DueKeys::remove : DueKeys::hide;
}

[[gnu::always_inline]] inline void Dispatcher::count(Session& session, Command& command, std::uint64_t took_ns,
                                                     std::uint64_t errors_before) {
    ++server_.stats.commands;
    server_.stats.loop.execute_ns += took_ns;
    ++command.stats.calls;
    command.stats.ns += took_ns;
    if (server_.settings.latency.tracking) {
        if (!command.stats.histogram) [[unlikely]] {
            command.stats.histogram = std::make_unique<std::uint64_t[]>(LatencyHistogram::kSteps);
        }
        ++command.stats.histogram[LatencyHistogram::step_of(took_ns)];
    }
    if (session.reply.errors_written() != errors_before) [[unlikely]] {
        if (const auto counted = std::exchange(session.failures, std::nullopt)) {
            command.stats.failed += *counted;
            return;
        }
        ++command.stats.failed;
        server_.stats.count_error(session.reply.last_error());
    }
}

[[gnu::always_inline]] inline void Dispatcher::record(Session& session, Call& call, const Before& before, int db) {
    lap_ = CycleClock::ticks();
    const std::uint64_t took_ns = CycleClock::ns(lap_ - before.ticks);
    count(session, *call.command, took_ns, before.errors);
    const std::size_t replied = session.output.bytes() - before.output_bytes;
    if (server_.call_recorder.wants(call, took_ns, replied)) [[unlikely]] {
        server_.call_recorder.record(session, call, took_ns, replied);
        audit_result(server_, session, call, db, before.errors);
    }
    if (server_.tracking.any()) [[unlikely]]
        server_.tracking.after(*call.command, call.words);
    if (server_.after_command.drain(&call, db)) [[unlikely]]
        begin_laps();  // telling others is not the next command's
    // What comes next in this turn sees the time that a slow command took; what is inside of it sees one moment.
    constexpr std::uint64_t kSlowNs = 1'000'000;
    if (took_ns >= kSlowNs && depth_ == 0) [[unlikely]]
        server_.keyspace.set_now(server_.clock.wall_ms());
}

template <Dispatcher::Time time>
[[gnu::always_inline]] inline void Dispatcher::run(Context& cx, Session& session, Call& call) {
    const Command& command = *call.command;
    set_request(cx, session, call);
    // The log may want the words, all of them, when the command is over.
    const bool logged = server_.stream.on() && !replaying_;
    const int db = session.db_index;
    if (logged) {
        cx.list = nullptr;
        server_.stream.begin();
    }
    const bool stands_still = replaying_ || session.is_obeyed || server_.pause.active() || server_.loading.active() ||
                              server_.role.is_replica || server_.settings.process.import_mode;
    server_.keyspace.due_keys = stands_still ? due_keys_for(session, command) : DueKeys::remove;
    const Call* const outer = std::exchange(running_, &call);
    const Session* const outer_session = std::exchange(running_session_, &session);
    if (time != Time::inside) session.last_command = &command;
    if (time == Time::first) ++session.commands;

    const Before before{lap_, session.reply.errors_written(), session.output.bytes()};
    const std::uint64_t reply_at = logged ? session.output_end() : 0;
    if (const Status status = command.run(cx); !status) session.reply.error(status.error());
    // Afterwards, so that SELECT is shown with the database it chose, and RESET not to the monitor it was.
    const bool shown = time != Time::again && !command.is(Flag::skip_monitor) && !command.is(Flag::admin);
    if (server_.monitors.any() && shown) [[unlikely]]
        server_.monitors.feed(session, without_secrets(call));
    // A command that waits is counted once it has its answer.
    if (session.parked == Parked::blocked) [[unlikely]] {
        audit_blocking(server_, session, call);
        server_.after_command.drain();
        begin_laps();
    } else {
        record(session, call, before, db);
    }
    if (logged) server_.stream.end(session, reply_at);
    running_ = outer;
    running_session_ = outer_session;
}

// A web page can make a browser on this machine send us requests of its own. Their first lines are no commands of
// ours, but lines of the body may be: the connection ends before those are read.
bool Dispatcher::refuse_browser(Session& session, const Call& call) {
    if (!equal_nocase(call.words[0], "post") && !equal_nocase(call.words[0], "host:")) return false;
    constexpr std::int64_t kSayEveryUs = 60'000'000;
    const std::int64_t now_us = server_.clock.steady_us();
    if (now_us - browser_said_us_ > kSayEveryUs || browser_said_us_ == 0) {
        browser_said_us_ = now_us;
        log_warning(
            "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands, as a browser "
            "does "
            "that was made to talk to this server by a web page. Connection from {} aborted.",
            session.peer_address);
    }
    server_.clients.close(session);
    return true;
}

// The command behind the prefix passes all checks as if it had come alone. `call` stays whole, in case it is parked.
[[gnu::noinline]] Ran Dispatcher::execute_prefixed(Session& session, Call& call, bool is_busy) {
    const Result<ConsistencyPrefix> prefix = parse_prefix(call.words);
    Status valid = prefix ? Status{} : Status{Error{prefix.error()}};
    Call inner = call;
    if (valid && prefix->size < call.words.size()) {
        inner = {.words = call.words.subspan(prefix->size),
                 .list = call.list,
                 .first_word = call.first_word + prefix->size,
                 .request_bytes = call.request_bytes,
                 .is_oversized = call.is_oversized};
        resolve(inner);
        valid = ConsistencyGate::check_prefix(*prefix, inner);
    } else if (valid && session.in_transaction()) {
        valid = Error{"ERR The level of the connection cannot change inside MULTI. Use CONSISTENCY as a prefix"};
    }
    if (!valid) {
        begin_reply(session);
        reject(session, call, std::move(valid).error());
        end_reply(session);
        return Ran::done;
    }
    session.is_eventual = false;
    session.consistency.prefix = &*prefix;
    Ran ran = Ran::done;
    if (is_busy)
        execute_while_busy(session, inner);
    else
        ran = execute(session, inner);
    session.consistency.prefix = nullptr;
    return ran;
}

Ran Dispatcher::execute(Session& session, Call& call) {
    if (call.command == prefix_command_ && has_unparsed_prefix(session, call)) [[unlikely]]
        return execute_prefixed(session, call, false);
    if (call.command == nullptr && refuse_browser(session, call)) [[unlikely]]
        return Ran::done;
    const Verdict verdict = check_gates(session, call);
    if (verdict == Verdict::park) [[unlikely]] {
        if (session.asking == Asking::current_request) session.asking = Asking::next_request;  // it is routed again
        return Ran::parked;
    }
    begin_reply(session);
    if (verdict == Verdict::refuse) [[unlikely]] {
        reject(session, call, std::move(refusal_).error());
    } else if (session.in_transaction() && !call.command->is(Flag::unqueued)) [[unlikely]] {
        queue(session, call);
    } else {
        server_.pubsub.begin_answer(session);
        moment_us_ = 0;
        ++server_.stats.consistency.requests;
        run<Time::first>(cx_, session, call);
        if (session.holds_reply) [[unlikely]]
            server_.consistency.hold(session, &call);
        server_.pubsub.end_answer();
        if (session.tracker) [[unlikely]]
            Tracking::use_up_caching(session, *call.command);
    }
    end_reply(session);
    if (server_.blocking.has_ready()) [[unlikely]]
        server_.blocking.serve();
    return Ran::done;
}

void Dispatcher::execute_again(Session& session, Call& call) {
    if (server_.migrations.has_locks() && server_.migrations.conflicts(session, call)) [[unlikely]]
        return server_.blocking.postpone(session);
    if (server_.keyspace.views.databases != 0 && server_.write_gate.must_wait(session, call)) [[unlikely]]
        return server_.blocking.postpone(session);
    if (server_.cluster && server_.cluster->router().is_paused(session, call)) [[unlikely]]
        return server_.blocking.postpone(session);
    resume_reply(session);
    begin_laps();
    Status permitted = permit(session, call, acl::Where::toplevel);
    if (permitted && server_.cluster) permitted = server_.cluster->router().check_again(session, call);
    if (permitted) [[likely]] {
        server_.pubsub.begin_answer(session);
        if (session.holds_reply) server_.consistency.resume(session);
        run<Time::again>(cx_, session, call);
        if (session.holds_reply) server_.consistency.hold(session, &call);
        server_.pubsub.end_answer();
    } else {
        reject(session, call, permitted.error());
    }
    end_reply(session);
}

void Dispatcher::answer_late(Session& session, absl::FunctionRef<void(Reply&)> write) {
    resume_reply(session);
    const std::uint64_t errors_before = session.reply.errors_written();
    if (session.holds_reply) server_.consistency.resume(session);
    write(session.reply);
    server_.audit.record_late_result(session, error_replied_since(session, errors_before));
    // A timeout says that there was no data. An error says nothing about it.
    if (session.reply.errors_written() != errors_before) session.holds_reply = false;
    if (session.holds_reply) server_.consistency.hold(session, nullptr);
    // A session's last command is the one that waited; rows are constant, what is counted of them is not.
    count(session, const_cast<Command&>(*session.last_command), std::exchange(session.sliced_ns, 0), errors_before);
    end_reply(session);
}

void Dispatcher::begin_reply(Session& session) {
    if (session.reply_mode == ReplyMode::on) [[likely]]
        return;
    if (session.reply_mode == ReplyMode::skip_next) session.reply_mode = ReplyMode::skip_this;
    session.reply.set_muted(true);
}

// The answer of a command that waited is muted if the one it did not give would have been.
void Dispatcher::resume_reply(Session& session) { session.reply.set_muted(session.reply_mode != ReplyMode::on); }

void Dispatcher::end_reply(Session& session) {
    if (session.parked == Parked::blocked) [[unlikely]] {
        session.reply.set_muted(session.reply_mode == ReplyMode::off);
        return;  // no answer yet: it is this one that SKIP is about
    }
    if (session.reply_mode == ReplyMode::on) [[likely]] {
        session.reply.set_muted(false);
        return;
    }
    if (session.reply_mode == ReplyMode::skip_this) {
        session.reply_mode = ReplyMode::on;
        session.reply.set_muted(false);
    }
}

void Dispatcher::queue(Session& session, Call& call) {
    Transaction& transaction = *session.transaction;
    if (!transaction.aborted && !transaction.broken) {
        if (!call.stays) {
            transaction.queue.add(call);
        } else {
            if (!transaction.queue.has_lent()) borrowers_.push_back(&session);
            transaction.queue.lend(call);
        }
        transaction.flags = transaction.flags | server_.scripting->flags_of(call);
        if (!session.rights->unrestricted() && call.command->name() == "select")
            transaction.selected = static_cast<int>(parse_integer(call.words[1]).value_or(-1));
    }
    session.last_command = call.command;
    ++session.commands;
    session.reply.queued();
}

// A session that ended meanwhile is freed after the turn.
void Dispatcher::keep_lent() {
    for (Session* session : borrowers_) {
        if (session->transaction) session->transaction->queue.keep();
        server_.clients.check_input(*session);
    }
    borrowers_.clear();
}

// EXEC that is refused ends its transaction, and says so even if there was none.
Error Dispatcher::refuse_exec(Session& session, const Error& error) {
    server_.end_transaction(session);
    const Bytes why = error.text();
    return errors::exec_abort(why.starts_with("ERR ") ? why.substr(4) : why);
}

Ran Dispatcher::reject(Session& session, Call& call, Error error) {
    if (!session.is_eventual) server_.consistency.note_refusal(session, call, error);
    server_.discovery.note_refusal(session, error);
    server_.audit.record_rejection({.client = session, .db = session.db_index}, call, error.text());
    if (call.command != nullptr && is_exec(*call.command)) {
        // A cluster client has to read where to go.
        if (server_.cluster ? SlotRouter::is_redirect(error.text()) : error.text().starts_with("REDIRECT "))
            server_.end_transaction(session);
        else
            error = refuse_exec(session, error);
    } else if (session.in_transaction())
        session.transaction->aborted = true;
    if (!session.in_transaction()) session.asking = Asking::no;
    session.reply.error(error);
    if (session.holds_reply) server_.consistency.hold(session, &call);
    server_.stats.count_error(error.text());
    if (call.command != nullptr) ++call.command->stats.rejected;
    return Ran::done;
}

void Dispatcher::run_inside(Session& session, Call& call) { run_deeper<Time::inside>(session, call); }

void Dispatcher::run_from_script(Session& session, Call& call) {
    begin_laps();
    run_deeper<Time::inside>(session, call);
}

void Dispatcher::drain_effects() { server_.after_command.drain(); }

template <Dispatcher::Time time>
void Dispatcher::run_deeper(Session& session, Call& call) {
    if (depth_ == inner_.size()) [[unlikely]]
        inner_.push_back(cx_);
    run<time>(inner_[depth_++], session, call);
    --depth_;
    // The outer command goes on as it was.
    server_.keyspace.set_touching(!static_cast<const Session*>(cx_.caller)->no_touch);
}

std::int64_t Dispatcher::moment_us() {
    constexpr std::int64_t kMostUs = 1'000'000;
    const std::int64_t now_us = server_.clock.wall_us();
    if (depth_ == 0) return now_us;
    if (moment_us_ == 0 || std::abs(now_us - moment_us_) > kMostUs) moment_us_ = now_us;
    return moment_us_;
}

void Dispatcher::begin_replay() { replay_.emplace(cx_); }

void Dispatcher::replay(Session& session, Call& call) {
    replaying_ = true;
    set_request(*replay_, session, call);
    server_.keyspace.due_keys = DueKeys::show;
    // Commands of scripts run in a copy of the dispatcher's own context.
    auto* const outer = std::exchange(cx_.caller, &session);
    if (const Status status = call.command->run(*replay_); !status) session.reply.error(status.error());
    replaying_ = false;
    cx_.caller = outer;
    server_.effects.clear();
}

void Dispatcher::apply(Session& session, Call& call) {
    begin_laps();
    replaying_ = true;
    if (running_ == nullptr) [[likely]]
        run<Time::first>(cx_, session, call);
    else  // REPLICAOF NO ONE, which applies what has arrived
        run_deeper<Time::first>(session, call);
    replaying_ = false;
}

void Dispatcher::end_replay() {
    replay_.reset();
    server_.keyspace.due_keys = DueKeys::remove;
    server_.keyspace.set_touching(true);
}

void Dispatcher::execute_while_busy(Session& session, Call& call) {
    if (call.command == prefix_command_ && has_unparsed_prefix(session, call))
        return static_cast<void>(execute_prefixed(session, call, true));
    const Verdict verdict = ask<&Dispatcher::gate_authenticated, &Dispatcher::gate_known, &Dispatcher::gate_arity,
                                &Dispatcher::gate_queueable, &Dispatcher::gate_permitted, &Dispatcher::gate_subscribed,
                                &Dispatcher::gate_loading, &Dispatcher::gate_busy>(session, call);
    begin_reply(session);
    if (verdict == Verdict::refuse) {
        reject(session, call, std::move(refusal_).error());
    } else if (server_.audit.refuses(session, call)) {
        reject(session, call, kMisconfAudit);
    } else if (session.in_transaction() && !call.command->is(Flag::unqueued)) {
        queue(session, call);
    } else {
        begin_laps();
        run_deeper<Time::first>(session, call);
    }
    end_reply(session);
}

}  // namespace keel
