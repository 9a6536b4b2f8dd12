// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of one scrape. The event loop only copies numbers into it; another thread can then format them, because
// it refers to nothing in the server.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/metrics/metric_sink.h"

namespace keel {

class MetricSamples final : public MetricSink {
  public:
    // `percentiles`, from 0 to 100, are the quantiles of the latency summaries.
    explicit MetricSamples(std::vector<double> percentiles);

    void latencies(Bytes command, std::span<const std::uint64_t> steps, std::uint64_t total_ns) override;
    void waits(Bytes reason, std::span<const std::uint64_t> steps, std::uint64_t total_ns) override;

    // In Prometheus' text format, version 0.0.4. Of samples with the same name and labels, only the first is written.
    [[nodiscard]] std::string prometheus_text() const;

  private:
    // A part of labels_ or of steps_.
    struct Range {
        std::size_t first;
        std::size_t size;
    };
    struct Sample {
        MetricId id;
        Range labels;
        double value;
    };
    struct Latencies {
        Range labels;
        std::size_t first_step;  // the steps before it, and those after `steps`, are 0
        Range steps;
        std::uint64_t total_ns;
    };

    void add_sample(MetricId id, Labels labels, double value) override;
    Range store(Labels labels);
    [[nodiscard]] Bytes labels_of(Range range) const { return Bytes{labels_}.substr(range.first, range.size); }
    void write_samples(std::string& out) const;
    void write_latencies(std::string& out) const;
    void write_waits(std::string& out) const;

    std::vector<double> percentiles_;
    std::vector<Sample> samples_;
    std::vector<Latencies> latencies_;
    std::vector<Latencies> waits_;
    std::string labels_;  // name="value",name="value"
    std::vector<std::uint64_t> steps_;
};

}  // namespace keel
