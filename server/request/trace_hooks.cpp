// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/trace_hooks.h"

#include <algorithm>

#include "conf/settings/aof.h"
#include "conf/settings/observation.h"
#include "conf/settings/stores.h"
#include "server/core/request_tracer.h"
#include "server/request/consistency_prefix.h"
#include "server/server.h"

namespace keel {

namespace {

bool replies_may_wait_for_disk(const SettingsView& settings) {
    const auto is_write_through = [](const StoreSettings& store) { return store.mode == StoreMode::write_through; };
    return (settings.aof.enabled && settings.aof.fsync == Aof::Fsync::always) ||
           std::ranges::any_of(settings.stores.all, is_write_through);
}

RequestPhase phase_of_parked(const Waiters& waiters, const Session& session) {
    if (session.parked == Parked::paused) return RequestPhase::pause;
    if (session.parked == Parked::room) return RequestPhase::eviction;
    if (session.parked == Parked::throttled) return RequestPhase::throttled;
    return waiters.phase_of(session);
}

}  // namespace

void TraceHooks::apply_settings() {
    const Tracing& settings = server_.settings.latency.tracing;
    slow_ns_ = settings.slower_than_us < 0 ? kNever : static_cast<std::uint64_t>(settings.slower_than_us) * 1000;
    mode_ = settings.sample_rate > 0 ? TraceMode::samples : TraceMode::none;
    if (slow_ns_ != kNever && replies_may_wait_for_disk(server_.settings)) mode_ = TraceMode::holds;
    until_sampled_ = server_.tracer->draw_sample_interval();
    server_.tracer->set_has_aof(server_.settings.aof.enabled);
}

CallStart TraceHooks::start_of(const Session& session) const {
    return {.ticks = server_.dispatcher.lap(), .errors = session.reply.errors_written(), .db = session.db_index};
}

// A request with the prefix CONSISTENCY is recorded as the command behind it.
void TraceHooks::open(Session& session, const Call& call, const CallStart& start, bool is_sampled) {
    if (call.command != nullptr && call.command->name() == kConsistencyCommand && has_prefix_form(call.words)) {
        if (const Result<ConsistencyPrefix> prefix = parse_prefix(call.words);
            prefix && prefix->size < call.words.size()) {
            Call inner{.words = call.words.subspan(prefix->size)};
            server_.dispatcher.resolve(inner);
            return server_.tracer->open(session, inner, start, is_sampled);
        }
    }
    server_.tracer->open(session, call, start, is_sampled);
}

// ---- Requests that are opened before they run

Ran TraceHooks::execute_sampled(Session& session, Call& call) {
    until_sampled_ = server_.tracer->draw_sample_interval();
    begin(session, call, !session.is_obeyed && session.client_class != ClientClass::replica);
    return end(session, server_.dispatcher.execute(session, call));
}

[[gnu::noinline]] Ran TraceHooks::execute_traced(Session& session, Call& call, bool is_busy) {
    server_.dispatcher.begin_laps();
    begin(session, call, false);
    if (!is_busy) return end(session, server_.dispatcher.execute(session, call));
    server_.dispatcher.execute_while_busy(session, call);
    return end(session, Ran::done);
}

void TraceHooks::begin(Session& session, const Call& call, bool is_sampled) {
    session.traces_next = false;
    if (RequestTracer::is_open(session))
        server_.tracer->enter(session, RequestPhase::execution, server_.dispatcher.lap());
    else
        open(session, call, start_of(session), is_sampled);
}

Ran TraceHooks::end(Session& session, Ran ran) {
    if (ran == Ran::parked) return ran;
    if (session.parked != Parked::blocked) server_.tracer->finish(session, CycleClock::ticks());
    session.traces_next = RequestTracer::has_parent(session);
    return ran;
}

// ---- Requests that are opened afterwards

[[gnu::noinline]] void TraceHooks::on_wait(Session& session, const Call& call, Ran ran) {
    if (!RequestTracer::is_open(session)) {
        if (slow_ns_ == kNever || session.closing) return;
        open(session, call, start_of(session), false);
    }
    server_.dispatcher.begin_laps();
    server_.tracer->enter(session, phase_of_parked(server_.waiters, session), server_.dispatcher.lap());
    if (ran == Ran::parked) session.traces_next = true;
}

[[gnu::noinline]] void TraceHooks::on_result(Session& session, const Call& call, const CallStart& start) {
    if (std::exchange(awaits_exec_, false)) server_.call_recorder.update_thresholds();
    has_result_ = mode_ == TraceMode::holds;
    if (!has_result_) record_if_notable(session, call, start);
}

// A request that is open, or will be for its voters, counts this time as execution.
[[gnu::noinline]] void TraceHooks::on_effects(const Session* session, std::uint64_t began_ticks) {
    if (CycleClock::ns(server_.dispatcher.lap() - began_ticks) < slow_ns_ || session == nullptr) return;
    if (has_result_ || session->holds_reply || RequestTracer::is_open(*session)) return;
    server_.tracer->record_delay(*session, RequestPhase::effects, began_ticks);
}

void TraceHooks::trace_running_exec() {
    awaits_exec_ = true;
    server_.call_recorder.update_thresholds();
}

void TraceHooks::record_if_notable(Session& session, const Call& call, const CallStart& start) {
    has_result_ = false;
    const std::uint64_t ended = server_.dispatcher.lap();
    // If the request has set a parent, it may be a transaction that contains CLIENT TRACEPARENT.
    const bool has_parent =
        session.traces_next && call.command != nullptr && call.command->name() != kTraceparentCommand;
    const bool is_wanted = has_parent || CycleClock::ns(ended - start.ticks) >= slow_ns_;
    if (!is_wanted && (!session.has_held_output() || slow_ns_ == kNever)) return;
    if (session.closing || session.parked == Parked::blocked || RequestTracer::is_open(session)) return;
    if (!is_wanted && RequestTracer::join_held(session)) return;
    open(session, call, start, false);
    server_.tracer->finish(session, ended);
}

}  // namespace keel
