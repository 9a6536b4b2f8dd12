// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/change_feeds.h"
#include "server/request/dispatch.h"

#include <algorithm>
#include <utility>

#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "datatypes/command/slicer.h"
#include "datatypes/encodings/hash.h"
#include "datatypes/keyspace/pool_room.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/cluster/cluster_node.h"
#include "server/core/request_tracer.h"
#include "server/request/audit_hooks.h"
#include "server/request/consistency_prefix.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/session/secrets.h"
#include "server/sites/site_service.h"
#include "server/stores/backing_stores.h"
#include "server/tier/tier.h"

namespace keel {

using admission::Origin;
using admission::Verdict;

namespace {
// For a call of CONSISTENCY.
[[gnu::noinline]] bool has_unparsed_prefix(const Session& session, const Call& call) {
    return call.command != nullptr && session.consistency.prefix == nullptr && session.authenticated &&
           has_prefix_form(call.words);
}

// The answer of a command that waited is muted if the one it did not give would have been.
void resume_reply(Session& session) { session.reply.set_muted(session.reply_mode != ReplyMode::on); }
}  // namespace

Dispatcher::Dispatcher(Server& server)
    : server_(server),
      cx_{.keyspace = server.keyspace,
          .effects = server.effects,
          .settings = server.settings,
          .registry = server.registry,
          .random = server.random,
          .clock = server.clock},
      admission_(server),
      traces_(server),
      prefetcher_(server.keyspace),
      registry_(server.registry) {}

// ---- Ahead ----

void Dispatcher::prefetch(std::span<Call> calls, const Session& session) {
    while (!calls.empty()) {
        const std::span<Call> batch = calls.first(std::min(calls.size(), Prefetcher::kMaxCalls));
        Prefetcher::Batch prefetch{prefetcher_};
        for (Call& call : batch) prefetch.add(call, session);
        prefetch.fetch();
        calls = calls.subspan(batch.size());
    }
}

bool Dispatcher::look_ahead(const Session& session, const Call& call) {
    const bool waits_for_store = server_.stores && server_.stores->gate().is_loading_for(session);
    if (!waits_for_store && !server_.key_gate.is_loading_for(session)) return false;
    if (!Admission::is_plainly_permitted(session, call)) return true;
    // The others may change the database or the user.
    if (call.command->spec().group == Group::connection) return call.command->name() == kTraceparentCommand;
    if (waits_for_store)
        server_.stores->gate().look_ahead(session, call);
    else
        server_.key_gate.look_ahead(session, call);
    return true;
}

void Dispatcher::wait_for_room(Session& session) {
    server_.memory_limit.wait(session.id);
    session.parked = Parked::room;
}

Status Dispatcher::admit_from_script(Session& client, const Call& call, int db, ScriptState& script) {
    Status admitted = admission_.check_script(client, call, db, script);
    if (!admitted) [[unlikely]]
        server_.discovery.note_refusal(client, admitted.error().text());
    return admitted;
}

void Dispatcher::close_holes() {
    // Holes must not be the reason that the rest of a transaction or script is refused.
    const std::uint64_t wanted = server_.stream.bytes_to_finish_unit(0, 0);
    wanted > PoolRoom::kMinRequestBytes ? server_.memory.holes.make_room(wanted) : server_.memory.holes.work();
}

bool Dispatcher::may_precompute(const Call& call, int db) { return server_.precomputations.may_be_long(call, db); }

bool Dispatcher::precompute_from_stream(Session& primary, const Call& call, int db, bool is_in_transaction) {
    return server_.precomputations.must_stream_wait(primary, call, db, is_in_transaction);
}

// A read that would have to wait is answered all the same, as its time is over.
Status Dispatcher::admit_late_read(Session& session, const Call& call) {
    return admission_.check<Origin::resumed>(session, call) == Verdict::refuse ? admission_.take_refusal() : Status{};
}

// ---- Execute ----

namespace {
[[gnu::always_inline]] inline void set_call(Context& cx, const Call& call) {
    cx.command = call.command;
    cx.first_key_at = call.first_key_at;
    cx.first_key_hash = call.first_key_hash;
    cx.list = call.list;
    cx.database->expected.set(call.entry, call.entry_version);
}

[[gnu::always_inline]] inline void set_session(Context& cx, Session& session) {
    cx.caller = &session;
    cx.out = &session.reply;
    cx.database = &cx.keyspace.db(session.db_index);
    cx.keyspace.set_touching(!session.no_touch);
}

// Begins a lap after work that no command's duration includes, except for `counted_ns`. That work still uses the time of
// this iteration. Returns its duration.
[[gnu::noinline]] std::uint64_t charge_since(Server& server, std::uint64_t ticks, std::uint64_t counted_ns = 0) {
    server.dispatcher.begin_laps();
    const std::uint64_t took_ns = CycleClock::ns(server.dispatcher.lap() - ticks);
    server.clients.budget().charge(took_ns - std::min(took_ns, counted_ns));
    return took_ns;
}

// A read has changed nothing, so its client gets an error instead of being closed.
[[gnu::noinline]] void refuse_oversized_reply(Session& session, const Command& command, std::size_t earlier_bytes) {
    if (command.is(Flag::readonly) && !session.closing && session.output.undo_overflow(earlier_bytes))
        session.reply.error(kNoMemoryForRead);
}

// Only those that get an answer count as commands, but thousands may be examined and block again.
[[gnu::noinline]] void serve_blocked_clients(Server& server) {
    const std::uint64_t started = server.dispatcher.lap();
    const std::uint64_t executed_before = server.stats.loop.execute_ns;
    server.blocking.serve();
    charge_since(server, started, server.stats.loop.execute_ns - executed_before);
}
}  // namespace

// In place of the handler alone, if Server::loads_keys. `is_admitted`: the call has just passed Admission::check().
[[gnu::noinline]] Status Dispatcher::run_with_keys(Context& cx, Session& session, const Call& call, bool is_admitted) {
    const auto handler = [&] { return server_.tier ? server_.tier->run(cx, call) : call.command->run(cx); };
    if (replaying_ || session.is_obeyed) return handler();
    const auto with_stores = [&] {
        return server_.stores ? server_.stores->guard().run(session, call, is_admitted, handler) : handler();
    };
    return server_.shares_keys ? server_.sites->recorder().run(cx, session, call, with_stores) : with_stores();
}

// Every request passes these one after the other: as one function they save their registers once.
[[gnu::always_inline]] inline void Dispatcher::set_request(Context& cx, Session& session, const Call& call) {
    const std::size_t name_words = call.command->parent() != nullptr ? 2 : 1;
    cx.args = Args{call.words, name_words, replaying_ || session.is_obeyed};
    set_session(cx, session);
    set_call(cx, call);
}

// While clients are paused nothing goes by itself, so that what a failover hands over stands still; while data is loaded,
// because a log has still to say what becomes of a key; on a replica, because its primary says so. The source of an import
// goes on with keys that are due, and other clients' reads leave them to it. Nor does a read add an event to full feeds.
// The removals of a transaction or script are one unit of the stream, so its reads remove keys only while that is small.
DueKeys Dispatcher::due_keys_for(const Session& session, const Command& command) const {
    if (replaying_ || session.is_obeyed) return DueKeys::show;
    if (server_.pause.active() || server_.loading.active()) return DueKeys::hide;
    // The AOF of a writable replica needs the removal, or its replay would apply the write to the expired value.
    if (session.import_source && !server_.role.is_replica && server_.settings.process.import_mode)
        return DueKeys::show;
    return command.is(Flag::write) ? DueKeys::remove : DueKeys::hide;
}

[[gnu::always_inline]] inline void Dispatcher::count(Session& session, Command& command, std::uint64_t took_ns,
                                                     std::uint64_t errors_before) {
    ++server_.stats.commands;
    server_.stats.loop.execute_ns += took_ns;
    ++command.stats.calls;
    command.stats.ns += took_ns;
    session.cpu_ns += took_ns;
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

[[gnu::always_inline]] inline std::uint64_t Dispatcher::record(Session& session, Call& call, const Before& before,
                                                               int db, std::uint64_t sliced_ns) {
    lap_ = CycleClock::ticks();
    const std::uint64_t took_ns = CycleClock::ns(lap_ - before.ticks) + sliced_ns;
    if (sliced_ns != 0) [[unlikely]]
        session.paced_until = session.output_end();
    if (session.output.has_overflowed()) [[unlikely]]
        refuse_oversized_reply(session, *call.command, before.output_bytes);
    count(session, *call.command, took_ns, before.errors);
    const std::size_t replied = session.output.bytes() - before.output_bytes;
    if (server_.call_recorder.wants(call, took_ns, replied)) [[unlikely]] {
        server_.call_recorder.record(session, call, took_ns, replied, sliced_ns != 0);
        audit_result(server_, session, call, db, before.errors);
        if (depth_ == 0 && !replaying_ && !session.holds_reply)
            traces_.on_result(session, call, {before.ticks, before.errors, db});
        simple_session_ = nullptr;  // the audit log may have begun to refuse commands
    }
    return took_ns;
}

[[gnu::always_inline]] inline void Dispatcher::publish(Call& call, int db) {
    if (server_.tracking.any()) [[unlikely]]
        server_.tracking.after(*call.command, call.words);
    if (server_.after_command.drain(&call, db)) [[unlikely]] {
        const std::uint64_t ended = lap_;
        begin_laps();  // telling others is not the next command's
        if (depth_ == 0 && !replaying_) {
            server_.clients.budget().charge(CycleClock::ns(lap_ - ended));
            traces_.on_effects(running_session_, ended);
        }
    }
    if (server_.keyspace.changes.has_records()) [[unlikely]]
        report_key_changes();
}

// After the effects are drained, so that observers know the position of the change in the command stream.
[[gnu::noinline]] void Dispatcher::report_key_changes() {
    ChangeCause cause = ChangeCause::command;
    if (server_.role.is_applying)
        cause = ChangeCause::replication;
    else if (replaying_)
        cause = ChangeCause::load;
    else if (running_session_ != nullptr && running_session_->is_obeyed)
        cause = ChangeCause::slot_import;
    server_.keyspace.changes.report(cause);
    if (cause != ChangeCause::command || running_ == nullptr || depth_ != 0) return;
    if (!server_.keyspace.changes.has_costly_observer() || running_session_->parked != Parked::no) return;
    // Indexing can take far longer than the write itself, so a batch of such writes has to yield.
    const std::uint64_t ended = std::exchange(lap_, CycleClock::ticks());
    const std::uint64_t indexing_ns = CycleClock::ns(lap_ - ended);
    running_->command->stats.ns += indexing_ns;
    session_of(cx_).cpu_ns += indexing_ns;
    server_.stats.loop.execute_ns += indexing_ns;
    traces_.on_effects(running_session_, ended);
    if (server_.clients.budget().spent()) server_.sliced_replies.yield(cx_);
}

// What comes next in this turn sees the time that a slow command took; what is inside of it sees one moment.
[[gnu::always_inline]] inline void Dispatcher::advance_time(std::uint64_t took_ns) {
    constexpr std::uint64_t kSlowNs = 1'000'000;
    if (took_ns >= kSlowNs && depth_ == 0) [[unlikely]]
        server_.keyspace.set_now(server_.clock.wall_ms());
}

// A command that waits is counted once it has its answer.
[[gnu::noinline]] void Dispatcher::suspend(Session& session, Call& call) {
    if (!replaying_) traces_.on_wait(session, call, Ran::done);
    audit_blocking(server_, session, call);
    server_.after_command.drain();
    if (server_.keyspace.changes.has_records()) report_key_changes();
    const std::uint64_t took_ns = charge_since(server_, lap_);
    if (!session.is_slicing) session.cpu_ns += took_ns;  // a first slice is counted with the others
}

template <Dispatcher::Time time>
[[gnu::always_inline]] inline CallStart Dispatcher::run(Context& cx, Session& session, Call& call) {
    const Command& command = *call.command;
    set_request(cx, session, call);
    const bool logged = server_.stream.on() && !replaying_;
    const int db = session.db_index;
    if (logged) server_.stream.begin();
    const bool stands_still = replaying_ || session.is_obeyed || server_.pause.active() || server_.loading.active() ||
                              server_.role.is_replica || server_.settings.process.import_mode ||
                              (server_.feeds != nullptr && server_.feeds->is_full()) ||
                              (logged && depth_ != 0 &&
                               server_.stream.bytes_to_finish_unit(0, 0) > PoolRoom::kMinRequestBytes);
    server_.keyspace.due_keys = stands_still ? due_keys_for(session, command) : DueKeys::remove;
    const Call* const outer = std::exchange(running_, &call);
    const Session* const outer_session = std::exchange(running_session_, &session);
    if (time != Time::inside) session.last_command = &command;
    if (time == Time::first) ++session.commands;

    const Before before{lap_, session.reply.errors_written(), session.output.bytes()};
    const std::uint64_t reply_at = logged ? session.output_end() : 0;
    if (const Status status = server_.loads_keys ? run_with_keys(cx, session, call, time == Time::first && depth_ == 0)
                                                 : command.run(cx);
        !status)
        session.reply.error(status.error());
    // Afterwards, so that SELECT is shown with the database it chose, and RESET not to the monitor it was.
    const bool shown = time != Time::again && !command.is(Flag::skip_monitor) && !command.is(Flag::admin);
    if (server_.monitors.any() && shown) [[unlikely]]
        server_.monitors.feed(session, without_secrets(call));
    if (session.parked == Parked::blocked) [[unlikely]] {
        suspend(session, call);
    } else {
        const std::uint64_t took_ns = record(session, call, before, db, std::exchange(session.sliced_ns, 0));
        publish(call, db);
        advance_time(took_ns);
    }
    if (logged) server_.stream.end(session, reply_at);
    running_ = outer;
    running_session_ = outer_session;
    return {before.ticks, before.errors, db};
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

// Beyond admission, this rules out what execute_checked() and run() handle and execute_simple() does not. NO-TOUCH is
// among it, because TOUCH overrides that until the next set_session().
[[gnu::always_inline]] inline bool Dispatcher::allows_simple_run(const Session& session) const {
    return admission_.admits_simple_commands(session) && session.reply_mode == ReplyMode::on &&
           (!session.holds_reply && !session.traces_next) &&
           !session.is_obeyed && !session.tracker && !session.no_touch && !replaying_ && !server_.monitors.any() &&
           !server_.role.is_replica && !server_.settings.process.import_mode;
}

[[gnu::flatten]] bool Dispatcher::begin_simple_run(Session& session) {
    if (!allows_simple_run(session)) return false;
    simple_session_ = &session;
    checks_each_request_ = admission_.depends_on_request(session);
    is_observed_ = server_.after_command.has_observers();
    cx_.args = {};
    set_session(cx_, session);
    server_.keyspace.due_keys = DueKeys::remove;
    return true;
}

// A command that could be precomputed stays in a simple run while its values are small.
[[gnu::noinline]] bool Dispatcher::runs_as_simple(Session& session, const Call& call) {
    return (&session == simple_session_ || begin_simple_run(session)) && !checks_each_request_ &&
           session.precomputations == 0 && !server_.precomputations.may_be_long(call, session.db_index);
}

Ran Dispatcher::execute_simple(Session& session, Call& call) {
    KEEL_DCHECK(allows_simple_run(session) && running_ == nullptr && !session.reply.muted());
    KEEL_DCHECK(checks_each_request_ == admission_.depends_on_request(session));
    KEEL_DCHECK(is_observed_ || !server_.after_command.has_observers());
    KEEL_DCHECK(cx_.caller == &session && cx_.database == &server_.keyspace.db(session.db_index));
    if (checks_each_request_ && !admission_.admits_request(session, call)) return execute_checked(session, call);
    cx_.args.restart(call.words, 1);
    set_call(cx_, call);
    running_ = &call;
    running_session_ = &session;
    session.last_command = call.command;
    ++session.commands;
    ++server_.stats.consistency.requests;
    server_.pubsub.begin_answer(session);
    const Before before{lap_, session.reply.errors_written(), session.output.bytes()};
    if (server_.stream.on()) server_.stream.begin();

    if (const Status status = call.command->run_simple(cx_); !status) [[unlikely]]
        session.reply.error(status.error());

    if (session.parked == Parked::blocked) [[unlikely]] {  // it continues in slices
        suspend(session, call);
    } else {
        const std::uint64_t took_ns = record(session, call, before, session.db_index, 0);
        if (is_observed_) {
            publish(call, session.db_index);
        } else {
            server_.after_command.drain_unobserved();
            if (server_.keyspace.changes.has_records()) server_.keyspace.changes.settle_charges();
        }
        advance_time(took_ns);
    }
    if (server_.stream.on()) server_.stream.end(session, session.bytes_out + before.output_bytes);
    running_ = nullptr;
    running_session_ = nullptr;
    server_.pubsub.end_answer();
    if (server_.blocking.has_ready()) [[unlikely]] {
        simple_session_ = nullptr;
        serve_blocked_clients(server_);
    }
    return Ran::done;
}

Ran Dispatcher::execute_checked(Session& session, Call& call) {
    simple_session_ = nullptr;
    if (session.traces_next) [[unlikely]]
        return traces_.execute_traced(session, call, false);
    if (call.command == prefix_command_ && has_unparsed_prefix(session, call)) [[unlikely]]
        return execute_prefixed(session, call, false);
    if (call.command == nullptr && refuse_browser(session, call)) [[unlikely]]
        return Ran::done;
    const Verdict verdict = admission_.check<Origin::client>(session, call);
    if (verdict == Verdict::wait) [[unlikely]] {
        if (session.asking == Asking::current_request) session.asking = Asking::next_request;  // it is routed again
        traces_.on_wait(session, call, Ran::parked);
        return Ran::parked;
    }
    begin_reply(session);
    if (verdict == Verdict::refuse) [[unlikely]] {
        reject(session, call, admission_.take_refusal());
        session.cpu_ns += charge_since(server_, lap_);
    } else if (session.in_transaction() && !call.command->is(Flag::unqueued)) [[unlikely]] {
        queue(session, call);
    } else {
        server_.pubsub.begin_answer(session);
        moment_us_ = 0;
        ++server_.stats.consistency.requests;
        const CallStart start = run<Time::first>(cx_, session, call);
        if (session.holds_reply) [[unlikely]] {
            server_.consistency.hold(session, &call);
            traces_.on_result(session, call, start);
        }
        server_.pubsub.end_answer();
        if (session.tracker) [[unlikely]]
            Tracking::use_up_caching(session, *call.command);
    }
    end_reply(session);
    if (server_.blocking.has_ready()) [[unlikely]]
        serve_blocked_clients(server_);
    return Ran::done;
}

void Dispatcher::execute_again(Session& session, Call& call) {
    const Verdict verdict = admission_.check<Origin::resumed>(session, call);
    if (verdict == Verdict::wait) [[unlikely]]
        return server_.blocking.postpone(session);
    resume_reply(session);
    begin_laps();
    if (verdict == Verdict::pass) [[likely]] {
        server_.pubsub.begin_answer(session);
        if (session.holds_reply) server_.consistency.resume(session);
        run<Time::again>(cx_, session, call);
        if (session.holds_reply) server_.consistency.hold(session, &call);
        server_.pubsub.end_answer();
    } else {
        reject(session, call, admission_.take_refusal());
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
    if (session.reply.errors_written() != errors_before) {
        session.holds_reply = false;
        server_.discovery.note_refusal(session, session.reply.last_error());
    }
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

namespace {

// A transaction that is refused while it is queued changes nothing.
bool can_propagate(const Server& server, const Transaction& transaction) {
    constexpr std::size_t kMaxUncheckedBytes = std::size_t{256} * 1024;
    const CommandQueue& queue = transaction.queue;
    return queue.argument_bytes() <= kMaxUncheckedBytes || !has(transaction.flags, Flag::write) ||
           server.stream.bytes_to_finish_unit(queue.argument_bytes(), queue.size()) < allocatable_with_reserve();
}

}  // namespace

void Dispatcher::queue(Session& session, Call& call) {
    Transaction& transaction = *session.transaction;
    if (!transaction.aborted && !transaction.broken) {
        if (!(transaction.queue.has_room() && can_propagate(server_, transaction)) && !session.is_obeyed) [[unlikely]]
            return static_cast<void>(reject(session, call, kNoMemoryForQueue));
        if (!call.stays) {
            transaction.queue.add(call);
        } else {
            if (!transaction.queue.has_lent()) borrowers_.push_back(&session);
            transaction.queue.lend(call);
        }
        const Flag flags = server_.scripting->flags_of(call);
        transaction.flags = transaction.flags | flags;
        transaction.missing_flags = transaction.missing_flags | ~flags;
    }
    transaction.selected = database_after(call, transaction.selected, server_.keyspace.count());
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
    server_.discovery.note_refusal(session, error.text());
    server_.write_gate.note_refusal(session.id);
    server_.audit.record_rejection({.client = session, .db = session.db_index}, call, error.text());
    if (call.command != nullptr && call.command->is(Flag::runs_queue)) {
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
    // A replica gets no replies, so it would consider its link healthy while its ACKs are refused.
    if (session.client_class == ClientClass::replica) {
        const Bytes text = error.text();
        log_warning("Disconnecting the replica at {}, as its command was refused with {}: {}", session.peer_address,
                    text.substr(0, text.find(' ')), user_data(quoted(text)));
        server_.clients.close(session);
    }
    return Ran::done;
}

void Dispatcher::execute_queued(Session& session, Call& call) {
    if (admission_.check<Origin::exec>(session, call) == Verdict::pass) [[likely]]
        return run_deeper<Time::inside>(session, call);
    const Error refusal = admission_.take_refusal();
    session.reply.error(refusal);
    server_.stats.count_error(refusal.text());
}

void Dispatcher::run_from_script(Session& session, Call& call) {
    begin_laps();
    run_deeper<Time::inside>(session, call);
}

// A running command may still change the keys that it has looked up, so it reports them when it ends.
void Dispatcher::drain_effects() {
    server_.after_command.drain();
    if (running_ == nullptr && !replaying_ && server_.keyspace.changes.has_records()) report_key_changes();
}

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
    if (const Status status = run_with_keys(*replay_, session, call, false); !status) session.reply.error(status.error());
    if (server_.keyspace.changes.has_records()) report_key_changes();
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
    if (session.traces_next) return static_cast<void>(traces_.execute_traced(session, call, true));
    if (call.command == prefix_command_ && has_unparsed_prefix(session, call))
        return static_cast<void>(execute_prefixed(session, call, true));
    const Verdict verdict = admission_.check<Origin::busy_client>(session, call);
    begin_reply(session);
    if (verdict == Verdict::refuse) {
        reject(session, call, admission_.take_refusal());
    } else if (session.in_transaction() && !call.command->is(Flag::unqueued)) {
        queue(session, call);
    } else {
        begin_laps();
        run_deeper<Time::first>(session, call);
    }
    end_reply(session);
}

}  // namespace keel
