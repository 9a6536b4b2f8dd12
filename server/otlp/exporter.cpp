// SPDX-License-Identifier: BSD-3-Clause
#include "server/otlp/exporter.h"

#include <unistd.h>

#include <algorithm>
#include <array>

#include "conf/settings/network.h"
#include "conf/settings/observation.h"
#include "conf/settings/tls.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/core/request_tracer.h"
#include "server/metrics/metric_sink.h"
#include "server/otlp/batch_sender.h"
#include "server/process/version.h"

namespace keel::otlp {

namespace {

Result<Pairs> resource_of(const SettingsView& settings, Bytes run_id) {
    KEEL_TRY(Pairs pairs, parse_pairs(settings.latency.tracing.otlp_resource_attributes, "otlp-resource-attributes"));
    const auto add_default = [&pairs](Bytes key, Bytes value) {
        if (std::ranges::count(pairs, key, &Pairs::value_type::first) == 0) pairs.emplace_back(key, value);
    };
    add_default("service.name", "keel");
    add_default("service.version", kKeelVersion);
    add_default("service.instance.id", run_id);
    std::array<char, 256> host{};
    if (::gethostname(host.data(), host.size() - 1) == 0) add_default("host.name", host.data());
    add_default("keel.port", integer_text(settings.network.port != 0 ? settings.network.port : settings.tls.port));
    return pairs;
}

// Null without an endpoint.
Result<std::shared_ptr<Destination>> destination_of(const SettingsView& settings, Bytes run_id) {
    const Tracing& tracing = settings.latency.tracing;
    auto destination = std::make_shared<Destination>();
    KEEL_TRY(destination->headers, parse_headers(tracing.otlp_headers));
    KEEL_TRY(destination->resource, resource_of(settings, run_id));
    if (tracing.otlp_endpoint.empty()) return std::shared_ptr<Destination>{};
    KEEL_TRY(destination->url, parse_url(tracing.otlp_endpoint));
    if (destination->url.is_tls) {
        KEEL_TRY(destination->tls, make_tls_context(tracing.otlp_ca_cert_file));
        destination->uses_system_cas = tracing.otlp_ca_cert_file.empty();
    }
    return destination;
}

std::uint64_t secret_seed() {
    std::array<std::uint8_t, sizeof(std::uint64_t)> bytes{};
    fill_secret(bytes);
    return load<std::uint64_t>(bytes.data());
}

}  // namespace

Exporter::Exporter(const CoreServices& core, RequestTracer& tracer, std::string run_id)
    : Service(core.services),
      settings_(core.settings),
      clock_(core.clock),
      tracer_(tracer),
      run_id_(std::move(run_id)) {
    set_enabled(false);
}

Exporter::~Exporter() { tracer_.set_sink(nullptr); }

Status Exporter::configure() {
    KEEL_TRY(std::shared_ptr<Destination> destination, destination_of(settings_, run_id_));
    if (!sender_) {
        if (!destination) return {};
        KEEL_TRY(start());
    }
    collector_ = destination ? destination->url.authority : "";
    tracer_.set_sink(destination ? this : nullptr);
    sender_->set_destination(std::move(destination));
    next_warning_us_ = 0;
    is_reported_down_ = false;
    return {};
}

Status Exporter::start() {
    auto sender = std::make_unique<BatchSender>(secret_seed());
    if (!sender->started()) return sender->started();
    sender_ = std::move(sender);
    set_enabled(true);
    encoder_ = std::make_unique<SpanEncoder>(secret_seed());
    return {};
}

void Exporter::submit(const RequestTrace& trace) { sender_->add(encoder_->encode(trace)); }

void Exporter::submit_job(const JobSpan& job) {
    if (!collector_.empty()) sender_->add(encoder_->encode(job));
}

void Exporter::cron() {
    constexpr std::int64_t kRepeatUs = 60'000'000;
    if (collector_.empty()) return;
    const std::int64_t now_us = clock_.steady_us();
    if (const std::string message = sender_->take_message(); !message.empty() && now_us >= next_warning_us_) {
        log_warning("Exporting traces to {}: {}. Check the collector and the otlp settings", collector_, message);
        next_warning_us_ = now_us + kRepeatUs;
        is_reported_down_ = is_failing();
    } else if (is_reported_down_ && !is_failing()) {
        log_notice("The collector at {} accepts traces again", collector_);
        is_reported_down_ = false;
    }
}

void Exporter::flush() {
    if (sender_) sender_->flush(std::chrono::milliseconds{200});
}

bool Exporter::is_failing() const { return sender_ && sender_->state().is_failing; }

std::uint64_t Exporter::pool_bytes() const { return sender_ ? sender_->state().queue_bytes.load() : 0; }

void Exporter::report(MetricSink& out) const {
    const BatchSender::State unused;
    const BatchSender::State& state = sender_ ? sender_->state() : unused;
    out.field("otlp_exported_spans", state.exported_spans.load());
    out.field("otlp_rejected_spans", state.rejected_spans.load());
    out.field("otlp_dropped_spans", state.dropped_spans.load());
    out.field("otlp_queued_spans", state.queued_spans.load());
    out.field("otlp_failed_requests", state.failed_requests.load());
    out.status("otlp_last_export_status", !state.is_failing);
}

void Exporter::reset_counters() {
    if (sender_) sender_->reset_counters();
}

}  // namespace keel::otlp
