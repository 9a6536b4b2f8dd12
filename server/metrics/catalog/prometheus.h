// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics that INFO does not have.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kPrometheusOnly[] = {
    describe("Always 1. A server that is down has no metrics: alert on Prometheus' own `up`"),
    series(MetricKind::gauge, "redis_up"),
    describe("Always 1. The labels repeat INFO fields"),
    series(MetricKind::gauge, "redis_instance_info",
           "role, redis_version, keel_version, redis_build_id, redis_mode, os, maxmemory_policy, tcp_port, run_id, "
           "process_id, master_replid"),
    describe("Always 1. Only on a replica"),
    series(MetricKind::gauge, "redis_slave_info", "master_host, master_port, read_only"),
    describe("1 if `/readyz` succeeds"),
    series(MetricKind::gauge, "keel_ready"),
    describe("1 for each [problem](../guides/monitoring.md#problems) that the dashboard shows now"),
    series(MetricKind::gauge, "keel_problem", "problem, severity"),
    describe("The settings `maxclients`, `maxmemory` and `repl-backlog-size`"),
    series(MetricKind::gauge, "redis_config_maxclients"),
    series(MetricKind::gauge, "redis_config_maxmemory"),
    series(MetricKind::gauge, "redis_config_repl_backlog_size"),
    describe("Entries in SLOWLOG; the ID and the duration of the newest"),
    series(MetricKind::gauge, "redis_slowlog_length"),
    series(MetricKind::gauge, "redis_slowlog_last_id"),
    series(MetricKind::gauge, "redis_last_slow_execution_duration_seconds", "", kMicro),
    describe("Unix time and duration of the latest spike in LATENCY LATEST"),
    series(MetricKind::gauge, "redis_latency_spike_last", "event_name"),
    series(MetricKind::gauge, "redis_latency_spike_duration_seconds", "event_name", kMilli),
    describe("Bytes of the replication stream that a replica has not acknowledged"),
    series(MetricKind::gauge, "keel_replica_lag_bytes", "slave_ip, slave_port"),
    describe("Slots that this node's shard owns"),
    series(MetricKind::gauge, "keel_cluster_shard_slots"),
    describe("Slots that CLUSTER SETSLOT has marked as migrating or importing"),
    series(MetricKind::gauge, "keel_cluster_open_slots"),
    describe("Atomic slot migrations that CLUSTER GETSLOTMIGRATIONS lists"),
    series(MetricKind::gauge, "keel_slot_migrations", "direction, outcome"),
    describe("Of a monitored primary: reachable Sentinels including this one, reachable replicas, the quorum, and the "
             "config "
             "epoch"),
    series(MetricKind::gauge, "redis_sentinel_master_ok_sentinels", "master_name, master_address"),
    series(MetricKind::gauge, "redis_sentinel_master_ok_slaves", "master_name, master_address"),
    series(MetricKind::gauge, "redis_sentinel_master_setting_ckquorum", "master_name, master_address"),
    series(MetricKind::gauge, "redis_sentinel_master_config_epoch", "master_name, master_address"),
    describe("1 if SENTINEL CKQUORUM succeeds"),
    series(MetricKind::gauge, "redis_sentinel_master_ckquorum_status", "master_name"),
};

}  // namespace keel::catalog
