// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of ACL users.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kUsers[] = {
    describe("One line for each user that has connected or has a `user-limit`, with the numbers below. Above 1,000 "
             "users, Prometheus gets the sum of those without a limit, as `(other users)`"),
    info_only("user_<name>"),
    describe("`connections`: those that are authenticated as the user now"),
    series(MetricKind::gauge, "keel_user_connections", "user"),
    describe("`requests`; `cpu_usec`: the time of their execution; `bytes_in`, `bytes_out`: network traffic"),
    series(MetricKind::counter, "keel_user_requests_total", "user"),
    series(MetricKind::counter, "keel_user_cpu_seconds_total", "user", kMicro),
    series(MetricKind::counter, "keel_user_input_bytes_total", "user"),
    series(MetricKind::counter, "keel_user_output_bytes_total", "user"),
    describe("`throttled_clients`: connections that wait for a ceiling now; `throttled_usec`: for how long any has"),
    series(MetricKind::gauge, "keel_user_throttled_clients", "user"),
    series(MetricKind::counter, "keel_user_throttled_seconds_total", "user", kMicro),
    describe("`refused_connections`: at the user's limit of `connections`"),
    series(MetricKind::counter, "keel_user_refused_connections_total", "user"),
};

}  // namespace keel::catalog
