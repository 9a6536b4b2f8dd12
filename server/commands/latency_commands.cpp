// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/latency_commands.h"

#include <fmt/core.h>

#include "conf/settings/observation.h"
#include "datatypes/command/help.h"
#include "server/core/request_tracer.h"
#include "server/metrics/latency_report.h"
#include "server/server.h"

namespace keel {

namespace {

// One command's histogram: calls that took at most so many microseconds, where that number grows. True if it was
// called at all.
bool reply_histogram(Reply& reply, const Command& command) {
    const std::uint64_t* steps = command.stats.histogram.get();
    if (steps == nullptr || LatencyHistogram::count(steps) == 0) return false;
    const auto buckets = cumulative_us(steps);
    reply.bulk(command.name());
    reply.map(2);
    reply.bulk("calls");
    reply.integer(static_cast<std::int64_t>(LatencyHistogram::count(steps)));
    reply.bulk("histogram_usec");
    reply.map(buckets.size());
    for (const auto& [us, calls] : buckets) {
        reply.integer(static_cast<std::int64_t>(us));
        reply.integer(static_cast<std::int64_t>(calls));
    }
    return true;
}

std::size_t reply_family(Reply& reply, const Command& command) {
    std::size_t shown = reply_histogram(reply, command) ? 1 : 0;
    for (const auto& sub : command.subcommands()) shown += reply_histogram(reply, *sub) ? 1 : 0;
    return shown;
}

void reply_request_trace(Reply& reply, const RequestTrace& trace) {
    const auto number = [&reply](Bytes name, auto value) {
        reply.bulk(name);
        reply.integer(static_cast<std::int64_t>(value));
    };
    const auto text = [&reply](Bytes name, Bytes value) {
        reply.bulk(name);
        reply.bulk(value);
    };
    reply.map(14);
    text("command", trace.command);
    number("start_usec", trace.start_us);
    number("duration_usec", trace.duration_ns / 1000);
    reply.bulk("phases");
    reply.array(trace.phases.size());
    for (const PhaseSpan& span : trace.phases) {
        const std::uint64_t offset_us = span.offset_ns / 1000;
        reply.array(3);
        number(phase_name(span.phase), offset_us);
        reply.integer(static_cast<std::int64_t>((span.offset_ns + span.duration_ns) / 1000 - offset_us));
    }
    text("error", trace.error_code);
    number("db", trace.db);
    reply.bulk("keys");
    reply.array(trace.keys.size());
    for (const std::string& key : trace.keys) reply.bulk(key);
    number("client_id", trace.client_id);
    text("client_addr", trace.client_address);
    text("client_name", trace.client_name);
    text("user", trace.user);
    text("trace_id", fmt::format("{:016x}{:016x}", trace.context.trace_id[0], trace.context.trace_id[1]));
    text("span_id", fmt::format("{:016x}", trace.context.span_id));
    text("parent_span_id", trace.parent_span_id == 0 ? "" : fmt::format("{:016x}", trace.parent_span_id));
}

}  // namespace

// LATENCY LATEST
Status LatencyCommands::latest(Context& cx) {
    const auto& all = server_.latency.all();
    cx.reply().array(all.size());
    for (const auto& [event, series] : all) {
        cx.reply().array(4);
        cx.reply().bulk(event);
        cx.reply().integer(series.samples.back().time_s);
        cx.reply().integer(series.samples.back().ms);
        cx.reply().integer(series.worst_ms);
    }
    return {};
}

// LATENCY HISTORY event
Status LatencyCommands::history(Context& cx) {
    const LatencyMonitor::Series* series = server_.latency.find(cx.args.next<Bytes>());
    if (series == nullptr) {
        cx.reply().empty_array();
        return {};
    }
    cx.reply().array(series->samples.size());
    for (const LatencyMonitor::Sample& sample : series->samples) {
        cx.reply().array(2);
        cx.reply().integer(sample.time_s);
        cx.reply().integer(sample.ms);
    }
    return {};
}

// LATENCY GRAPH event
Status LatencyCommands::graph(Context& cx) {
    const Bytes event = cx.args.next<Bytes>();
    const LatencyMonitor::Series* series = server_.latency.find(event);
    if (series == nullptr) return Error{fmt::format("ERR No samples available for event '{}'", event)};
    cx.reply().verbatim("txt", latency_graph(event, *series, cx.clock.wall_ms() / 1000));
    return {};
}

// LATENCY DOCTOR
Status LatencyCommands::doctor(Context& cx) {
    const bool watching = server_.settings.latency.monitor_threshold_ms > 0;
    cx.reply().verbatim("txt", latency_advice(server_.latency, watching));
    return {};
}

// LATENCY RESET [event [event ...]]
Status LatencyCommands::reset(Context& cx) {
    if (!cx.args.more()) server_.tracer->clear_slowest();
    std::size_t gone = cx.args.more() ? 0 : server_.latency.reset({});
    for (const Bytes event : cx.args.rest()) gone += event.empty() ? 0 : server_.latency.reset(event);
    cx.reply().integer(static_cast<std::int64_t>(gone));
    return {};
}

// LATENCY HISTOGRAM [command [command ...]]. A container stands for its subcommands, an unknown name for nothing.
Status LatencyCommands::histogram(Context& cx) {
    DeferredLength map = cx.reply().deferred_map();
    std::size_t shown = 0;
    if (!cx.args.more()) {
        for (const auto& command : cx.registry.all()) shown += reply_family(cx.reply(), *command);
    }
    for (const Bytes name : cx.args.rest()) {
        if (const Command* command = cx.registry.find_full(name)) shown += reply_family(cx.reply(), *command);
    }
    map.end(shown);
    return {};
}

// LATENCY REQUESTS [count]
Status LatencyCommands::requests(Context& cx) {
    constexpr std::int64_t kDefaultCount = 10;
    const std::int64_t count = cx.args.more() ? cx.args.next<std::int64_t>() : kDefaultCount;
    KEEL_TRY(cx.args.done());
    if (count < -1) return Error{"ERR count should be greater than or equal to -1"};
    const auto traces = server_.tracer->slowest(count < 0 ? SlowestRequests::kCapacity : static_cast<std::size_t>(count));
    cx.reply().array(traces.size());
    for (const RequestTrace* trace : traces) reply_request_trace(cx.reply(), *trace);
    return {};
}

std::span<const CommandSpec> LatencyCommands::rows() {
    using C = LatencyCommands;
    static constexpr Bytes kShown[] = {"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"};
    static constexpr Bytes kReset[] = {"request_policy:all_nodes", "response_policy:agg_sum"};
    static constexpr Flag kFlags = Flag::admin | Flag::noscript | Flag::loading | Flag::stale;
    static constexpr CommandSpec kSubcommands[] = {
        {.name = "latest",
         .run = method<&C::latest>,
         .arity = exactly(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "O(1)",
         .summary = "Returns the latest and the maximum latency of every event.",
         .tips = kShown},
        {.name = "history",
         .run = method<&C::history>,
         .arity = exactly(3),
         .flags = kFlags,
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "O(1)",
         .summary = "Returns the timestamped latency samples of an event.",
         .syntax = "event",
         .tips = kShown},
        {.name = "graph",
         .run = method<&C::graph>,
         .arity = exactly(3),
         .flags = kFlags,
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "O(1)",
         .summary = "Returns a text graph of an event's latency samples.",
         .syntax = "event",
         .tips = kShown},
        {.name = "doctor",
         .run = method<&C::doctor>,
         .arity = exactly(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "O(1)",
         .summary = "Returns an analysis of the latency samples, with advice.",
         .tips = kShown},
        {.name = "reset",
         .run = method<&C::reset>,
         .arity = at_least(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "O(1)",
         .summary = "Clears the latency samples of the given events, or of all.",
         .syntax = "[event [event ...]]",
         .tips = kReset},
        {.name = "histogram",
         .run = method<&C::histogram>,
         .arity = at_least(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "7.0.0",
         .complexity = "O(N) where N is the number of commands with latency information being retrieved.",
         .summary = "Returns cumulative latency histograms of commands.",
         .syntax = "[command [command ...]]",
         .tips = kShown},
        {.name = "requests",
         .run = method<&C::requests>,
         .arity = at_least(2),
         .flags = kFlags,
         .group = Group::server,
         .since = "0.2.0",
         .complexity = "O(N) where N is the number of requests returned.",
         .summary = "Returns the slowest recent requests, with the time that each spent executing and waiting.",
         .syntax = "[count:integer]",
         .tips = kShown},
        help_row(Group::server, "2.8.13"),
    };
    static constexpr CommandSpec kRows[] = {
        {.name = "latency",
         .arity = at_least(2),
         .group = Group::server,
         .since = "2.8.13",
         .complexity = "Depends on subcommand.",
         .summary = "A container for latency monitor commands.",
         .subcommands = kSubcommands},
    };
    return kRows;
}

}  // namespace keel
