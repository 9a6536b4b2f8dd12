// SPDX-License-Identifier: BSD-3-Clause
//
// Scripts, SLOWLOG, latency, debugging: what is watched while the server runs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keel {

struct Scripting {
    std::int64_t busy_reply_ms = 5000;  // scripts and modules running longer get BUSY answers; 0: never
    bool insecure_api = false;
};

// Keep a command that took, brought or gave more than its threshold. A threshold of -1: keep none.
struct CommandLog {
    std::int64_t slower_than_us = 10000;
    std::uint64_t slow_max_entries = 128;
    std::int64_t request_larger_than_bytes = 1 << 20;
    std::uint64_t large_request_max_entries = 128;
    std::int64_t reply_larger_than_bytes = 1 << 20;
    std::uint64_t large_reply_max_entries = 128;
    std::uint64_t entry_max_arguments = 32;
    std::uint64_t entry_max_string_bytes = 128;
};

struct Tracing {
    std::int32_t slower_than_us = 10000;  // -1: only sampled requests are recorded
    double sample_rate = 0;
    bool key_names = false;
    std::string otlp_endpoint;  // empty: nothing is exported
    std::string otlp_headers;
    std::string otlp_resource_attributes;
    std::string otlp_ca_cert_file;
};

struct Latency {
    std::int64_t monitor_threshold_ms = 0;  // 0: off
    bool tracking = true;
    std::vector<double> percentiles{50, 99, 99.9};
    Tracing tracing;
};

struct Debug {
    std::int32_t watchdog_period_ms = 0;
    std::int32_t slice_delay_us = 0;
    std::int32_t iteration_budget_us = 500;
    bool enable_assert = false;
    bool exit_on_panic = false;
    std::string context;
};

}  // namespace keel
