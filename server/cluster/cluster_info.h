// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of a cluster node: those of CLUSTER INFO, and for Prometheus also its slots and migrations.
#pragma once

namespace keel {

class ClusterNode;
class MetricSink;

void report_cluster_info(ClusterNode& cluster, MetricSink& out);

}  // namespace keel
