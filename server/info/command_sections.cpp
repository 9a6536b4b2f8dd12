// SPDX-License-Identifier: BSD-3-Clause
//
// INFO commandstats, errorstats, latencystats: what is counted for each command and each error.
#include "conf/settings/observation.h"
#include "server/core/request_tracer.h"
#include "server/info/sections.h"
#include "server/server.h"

namespace keel::info {

namespace {

// "99.9", "50": a percentile without the zeros that say nothing.
std::string percentile_text(double percentile) {
    std::string text = fmt::format("{:.3f}", percentile);
    while (text.back() == '0') text.pop_back();
    if (text.back() == '.') text.pop_back();
    return text;
}

double microseconds(std::uint64_t ns) { return static_cast<double>(ns) / 1000; }

void report_request_waits(const RequestTracer& tracer, MetricSink& out) {
    out.sample("keel_request_traces_dropped_total", {}, tracer.dropped());
    for (std::size_t i = 0; i < kRequestPhaseCount; ++i) {
        const auto phase = static_cast<RequestPhase>(i);
        const RequestTracer::WaitTimes& times = tracer.wait_times(phase);
        if (!times.steps.empty()) out.waits(phase_name(phase), times.steps, times.total_ns);
    }
}

}  // namespace

void command_stats(const Server& server, MetricSink& out) {
    server.registry.each([&out](const Command& command) {
        const CommandStats& stats = command.stats;
        if (stats.calls == 0 && stats.rejected == 0 && stats.failed == 0) return;
        const Labels labels{{"cmd", command.name()}};
        out.sample("redis_commands_total", labels, stats.calls);
        out.sample("redis_commands_duration_seconds_total", labels, stats.ns);
        out.sample("redis_commands_rejected_calls_total", labels, stats.rejected);
        out.sample("redis_commands_failed_calls_total", labels, stats.failed);
        if (!out.wants_lines()) return;
        const double mean_us = share(microseconds(stats.ns), static_cast<double>(stats.calls));
        out.line(fmt::format("cmdstat_{}", command.name()),
                 "calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}", stats.calls,
                 stats.ns / 1000, mean_us, stats.rejected, stats.failed);
    });
}

void error_stats(const Server& server, MetricSink& out) {
    for (const auto& [code, count] : server.stats.errors) {
        std::string shown = one_line(code);
        std::replace(shown.begin(), shown.end(), ':', '_');  // it would end the field's name
        out.line(fmt::format("errorstat_{}", shown), "count={}", count);
        out.sample("redis_errors_total", {{"err", code}}, count);
    }
}

void latency_stats(const Server& server, MetricSink& out) {
    report_request_waits(*server.tracer, out);
    if (!server.settings.latency.tracking) return;
    server.registry.each([&](const Command& command) {
        const std::uint64_t* steps = command.stats.histogram.get();
        if (steps == nullptr) return;
        out.latencies(command.name(), {steps, LatencyHistogram::kSteps}, command.stats.ns);
        if (!out.wants_lines() || LatencyHistogram::count(steps) == 0) return;
        std::string line;
        for (const double percentile : server.settings.latency.percentiles) {
            const double us = microseconds(LatencyHistogram::quantile_ns(steps, percentile / 100));
            line += fmt::format("{}p{}={:.3f}", line.empty() ? "" : ",", percentile_text(percentile), us);
        }
        out.line(fmt::format("latency_percentiles_usec_{}", command.name()), "{}", line);
    });
}

}  // namespace keel::info
