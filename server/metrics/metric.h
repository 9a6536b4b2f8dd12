// SPDX-License-Identifier: BSD-3-Clause
//
// The declaration of a metric: its name in INFO, its name and type in Prometheus, and its description. The declarations
// are in catalog/.
#pragma once

#include <cstdint>
#include <span>

#include "protocol/base/bytes.h"

namespace keel {

enum class MetricKind : std::uint8_t {
    gauge,
    counter,
    state,  // text in INFO; in Prometheus a gauge of 1 with that text as the label `state`
    summary,
    histogram,
};

struct Metric {
    Bytes field;  // in INFO; <n> and the like stand for a variable part. Empty: only Prometheus has it
    Bytes name;   // in Prometheus. Empty: only INFO has it
    MetricKind kind = MetricKind::gauge;
    double divisor = 1;   // from the unit of the reported value to that of `name`
    Bytes labels{};       // for the reference
    Bytes description{};  // only in the entries that describe() makes
};

struct MetricSection {
    Bytes heading;
    Bytes introduction;
    std::span<const Metric> entries;
};

namespace catalog {

inline constexpr double kMilli = 1e3;
inline constexpr double kMicro = 1e6;
inline constexpr double kNano = 1e9;

// Starts a row of the reference, which has the metrics up to the next description. The text is Markdown, and also their
// HELP text in Prometheus.
constexpr Metric describe(Bytes text) { return {.field = {}, .name = {}, .description = text}; }
constexpr Metric gauge(Bytes field, Bytes name, double divisor = 1) {
    return {field, name, MetricKind::gauge, divisor};
}
constexpr Metric counter(Bytes field, Bytes name, double divisor = 1) {
    return {field, name, MetricKind::counter, divisor};
}
constexpr Metric state(Bytes field, Bytes name) { return {field, name, MetricKind::state, 1, "state"}; }
// Text, a constant, or a number that other metrics give.
constexpr Metric info_only(Bytes field) { return {field, {}}; }
// Has no INFO field of its own.
constexpr Metric series(MetricKind kind, Bytes name, Bytes labels = {}, double divisor = 1) {
    return {{}, name, kind, divisor, labels};
}

}  // namespace catalog

}  // namespace keel
