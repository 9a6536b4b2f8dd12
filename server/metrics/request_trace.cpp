// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/request_trace.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel {

namespace {

std::optional<std::uint64_t> parse_lowercase_hex(Bytes digits) {
    std::uint64_t value = 0;
    for (const char digit : digits) {
        const bool is_decimal = digit >= '0' && digit <= '9';
        if (!is_decimal && (digit < 'a' || digit > 'f')) return std::nullopt;
        value = value << 4 | static_cast<std::uint64_t>(is_decimal ? digit - '0' : digit - 'a' + 10);
    }
    return value;
}

}  // namespace

// 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01: version, trace id, span id, flags.
std::optional<TraceContext> parse_traceparent(Bytes text) {
    constexpr std::size_t kLength = 55;
    constexpr std::uint64_t kInvalidVersion = 0xff;
    if (text.size() < kLength || text[2] != '-' || text[35] != '-' || text[52] != '-') return std::nullopt;
    const auto version = parse_lowercase_hex(text.substr(0, 2));
    const auto high = parse_lowercase_hex(text.substr(3, 16));
    const auto low = parse_lowercase_hex(text.substr(19, 16));
    const auto span = parse_lowercase_hex(text.substr(36, 16));
    const auto flags = parse_lowercase_hex(text.substr(53, 2));
    if (!version || !high || !low || !span || !flags) return std::nullopt;
    if (*version == kInvalidVersion || (*high | *low) == 0 || *span == 0) return std::nullopt;
    // Later versions may append fields.
    if (text.size() > kLength && (*version == 0 || text[kLength] != '-')) return std::nullopt;
    return TraceContext{.trace_id = {*high, *low}, .span_id = *span, .is_sampled = (*flags & 1) != 0};
}

std::string format_traceparent(const TraceContext& context) {
    return fmt::format("00-{:016x}{:016x}-{:016x}-{}", context.trace_id[0], context.trace_id[1], context.span_id,
                       context.is_sampled ? "01" : "00");
}

Bytes phase_name(RequestPhase phase) {
    static constexpr Bytes kNames[] = {
        "execution",  "queue",        "pause",          "eviction",      "throttled",  "effects",
        "aof_write",  "fsync",        "quorum",         "write_through", "keys",       "acknowledgements",
        "migration",  "locked_keys",  "cold_value",     "database",      "store_job",  "store_sync",
        "read_view",  "sliced_reply", "precomputation", "session_read",  "slot_order", "slot_handover",
        "state_file", "sites",        "site_request",   "shutdown"};
    static_assert(std::size(kNames) == kRequestPhaseCount);
    return kNames[static_cast<std::size_t>(phase)];
}

void append_phase(PhaseSpans& phases, RequestPhase phase, std::uint64_t duration_ns) {
    constexpr std::size_t kMaxExactPhases = 16;
    if (phases.size() >= kMaxExactPhases) {
        const auto last = std::ranges::find(phases.rbegin(), phases.rend(), phase, &PhaseSpan::phase);
        if (last != phases.rend()) {
            last->duration_ns += duration_ns;
            for (auto later = phases.rbegin(); later != last; ++later) later->offset_ns += duration_ns;
            return;
        }
    }
    phases.push_back({phase, phases.empty() ? 0 : phases.back().offset_ns + phases.back().duration_ns, duration_ns});
}

}  // namespace keel
