// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of namespaces.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kNamespaces[] = {
    describe("One line per namespace, and one for `default`, with the numbers below"),
    info_only("namespace_<name>"),
    describe("`keys`; `bytes`: their memory, with the indexes; `maxmemory`: the namespace's own limit, or 0"),
    series(MetricKind::gauge, "keel_namespace_keys", "name"),
    series(MetricKind::gauge, "keel_namespace_bytes", "name"),
    series(MetricKind::gauge, "keel_namespace_max_bytes", "name"),
    describe("`hits`, `misses`: lookups by reads; `expired`, `evicted`: keys; `refused`: requests, at its own limit"),
    series(MetricKind::counter, "keel_namespace_hits_total", "name"),
    series(MetricKind::counter, "keel_namespace_misses_total", "name"),
    series(MetricKind::counter, "keel_namespace_expired_keys_total", "name"),
    series(MetricKind::counter, "keel_namespace_evicted_keys_total", "name"),
    series(MetricKind::counter, "keel_namespace_refused_requests_total", "name"),
    describe("`feed_length`: the entries of its change feed on this node. It grows if the consumers stop"),
    series(MetricKind::gauge, "keel_namespace_feed_length", "name"),
    describe("`scanning`: 1 while its keys are being counted or indexed, after a change of the settings"),
    series(MetricKind::gauge, "keel_namespace_scanning", "name"),
    describe("`policy`, `consistency`: the eviction policy and the level that apply. Always 1"),
    series(MetricKind::gauge, "keel_namespace_info", "name, policy, consistency"),
};

}  // namespace keel::catalog
