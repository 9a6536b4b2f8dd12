// SPDX-License-Identifier: BSD-3-Clause
#include "tools/reference/metrics_page.h"

#include <fmt/core.h>

#include "server/metrics/catalog.h"

namespace keel {

namespace {

constexpr Bytes kMetricsIntroduction = R"(# INFO fields and Prometheus metrics

<!-- Generated from server/metrics/catalog/ by keel-reference. Do not edit. -->

`INFO` returns the default sections, `INFO all` also returns `threads`, `consistency`, `commandstats`, `latencystats`
and `tls`, and `INFO SECTION...` returns the named ones. A Sentinel has only `server`, `clients`, `stats`, `cpu` and
`sentinel`. [Monitoring](../guides/monitoring.md) explains the metrics port, and what to alert on.

Sizes are in bytes; a field that ends in `_human` repeats its value with a unit. Counters start at zero with the
process, and CONFIG RESETSTAT resets most of them. Some fields are constant, because clients and exporters expect them.

In Prometheus, a name that ends in `_seconds` or `_seconds_total` is in seconds, whatever unit INFO uses. `ok` and `up`
are 1, and `err`, `fail` and `down` are 0. A metric with the label `state` is 1 for the current state.
)";

void append_name(std::string& cell, Bytes name, Bytes labels = {}) {
    if (name.empty()) return;
    cell +=
        fmt::format("{}`{}{}`", cell.empty() ? "" : ", ", name, labels.empty() ? "" : fmt::format("{{{}}}", labels));
}

std::string metrics_table(std::span<const Metric> entries) {
    std::string table = "\n| field | Prometheus | meaning |\n| --- | --- | --- |\n";
    for (std::size_t i = 0; i < entries.size();) {
        const Bytes description = entries[i++].description;
        std::string fields;
        std::string names;
        for (; i < entries.size() && entries[i].description.empty(); ++i) {
            append_name(fields, entries[i].field);
            append_name(names, entries[i].name, entries[i].labels);
        }
        table += fmt::format("| {} | {} | {} |\n", fields, names, description);
    }
    return table;
}

}  // namespace

std::string metrics_page() {
    std::string page{kMetricsIntroduction};
    for (const MetricSection& section : kMetricSections) {
        page += fmt::format("\n{}\n", section.heading);
        if (!section.introduction.empty()) page += fmt::format("\n{}\n", section.introduction);
        if (!section.entries.empty()) page += metrics_table(section.entries);
    }
    return page;
}

}  // namespace keel
