// SPDX-License-Identifier: BSD-3-Clause
//
// Records the phases of requests, and passes the slow and the sampled ones to LATENCY REQUESTS and to the exporter.
//
//     open() ─> current ── enter() ... ── finish() ─┬──────────────────────────┬─> slow or sampled: published
//                                                   `─> held ── update_held() ─'
//
// A sampled request is opened before it runs. Any other is opened only when it turns out to wait or to be slow, with the
// start time that the dispatcher keeps for the slow log.
//
// Invariants:
//   1. Session::trace is set only while the session has a parent for its next request, a current request or held ones.
//   2. An opened request ends once: when its reply may be sent, or when its connection closes.
//   3. Each wait of an opened request is counted in the histogram of its phase, even if the request is not published.
//   4. Memory is bounded: beyond one held request for each client, at most kMaxHeld are recorded.
//
// Not here: which requests are opened (request/trace_hooks.h).
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "server/metrics/slowest_requests.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct OpenRequest;
struct Tracing;

inline constexpr Bytes kTraceparentCommand = "client|traceparent";

// The span of the session's running or waiting request, if that is sampled or has a parent. Also valid during admission.
[[nodiscard]] std::optional<TraceContext> trace_context_of(const Session& session);
// Makes the session's next request a child of `parent`. For command handlers.
void set_trace_parent(Session& session, const TraceContext& parent);

class RequestTracer {
  public:
    static constexpr std::size_t kMaxHeld = 4096;

    struct WaitTimes {
        std::vector<std::uint64_t> steps;  // of a LatencyHistogram; empty before the first wait
        std::uint64_t total_ns = 0;
    };

    RequestTracer(const Tracing& settings, const Clock& clock, std::uint64_t seed)
        : settings_(settings), clock_(clock), random_(seed) {}

    // ---- Results

    // Null: nothing is exported.
    void set_sink(TraceSink* sink) { sink_ = sink; }
    [[nodiscard]] std::vector<const RequestTrace*> slowest(std::size_t count) const {
        return slowest_.list(count, clock_.wall_us());
    }
    void clear_slowest() { slowest_.clear(); }
    [[nodiscard]] const WaitTimes& wait_times(RequestPhase phase) const {
        return wait_times_[static_cast<std::size_t>(phase)];
    }
    // Requests that were not recorded because of invariant 4.
    [[nodiscard]] std::uint64_t dropped() const { return dropped_; }
    void reset_counters();

    // The number of requests up to and including the next sample.
    [[nodiscard]] std::uint64_t draw_sample_interval();

    // ---- The current request. Times are ticks of the CycleClock.

    [[nodiscard]] static bool is_open(const Session& session);
    [[nodiscard]] static bool has_parent(const Session& session);
    // Begins its execution phase. A parent's sampling decision overrides `is_sampled`.
    void open(Session& session, const Call& call, const CallStart& start, bool is_sampled);
    // These two do nothing if no request is open.
    void enter(Session& session, RequestPhase phase, std::uint64_t ticks);
    // The reply is in the output, and its holds are in place.
    void finish(Session& session, std::uint64_t ticks);

    // ---- Delays between the end of a request and the sending of its reply

    [[nodiscard]] bool is_slow(std::uint64_t duration_ns) const;
    // Publishes the time since `began_ticks` as a trace of its own, for the session's last command.
    void record_delay(const Session& session, RequestPhase phase, std::uint64_t began_ticks);

    // ---- Held replies

    // For a request that was not opened: if its reply waits for the same holds as the last held request, and since the same
    // event-loop iteration, it is counted with that one.
    [[nodiscard]] static bool join_held(Session& session);
    // These two tell the local fsync of a STRONG reply from the wait for the other voters.
    void set_has_aof(bool has_aof) { has_aof_ = has_aof; }
    void set_durable_stream_offset(std::uint64_t offset) { durable_stream_offset_ = offset; }
    // The session's holds may have changed.
    void update_held(Session& session) {
        if (session.trace) advance_held(session);
    }
    // The output from `begin` to `end` was replaced by errors, which end at `new_end`.
    static void replace_held(Session& session, std::uint64_t begin, std::uint64_t end, std::uint64_t new_end,
                             Bytes error);
    // No held reply will be sent.
    void fail_held(Session& session, Bytes error);

    void on_disconnect(Session& session);

  private:
    SessionTrace& attach(Session& session);
    void detach_if_unused(Session& session);
    [[nodiscard]] std::uint64_t draw_id();
    [[nodiscard]] TraceContext draw_root(bool is_sampled);
    void adopt_parent(SessionTrace& trace, OpenRequest& request);
    void copy_keys(const Call& call, OpenRequest& request);
    void end_phase(OpenRequest& request, std::uint64_t ticks);
    void change_phase(OpenRequest& request, RequestPhase phase, std::uint64_t ticks);
    [[nodiscard]] std::optional<RequestPhase> holding_phase(const Session& session, std::uint64_t reply_end) const;
    void advance_held(Session& session);
    void publish_held(Session& session, std::size_t count, std::uint64_t ticks);
    void publish(const Session& session, OpenRequest& request, std::uint64_t ticks);

    const Tracing& settings_;
    const Clock& clock_;
    Random random_;
    TraceSink* sink_ = nullptr;
    SlowestRequests slowest_;
    std::array<WaitTimes, kRequestPhaseCount> wait_times_;
    bool has_aof_ = false;
    std::uint64_t durable_stream_offset_ = 0;
    std::size_t held_count_ = 0;
    std::uint64_t dropped_ = 0;
    // Reused, so that recording a request rarely allocates.
    std::vector<std::shared_ptr<SessionTrace>> spares_;
    RequestTrace published_;
    KeyList keys_;
};

}  // namespace keel
