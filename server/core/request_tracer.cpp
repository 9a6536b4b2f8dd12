// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/request_tracer.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "conf/settings/observation.h"
#include "server/acl/user.h"
#include "server/metrics/cycle_clock.h"
#include "server/metrics/latency_monitor.h"

namespace keel {

struct OpenRequest {
    const Command* command = nullptr;
    std::shared_ptr<const acl::User> user;
    CallStart start;
    std::optional<TraceContext> context;
    std::uint64_t parent_span_id = 0;
    std::vector<std::string> keys;
    Bytes error_code;   // a constant
    PhaseSpans phases;  // those that have ended
    RequestPhase phase = RequestPhase::execution;
    std::uint64_t phase_ticks = 0;  // when `phase` began
    std::uint64_t reply_end = 0;    // Session::output_end() after its reply
    std::uint64_t count = 1;        // with the requests that have joined it
};

struct SessionTrace {
    std::optional<TraceContext> parent;
    std::optional<OpenRequest> current;
    std::vector<OpenRequest> held;   // in the order of their replies
    std::size_t joinable_holds = 0;  // the session's number of holds after held.back(); 0 once they were examined
};

namespace {

constexpr Bytes kDisconnectedCode = "DISCONNECTED";

// The first word of an error may be user data, for example in the reply of a script. So only known codes are kept.
Bytes known_error_code(Bytes error) {
    static constexpr Bytes kCodes[] = {
        "ASK",       "BUSY",        "BUSYGROUP",      "BUSYKEY",  "CLUSTERDOWN",  "CROSSSLOT",  "DENIED",
        "EXECABORT", "INPROG",      "INVALIDOBJ",     "IOERR",    "LOADING",      "MASTERDOWN", "MISCONF",
        "MOVED",     "NOAUTH",      "NOGOODSLAVE",    "NOGROUP",  "NOMASTERLINK", "NOMERGE",    "NOPERM",
        "NOPROTO",   "NOQUORUM",    "NOREPLICAS",     "NOSCRIPT", "NOTBUSY",      "OOM",        "READONLY",
        "REDIRECT",  "SESSIONLOST", "SITEDOWN",       "SITEFULL", "SITEREFUSED",  "STOREDOWN",  "STOREFENCED",
        "STOREFULL", "STOREMISS",   "STOREREJECTED",  "TRYAGAIN", "UNBLOCKED",    "UNCERTAIN",  "UNKILLABLE",
        "WRONGPASS", "WRONGTYPE",   kDisconnectedCode};
    const Bytes* const code = std::ranges::find(kCodes, error.substr(0, error.find(' ')));
    return code != std::end(kCodes) ? *code : "ERR";
}

// Such a request only prepares a later one, which is the one to trace.
bool is_preparation(const Session& session, const Command* command) {
    if (command == nullptr) return session.in_transaction();
    if (session.in_transaction()) return !command->is(Flag::unqueued);
    const Bytes name = command->name();
    return name == "multi" || name == "asking" || name == "client|caching" || name == "client|reply" ||
           name == kTraceparentCommand;
}

std::size_t hold_count(const Session& session) { return session.reply_marks.size() + session.unconfirmed.size(); }

OpenRequest* current_request(const Session& session) {
    SessionTrace* const trace = session.trace.get();
    return trace != nullptr && trace->current ? &*trace->current : nullptr;
}

}  // namespace

std::optional<TraceContext> trace_context_of(const Session& session) {
    const OpenRequest* const request = current_request(session);
    return request != nullptr ? request->context : std::nullopt;
}

void set_trace_parent(Session& session, const TraceContext& parent) {
    if (!session.trace) session.trace = std::make_shared<SessionTrace>();
    session.trace->parent = parent;
    session.traces_next = true;
}

void RequestTracer::reset_counters() {
    wait_times_ = {};
    dropped_ = 0;
}

// Geometrically distributed, so that the samples do not fall into step with a periodic workload.
std::uint64_t RequestTracer::draw_sample_interval() {
    constexpr double kMaxGap = 1e18;
    if (settings_.sample_rate <= 0) return std::numeric_limits<std::uint64_t>::max();
    if (settings_.sample_rate >= 1) return 1;
    const double gap = std::log(1 - random_.unit()) / std::log1p(-settings_.sample_rate);
    return 1 + static_cast<std::uint64_t>(std::min(gap, kMaxGap));
}

std::uint64_t RequestTracer::draw_id() { return std::max<std::uint64_t>(random_.next(), 1); }

TraceContext RequestTracer::draw_root(bool is_sampled) {
    return {.trace_id = {draw_id(), draw_id()}, .span_id = draw_id(), .is_sampled = is_sampled};
}

SessionTrace& RequestTracer::attach(Session& session) {
    if (session.trace) return *session.trace;
    if (spares_.empty()) spares_.push_back(std::make_shared<SessionTrace>());
    session.trace = std::move(spares_.back());
    spares_.pop_back();
    return *session.trace;
}

void RequestTracer::detach_if_unused(Session& session) {
    constexpr std::size_t kMaxSpares = 64;
    const SessionTrace& trace = *session.trace;
    if (trace.parent || trace.current || !trace.held.empty()) return;
    if (spares_.size() < kMaxSpares) spares_.push_back(std::move(session.trace));
    session.trace = nullptr;
}

// ---- The current request

bool RequestTracer::is_open(const Session& session) { return current_request(session) != nullptr; }

bool RequestTracer::has_parent(const Session& session) { return session.trace && session.trace->parent; }

void RequestTracer::open(Session& session, const Call& call, const CallStart& start, bool is_sampled) {
    SessionTrace& trace = attach(session);
    OpenRequest& request = trace.current.emplace();
    request.command = call.command;
    request.user = session.rights;
    request.start = start;
    request.phase_ticks = start.ticks;
    if (settings_.key_names) copy_keys(call, request);
    if ((!trace.parent && !is_sampled) || is_preparation(session, call.command)) return;
    if (!trace.parent)
        request.context = draw_root(true);
    else if (!session.traces_next)  // otherwise this request has set the parent
        adopt_parent(trace, request);
}

void RequestTracer::adopt_parent(SessionTrace& trace, OpenRequest& request) {
    if (!trace.parent) return;
    TraceContext context = *trace.parent;
    request.parent_span_id = std::exchange(context.span_id, draw_id());
    request.context = context;
    trace.parent.reset();
}

void RequestTracer::copy_keys(const Call& call, OpenRequest& request) {
    if (call.command == nullptr || !call.command->spec().arity.accepts(call.words.size())) return;
    if (!call.command->find_keys(call.words, keys_)) return;
    for (const KeyPosition& key : keys_.all()) {
        if (request.keys.size() == RequestTrace::kMaxKeys) return;
        request.keys.emplace_back(call.words[key.index].substr(0, RequestTrace::kMaxNameBytes));
    }
}

void RequestTracer::enter(Session& session, RequestPhase phase, std::uint64_t ticks) {
    if (OpenRequest* const request = current_request(session)) change_phase(*request, phase, ticks);
}

void RequestTracer::change_phase(OpenRequest& request, RequestPhase phase, std::uint64_t ticks) {
    if (phase == request.phase) return;
    end_phase(request, ticks);
    request.phase = phase;
}

void RequestTracer::end_phase(OpenRequest& request, std::uint64_t ticks) {
    ticks = std::max(ticks, request.phase_ticks);  // the counters of two cores may differ
    const std::uint64_t duration_ns = CycleClock::ns(ticks - std::exchange(request.phase_ticks, ticks));
    append_phase(request.phases, request.phase, duration_ns);
    if (request.phase == RequestPhase::execution) return;
    WaitTimes& times = wait_times_[static_cast<std::size_t>(request.phase)];
    times.steps.resize(LatencyHistogram::kSteps);
    times.steps[LatencyHistogram::step_of(duration_ns)] += request.count;
    times.total_ns += duration_ns * request.count;
}

void RequestTracer::finish(Session& session, std::uint64_t ticks) {
    OpenRequest* const request = current_request(session);
    if (request == nullptr) return;
    SessionTrace& trace = *session.trace;
    // CLIENT TRACEPARENT was one of the transaction's commands.
    if (trace.parent && request->command != nullptr && request->command->is(Flag::runs_queue))
        adopt_parent(trace, *request);
    // A preparation that has waited, as for CLIENT PAUSE, has delayed the traced request. It becomes its sibling.
    if (const auto parent = trace.parent; parent && !request->context && !request->phases.empty()) {
        adopt_parent(trace, *request);
        trace.parent = parent;
    }
    if (session.reply.errors_written() != request->start.errors)
        request->error_code = known_error_code(session.reply.last_error());
    request->reply_end = session.output_end();
    if (const std::optional<RequestPhase> phase = holding_phase(session, request->reply_end); !phase) {
        publish(session, *request, ticks);
    } else if (held_count_ >= kMaxHeld && !trace.held.empty()) {
        ++dropped_;
    } else {
        change_phase(*request, *phase, ticks);
        trace.held.push_back(std::move(*request));
        trace.joinable_holds = hold_count(session);
        ++held_count_;
    }
    trace.current.reset();
    detach_if_unused(session);
}

// ---- Delays

bool RequestTracer::is_slow(std::uint64_t duration_ns) const {
    return settings_.slower_than_us >= 0 && std::cmp_greater_equal(duration_ns / 1000, settings_.slower_than_us);
}

void RequestTracer::record_delay(const Session& session, RequestPhase phase, std::uint64_t began_ticks) {
    if (session.is_obeyed) return;  // it gets no reply
    OpenRequest request;
    request.command = session.last_command;
    request.user = session.rights;
    request.start = {.ticks = began_ticks, .errors = 0, .db = session.db_index};
    request.phase = phase;
    request.phase_ticks = began_ticks;
    publish(session, request, CycleClock::ticks());
}

// ---- Held replies

// Why the output up to `reply_end` may not be sent yet.
std::optional<RequestPhase> RequestTracer::holding_phase(const Session& session, std::uint64_t reply_end) const {
    if (session.reply_marks.holds_before(reply_end)) return RequestPhase::fsync;
    const std::optional<ConsistencyLevel> level = session.unconfirmed.level_before(reply_end);
    if (!level) return std::nullopt;
    if (*level == ConsistencyLevel::eventual) return RequestPhase::write_through;
    const bool awaits_fsync = has_aof_ && session.unconfirmed.first_needed().disk > durable_stream_offset_;
    return awaits_fsync ? RequestPhase::fsync : RequestPhase::quorum;
}

bool RequestTracer::join_held(Session& session) {
    SessionTrace* const trace = session.trace.get();
    if (trace == nullptr || trace->held.empty() || trace->joinable_holds != hold_count(session)) return false;
    ++trace->held.back().count;
    return true;
}

void RequestTracer::advance_held(Session& session) {
    std::vector<OpenRequest>& held = session.trace->held;
    if (held.empty()) return;
    session.trace->joinable_holds = 0;
    const std::uint64_t ticks = CycleClock::ticks();
    std::size_t released = 0;  // a prefix, because output behind a held reply waits too
    for (OpenRequest& request : held) {
        if (const std::optional<RequestPhase> phase = holding_phase(session, request.reply_end))
            change_phase(request, *phase, ticks);
        else
            ++released;
    }
    if (released != 0) publish_held(session, released, ticks);
}

void RequestTracer::publish_held(Session& session, std::size_t count, std::uint64_t ticks) {
    std::vector<OpenRequest>& held = session.trace->held;
    for (std::size_t i = 0; i < count; ++i) publish(session, held[i], ticks);
    held.erase(held.begin(), held.begin() + static_cast<std::ptrdiff_t>(count));
    held_count_ -= count;
    if (held.capacity() > 4 * (held.size() + 1)) held.shrink_to_fit();
    detach_if_unused(session);
}

void RequestTracer::replace_held(Session& session, std::uint64_t begin, std::uint64_t end, std::uint64_t new_end,
                                 Bytes error) {
    if (!session.trace) return;
    for (OpenRequest& request : session.trace->held) {
        if (request.reply_end <= begin) continue;
        if (request.reply_end <= end) request.error_code = known_error_code(error);
        request.reply_end = std::max(request.reply_end, end) - end + new_end;
    }
}

void RequestTracer::fail_held(Session& session, Bytes error) {
    if (!session.trace) return;
    const Bytes code = known_error_code(error);
    for (OpenRequest& request : session.trace->held) request.error_code = code;
    publish_held(session, session.trace->held.size(), CycleClock::ticks());
}

void RequestTracer::on_disconnect(Session& session) {
    fail_held(session, kDisconnectedCode);
    if (OpenRequest* const request = current_request(session)) {
        request->error_code = kDisconnectedCode;
        publish(session, *request, CycleClock::ticks());
    }
    session.trace = nullptr;
}

// ---- Results

void RequestTracer::publish(const Session& session, OpenRequest& request, std::uint64_t ticks) {
    end_phase(request, ticks);
    RequestTrace& trace = published_;
    trace.duration_ns = trace.active_ns = 0;
    for (const PhaseSpan& span : request.phases) {
        trace.duration_ns += span.duration_ns;
        if (!is_idle_phase(span.phase)) trace.active_ns += span.duration_ns;
    }
    const bool is_sampled = request.context && request.context->is_sampled;
    if (!is_slow(trace.active_ns) && !is_sampled) return;
    const std::int64_t now_us = clock_.wall_us();
    if (sink_ == nullptr && !slowest_.accepts(trace.active_ns, now_us)) return;

    trace.context = request.context ? *request.context : draw_root(false);
    trace.parent_span_id = request.parent_span_id;
    trace.command = request.command != nullptr ? Bytes{request.command->name()} : "unknown";
    trace.db = request.start.db;
    trace.client_id = session.id;
    trace.client_address = session.peer_address;
    trace.client_name = Bytes{session.name}.substr(0, RequestTrace::kMaxNameBytes);
    trace.user =
        (request.user ? Bytes{request.user->name()} : session.user_name()).substr(0, RequestTrace::kMaxNameBytes);
    trace.keys = std::move(request.keys);
    // `ticks` may be a while ago, if many replies were released at once.
    const std::uint64_t age_ns =
        CycleClock::ns(std::max(CycleClock::ticks(), request.phase_ticks) - request.start.ticks);
    trace.start_us = now_us - static_cast<std::int64_t>(age_ns / 1000);
    trace.error_code = request.error_code;
    trace.phases = std::move(request.phases);
    slowest_.add(trace, now_us);
    if (sink_ != nullptr) sink_->submit(trace);
}

}  // namespace keel
