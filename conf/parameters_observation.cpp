// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: scripts, logs of commands, latency, events, debugging.
#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/special_kinds.h"
#include "protocol/base/number.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto scripting = field<&Settings::scripting, Member>;
template <auto Member>
constexpr auto logged = field<&Settings::command_log, Member>;
template <auto Member>
constexpr auto latency = field<&Settings::latency, Member>;
template <auto Member>
constexpr auto debug = field<&Settings::debug, Member>;

void add_scripting(Rows& rows) {
    rows.push_back(integer("busy-reply-threshold", scripting<&Scripting::busy_reply_ms>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Milliseconds that a script may run before other clients get BUSY errors and can kill it.")
                       .also("lua-time-limit"));
    rows.push_back(yes_no("lua-enable-insecure-api", scripting<&Scripting::insecure_api>,
                          {kPublic, kLocal, kLive, ParameterFlag::hidden},
                          "Allow scripts to use deprecated Lua functions such as getfenv and setfenv.")
                       .also("lua-enable-deprecated-api"));
}

void add_command_log(Rows& rows) {
    rows.push_back(
        integer("slowlog-log-slower-than", logged<&CommandLog::slower_than_us>, {-1, kMaxLong},
                {kPublic, kLocal, kLive},
                "Execution time in microseconds at which a command enters the slow log. -1 disables the log.")
            .also("commandlog-execution-slower-than"));
    rows.push_back(integer("slowlog-max-len", logged<&CommandLog::slow_max_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive}, "Maximum number of entries in the slow log.")
                       .also("commandlog-slow-execution-max-len"));
    rows.push_back(integer("slowlog-entry-max-argc", logged<&CommandLog::entry_max_arguments>, {2, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Maximum number of arguments kept in a SLOWLOG or COMMANDLOG entry."));
    rows.push_back(memory("slowlog-entry-max-string-len", logged<&CommandLog::entry_max_string_bytes>, {1, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Maximum length kept of each argument in a SLOWLOG or COMMANDLOG entry."));
    rows.push_back(memory("commandlog-request-larger-than", logged<&CommandLog::request_larger_than_bytes>,
                          {-1, kMaxLong}, {kPublic, kLocal, kLive},
                          "Request size at which a command enters the large-request log. -1 disables the log."));
    rows.push_back(integer("commandlog-large-request-max-len", logged<&CommandLog::large_request_max_entries>,
                           {0, kMaxLong}, {kPublic, kLocal, kLive},
                           "Maximum number of entries in the large-request log."));
    rows.push_back(memory("commandlog-reply-larger-than", logged<&CommandLog::reply_larger_than_bytes>, {-1, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Reply size at which a command enters the large-reply log. -1 disables the log."));
    rows.push_back(integer("commandlog-large-reply-max-len", logged<&CommandLog::large_reply_max_entries>,
                           {0, kMaxLong}, {kPublic, kLocal, kLive},
                           "Maximum number of entries in the large-reply log."));
}

void add_latency(Rows& rows) {
    rows.push_back(integer(
        "latency-monitor-threshold", latency<&Latency::monitor_threshold_ms>, {0, kMaxLong}, {kPublic, kLocal, kLive},
        "Duration in milliseconds at which the latency monitor records an event. 0 disables the monitor."));
    rows.push_back(yes_no("latency-tracking", latency<&Latency::tracking>, {kPublic, kLocal, kLive},
                          "Keep a latency histogram for each command, for INFO latencystats and LATENCY HISTOGRAM."));
    rows.push_back(latency_percentiles({kPublic, kLocal, kLive, ParameterFlag::multi_word},
                                       "Percentiles that INFO latencystats reports."));
    rows.push_back(notify_events(
        {kPublic, kLocal, kLive},
        "Keyspace notifications to publish. Channels: K keyspace, E keyevent. Classes: g generic, $ string, l list, s "
        "set, h hash, z sorted set, t stream, x expired, e evicted, m key miss, n new key, o overwritten, c type "
        "changed; A stands for g$lshztdaxe. With h, the letters S, T, I and V enable four kinds of channels that also "
        "name the hash fields. The class d covers JSON, time series, filters and sketches; a covers arrays."));
}

template <auto Member>
constexpr Field<decltype(member_type(Member))> kTracing{
    [](Settings& settings) -> auto& { return settings.latency.tracing.*Member; },
    [](const Settings& settings) -> const auto& { return settings.latency.tracing.*Member; }};

class SampleRateKind final : public Kind {
  public:
    Status set(Settings& settings, std::span<const std::string> words, Origin /*origin*/) const override {
        const double rate = parse_double(words[0]).value_or(-1);
        if (rate < 0 || rate > 1) return Error{"argument must be a " + accepted_values()};
        kTracing<&Tracing::sample_rate>.edit(settings) = rate;
        return {};
    }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return double_text(settings.latency.tracing.sample_rate);
    }
    [[nodiscard]] std::string accepted_values() const override { return "number from 0 to 1"; }
};

void add_tracing(Rows& rows) {
    rows.push_back(integer("trace-slower-than", kTracing<&Tracing::slower_than_us>, {-1, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Duration in microseconds, including waits, at which a request is traced. Waiting for "
                           "data, as in BLPOP, does not count. -1 traces only sampled requests."));
    rows.push_back(Parameter("trace-sample-rate", std::make_unique<SampleRateKind>(), {kPublic, kLocal, kLive},
                             "Fraction of all requests that are traced, whatever their duration. 0.01 is 1 %."));
    rows.push_back(yes_no("trace-key-names", kTracing<&Tracing::key_names>, {kPublic, kLocal, kLive},
                          "Include key names in LATENCY REQUESTS and in exported spans."));
    rows.push_back(string("otlp-endpoint", kTracing<&Tracing::otlp_endpoint>,
                          {kPublic, kLocal, Hook::exporter, ParameterFlag::guarded},
                          "URL of an OpenTelemetry collector that receives the traces over OTLP/HTTP. Empty "
                          "disables the export."));
    rows.push_back(string("otlp-headers", kTracing<&Tracing::otlp_headers>,
                          {kSecret, kLocal, Hook::exporter, {ParameterFlag::guarded, ParameterFlag::hidden}},
                          "HTTP headers for otlp-endpoint, as name=value pairs that are separated by commas."));
    rows.push_back(string("otlp-resource-attributes", kTracing<&Tracing::otlp_resource_attributes>,
                          {kPublic, kLocal, Hook::exporter},
                          "Resource attributes of exported spans, as name=value pairs that are separated by commas."));
    rows.push_back(string("otlp-ca-cert-file", kTracing<&Tracing::otlp_ca_cert_file>,
                          {kPublic, kLocal, Hook::exporter, {ParameterFlag::guarded, ParameterFlag::reread}},
                          "CA certificates that verify an https otlp-endpoint. Empty uses those of the system."));
}

void add_debug(Rows& rows) {
    rows.push_back(integer("watchdog-period", debug<&Debug::watchdog_period_ms>, {0, kMaxInt},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For debugging: log a stack trace when the event loop stalls for this many milliseconds. 0 "
                           "disables the watchdog."));
    rows.push_back(integer("slice-delay", debug<&Debug::slice_delay_us>, {0, kMaxInt},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: microseconds between the steps of a forkless snapshot or a sliced command."));
    rows.push_back(integer("iteration-budget", debug<&Debug::iteration_budget_us>, {0, kMaxInt},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: microseconds of commands after which the event loop postpones further requests. "
                           "With 0, it runs one at a time."));
    rows.push_back(yes_no("enable-debug-assert", debug<&Debug::enable_assert>,
                          {kPublic, kLocal, kIgnoredAtStartup, ParameterFlag::hidden},
                          "Assertions are selected at build time."));
    rows.push_back(yes_no("use-exit-on-panic", debug<&Debug::exit_on_panic>,
                          {kPublic, kLocal, kIgnored, ParameterFlag::hidden}, "A failed assertion always aborts."));
    rows.push_back(string("debug-context", debug<&Debug::context>, {kPublic, kLocal, kIgnored, ParameterFlag::hidden},
                          "Crash reports do not include this text."));
}

}  // namespace

void add_observation_rows(Rows& rows) {
    add_scripting(rows);
    add_command_log(rows);
    add_latency(rows);
    add_tracing(rows);
    add_debug(rows);
}

}  // namespace keel
