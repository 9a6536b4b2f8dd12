// SPDX-License-Identifier: BSD-3-Clause
//
// The event loop's side of `otlp-endpoint`: settings, encoding, log lines and metrics. The thread starts with the first
// endpoint, and then stays, so that CONFIG SET never waits for a collector or a name server.
#pragma once

#include <memory>
#include <string>

#include "protocol/base/result.h"
#include "server/core/core_services.h"
#include "server/core/service.h"
#include "server/metrics/request_trace.h"

namespace keel {
class MetricSink;
class RequestTracer;
}  // namespace keel

namespace keel::otlp {

class BatchSender;
class SpanEncoder;
struct JobSpan;

class Exporter final : public TraceSink, public Service {
  public:
    Exporter(const CoreServices& core, RequestTracer& tracer, std::string run_id);
    ~Exporter() override;

    // Applies the settings. After an error, the previous ones stay in use.
    Status configure();

    void submit(const RequestTrace& trace) override;
    void submit_job(const JobSpan& job);

    // Logs failures, at most once per minute.
    void cron() override;
    // At shutdown. Takes at most 200 ms.
    void flush();

    [[nodiscard]] bool is_failing() const;
    // The queue, so that a dead collector evicts no keys.
    [[nodiscard]] std::uint64_t pool_bytes() const override;
    void report(MetricSink& out) const;
    void reset_counters() override;

  private:
    Status start();

    const SettingsView& settings_;
    const Clock& clock_;
    RequestTracer& tracer_;
    const std::string run_id_;
    std::string collector_;  // host and port; empty while export is off
    std::unique_ptr<SpanEncoder> encoder_;
    std::unique_ptr<BatchSender> sender_;
    std::int64_t next_warning_us_ = 0;
    bool is_reported_down_ = false;
};

}  // namespace keel::otlp
