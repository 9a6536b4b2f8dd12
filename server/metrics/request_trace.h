// SPDX-License-Identifier: BSD-3-Clause
//
// The record of a finished request, for LATENCY REQUESTS, the dashboard and the OTLP exporter.
//
//     start                                                          the reply may be sent
//       | execution | cold_value | queue | execution | fsync | quorum |
//
// Invariants:
//   1. The phases follow each other without gaps, and their durations add up to that of the request.
//   2. A record holds no value and no error text. It holds key names only with trace-key-names.
//   3. Its size is bounded.
//
// Not here: recording (core/request_tracer.h).
#pragma once

#include <absl/container/inlined_vector.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

// A span of a W3C trace. Neither id is zero.
struct TraceContext {
    std::array<std::uint64_t, 2> trace_id{};  // the high half first
    std::uint64_t span_id = 0;
    bool is_sampled = false;
};

// The value of a W3C `traceparent` header.
[[nodiscard]] std::optional<TraceContext> parse_traceparent(Bytes text);
[[nodiscard]] std::string format_traceparent(const TraceContext& context);

enum class RequestPhase : std::uint8_t {
    execution,  // admission checks and the handler
    queue,      // the wait has ended, and the event loop serves other clients first
    pause,      // CLIENT PAUSE, a failover or a shutdown
    eviction,
    throttled,  // a ceiling of `user-limit`
    // Known only after the request has ended: see RequestTracer::record_delay().
    effects,
    aof_write,
    // Held replies. Where these waits overlap, the time counts for the first.
    fsync,
    quorum,
    write_through,
    // One for each WaitReason.
    keys,
    acknowledgements,
    migration,
    locked_keys,
    cold_value,
    database,
    store_job,
    store_sync,
    read_view,
    sliced_reply,
    precomputation,
    session_read,
    slot_order,
    slot_handover,
    state_file,
    sites,
    site_request,
    shutdown,
};
inline constexpr std::size_t kRequestPhaseCount = static_cast<std::size_t>(RequestPhase::shutdown) + 1;

[[nodiscard]] Bytes phase_name(RequestPhase phase);

// The client waits for work to arrive, as in BLPOP. That does not make its request slow.
[[nodiscard]] constexpr bool is_idle_phase(RequestPhase phase) {
    return phase == RequestPhase::keys || phase == RequestPhase::store_job;
}

struct PhaseSpan {
    RequestPhase phase;
    std::uint64_t offset_ns;  // from the start of the request
    std::uint64_t duration_ns;
};
using PhaseSpans = absl::InlinedVector<PhaseSpan, 4>;

// Appends a phase. Once the list is long, the time is added to the last occurrence of that phase instead.
void append_phase(PhaseSpans& phases, RequestPhase phase, std::uint64_t duration_ns);

struct RequestTrace {
    static constexpr std::size_t kMaxKeys = 8;
    static constexpr std::size_t kMaxNameBytes = 128;  // of a key, client or user

    TraceContext context;              // of this request's span; not sampled if it is only slow
    std::uint64_t parent_span_id = 0;  // 0: none
    Bytes command;                     // "get", "config|set" or "unknown"; lives as long as the command registry
    int db = 0;
    std::uint64_t client_id = 0;
    std::string client_address;  // as in CLIENT LIST
    std::string client_name;
    std::string user;
    std::vector<std::string> keys;
    std::int64_t start_us = 0;  // Unix time
    std::uint64_t duration_ns = 0;
    std::uint64_t active_ns = 0;  // without the idle phases
    std::string error_code;       // such as "WRONGTYPE", or "DISCONNECTED" if the client left first; empty: success
    PhaseSpans phases;
};

class TraceSink {
  public:
    // Called in the event loop for each slow or sampled request. Must not block.
    virtual void submit(const RequestTrace& trace) = 0;

  protected:
    ~TraceSink() = default;
};

}  // namespace keel
