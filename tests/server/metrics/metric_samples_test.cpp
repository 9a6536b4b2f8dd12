// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/metric_samples.h"

#include <array>
#include <catch2/catch.hpp>
#include <set>
#include <sstream>

#include "server/metrics/latency_monitor.h"

namespace {

std::string sample_lines(const keel::MetricSamples& samples) {
    std::istringstream text{samples.prometheus_text()};
    std::string lines;
    for (std::string line; std::getline(text, line);) lines += line.starts_with('#') ? "" : line + "\n";
    return lines;
}

}  // namespace

TEST_CASE("metric catalog: fields and names are unique, and each section starts with a description") {
    std::set<keel::Bytes> seen;
    for (const keel::MetricSection& section : keel::kMetricSections) {
        CHECK((section.entries.empty() || !section.entries.front().description.empty()));
        for (const keel::Metric& metric : section.entries) {
            INFO(metric.field << " " << metric.name);
            for (const keel::Bytes name : {metric.field, metric.name})
                CHECK((name.empty() || seen.insert(name).second));
            if (metric.name.starts_with("keel_"))
                CHECK(metric.name.ends_with("_total") == (metric.kind == keel::MetricKind::counter));
        }
    }
}

TEST_CASE("metric samples: fields get their Prometheus names and units, and text is left out") {
    keel::MetricSamples samples{{}};
    samples.field("os", "Linux");
    samples.field("paused_reason", "none");
    samples.size("used_memory", 9'007'199'254'740'991);
    samples.status("aof_last_write_status", false);
    samples.field("latest_fork_usec", 1500);
    samples.line("db0", "keys={}", 1);
    CHECK(sample_lines(samples) ==
          "keel_paused_reason{state=\"none\"} 1\nredis_memory_used_bytes 9007199254740991\n"
          "redis_aof_last_write_status 0\nredis_latest_fork_seconds 0.0015\n");
}

TEST_CASE("metric samples: the samples of a metric are adjacent, and duplicates are dropped") {
    keel::MetricSamples samples{{}};
    int value = 0;
    for (const keel::Bytes db : {"b", "a", "b"}) {
        samples.sample("redis_db_keys", {{"db", db}}, ++value);
        samples.sample("redis_db_keys_expiring", {{"db", db}}, 0);
    }
    CHECK(sample_lines(samples) ==
          "redis_db_keys{db=\"a\"} 2\nredis_db_keys{db=\"b\"} 1\n"
          "redis_db_keys_expiring{db=\"a\"} 0\nredis_db_keys_expiring{db=\"b\"} 0\n");
}

TEST_CASE("metric samples: latency buckets are cumulative, and count beyond 32 bits") {
    using keel::LatencyHistogram;
    std::array<std::uint64_t, LatencyHistogram::kSteps> steps{};
    keel::MetricSamples samples{{50, 50}};
    samples.latencies("unused", steps, 0);
    CHECK(samples.prometheus_text().empty());
    steps[LatencyHistogram::step_of(1500)] = 5'000'000'000;
    steps.back() = 1;
    samples.latencies("get", steps, 2500);
    const std::string text = sample_lines(samples);
    CHECK_THAT(text, Catch::StartsWith("redis_commands_latencies_usec_bucket{cmd=\"get\",le=\"1\"} 0\n"
                                       "redis_commands_latencies_usec_bucket{cmd=\"get\",le=\"2\"} 5000000000\n"));
    CHECK_THAT(text, Catch::EndsWith("le=\"1048576\"} 5000000000\n"
                                     "redis_commands_latencies_usec_bucket{cmd=\"get\",le=\"+Inf\"} 5000000001\n"
                                     "redis_commands_latencies_usec_sum{cmd=\"get\"} 2.5\n"
                                     "redis_commands_latencies_usec_count{cmd=\"get\"} 5000000001\n"
                                     "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"50\"} 1.535\n"
                                     "redis_latency_percentiles_usec_sum{cmd=\"get\"} 2.5\n"
                                     "redis_latency_percentiles_usec_count{cmd=\"get\"} 5000000001\n"));
}
