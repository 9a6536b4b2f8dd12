// SPDX-License-Identifier: BSD-3-Clause
//
// Collects the metrics of /metrics: those of INFO and CLUSTER INFO, and those that only Prometheus gets.
#pragma once

#include <memory>

#include "server/metrics/metric_samples.h"

namespace keel {

struct Server;

// O(clients + commands + databases).
[[nodiscard]] std::shared_ptr<const MetricSamples> scrape(const Server& server, bool shows_users);

}  // namespace keel
