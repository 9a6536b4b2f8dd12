// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of the process and its clients.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kServer[] = {
    describe("The Redis version that keel is compatible with, for clients that check it"),
    info_only("redis_version"),
    describe("`keel`, and its version"),
    info_only("server_name"),
    info_only("keel_version"),
    describe("The commit, 1 if the source tree was modified, and an ID of the build"),
    info_only("redis_git_sha1"),
    info_only("redis_git_dirty"),
    info_only("redis_build_id"),
    describe("`standalone`, `cluster` or `sentinel`"),
    info_only("redis_mode"),
    info_only("server_mode"),
    describe("Kernel name, release and architecture; pointer size"),
    info_only("os"),
    info_only("arch_bits"),
    describe("The compiler version; `0.0.0` for clang"),
    info_only("gcc_version"),
    describe("Constant"),
    info_only("monotonic_clock"),
    info_only("multiplexing_api"),
    info_only("atomicvar_api"),
    describe("The process ID, and the paths of the program and the configuration file"),
    gauge("process_id", "redis_process_id"),
    info_only("executable"),
    info_only("config_file"),
    describe("`systemd`, `upstart`, `no`, or `unknown` if the configured service manager was not found"),
    info_only("process_supervised"),
    describe("Random ID that changes at each start"),
    info_only("run_id"),
    describe("`port`, or `tls-port` if `port` is 0"),
    info_only("tcp_port"),
    describe("The type, addresses and port of a listener"),
    info_only("listener<n>"),
    describe("Unix time in microseconds"),
    info_only("server_time_usec"),
    describe("Time since startup"),
    gauge("uptime_in_seconds", "redis_uptime_in_seconds"),
    info_only("uptime_in_days"),
    series(MetricKind::gauge, "redis_start_time_seconds", ""),
    describe("The `hz` setting"),
    gauge("hz", "redis_hz"),
    gauge("configured_hz", "redis_configured_hz"),
    info_only("clients_hz"),
    describe("The clock for LRU eviction, in seconds"),
    info_only("lru_clock"),
    describe("1 if I/O threads are in use"),
    gauge("io_threads_active", "redis_io_threads_active"),
    describe("Remaining wait for lagging replicas. Only during a shutdown"),
    gauge("shutdown_in_milliseconds", "keel_shutdown_wait_seconds", kMilli),
    describe("The `availability-zone` setting"),
    info_only("availability_zone"),
};

inline constexpr Metric kClients[] = {
    describe("Client connections, excluding replicas"),
    gauge("connected_clients", "redis_connected_clients"),
    describe("Connections that were active in the last 512 ms"),
    gauge("active_clients", "keel_active_clients"),
    describe("The connection limit in effect"),
    gauge("maxclients", "redis_max_clients"),
    describe("Cluster bus links"),
    gauge("cluster_connections", "redis_cluster_connections"),
    describe("The largest recent input and output buffer of a client"),
    gauge("client_recent_max_input_buffer", "redis_client_recent_max_input_buffer_bytes"),
    gauge("client_recent_max_output_buffer", "redis_client_recent_max_output_buffer_bytes"),
    describe("Clients suspended for any reason: blocking commands, WAIT, MIGRATE, a pause, eviction, a sliced "
             "command, or a write that waits for one or for a snapshot"),
    gauge("blocked_clients", "redis_blocked_clients"),
    describe("Blocked clients that have a timeout"),
    gauge("clients_in_timeout_table", "redis_clients_in_timeout_table"),
    describe("Keys that clients are blocked on; those whose deletion unblocks a client"),
    gauge("total_blocking_keys", "redis_total_blocking_keys"),
    gauge("total_blocking_keys_on_nokey", "redis_total_blocking_keys_on_nokey"),
    describe("Clients with subscriptions, with MONITOR, and with CLIENT TRACKING"),
    gauge("pubsub_clients", "redis_pubsub_clients"),
    gauge("monitor_clients", "keel_monitor_clients"),
    gauge("tracking_clients", "redis_tracking_clients"),
    describe("Clients that use WATCH, and their keys"),
    gauge("watching_clients", "redis_watching_clients"),
    gauge("total_watched_keys", "redis_total_watched_keys"),
    describe("`none`, `client_pause`, `failover_in_progress`, `shutdown_in_progress` or"
             " `slot_migration_in_progress`"),
    state("paused_reason", "keel_paused_reason"),
    describe("`none`, `write` or `all`. The handover of a slot migration counts as `write`"),
    state("paused_actions", "keel_paused_actions"),
    describe("Remaining time of CLIENT PAUSE"),
    gauge("paused_timeout_milliseconds", "keel_paused_timeout_seconds", kMilli),
};

inline constexpr Metric kThreads[] = {
    describe("`clients`, `reads` and `writes` of the main thread. It owns all clients; I/O threads only take jobs"),
    info_only("io_thread_0"),
};

inline constexpr Metric kModules[] = {
    describe("One line for each Redis module whose data types are built in, with its name and version"),
    info_only("module"),
};

inline constexpr Metric kCpu[] = {
    describe("CPU seconds of the process, in the kernel and in user mode"),
    counter("used_cpu_sys", "redis_cpu_sys_seconds_total"),
    counter("used_cpu_user", "redis_cpu_user_seconds_total"),
    describe("The same for child processes that have exited"),
    counter("used_cpu_sys_children", "redis_cpu_sys_children_seconds_total"),
    counter("used_cpu_user_children", "redis_cpu_user_children_seconds_total"),
    describe("The same for the thread that executes commands"),
    counter("used_cpu_sys_main_thread", "redis_cpu_sys_main_thread_seconds_total"),
    counter("used_cpu_user_main_thread", "redis_cpu_user_main_thread_seconds_total"),
    describe("Seconds that the main thread spent serving clients"),
    counter("used_active_time_main_thread", "redis_active_time_main_thread_seconds_total"),
};

inline constexpr Metric kTls[] = {
    describe("The `tls-port` setting"),
    info_only("tls_port"),
    describe("Serial number of a certificate. The uses are `server`, `client` (outgoing links) and `ca`"),
    info_only("tls_<use>_cert_serial"),
    describe("Time until that certificate expires"),
    info_only("tls_<use>_cert_expires_in_seconds"),
    series(MetricKind::gauge, "keel_tls_cert_expires_in_seconds", "use"),
};

inline constexpr Metric kDebug[] = {
    describe("The longest event-loop iteration, in microseconds"),
    gauge("eventloop_duration_max", "keel_eventloop_max_duration_seconds", kMicro),
    describe("The most commands executed in one iteration"),
    gauge("eventloop_cmd_per_cycle_max", "keel_eventloop_max_commands"),
    describe("Microseconds spent in periodic tasks"),
    counter("eventloop_duration_cron_sum", "keel_eventloop_cron_seconds_total", kMicro),
    describe("Always 0"),
    info_only("eventloop_duration_aof_sum"),
};

}  // namespace keel::catalog
