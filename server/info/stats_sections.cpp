// SPDX-License-Identifier: BSD-3-Clause
//
// INFO stats, keyspace, debug: what the server did.
#include <cmath>

#include "replication/node.h"
#include "server/info/sections.h"
#include "server/otlp/exporter.h"
#include "server/request/read_budget.h"
#include "server/server.h"

namespace keel::info {

namespace {

double kilobytes(const Rate& bytes) { return bytes.per_second() / 1024; }

std::uint64_t mean(std::uint64_t sum, std::uint64_t count) { return count == 0 ? 0 : sum / count; }

void write_traffic(const Stats& stats, MetricSink& out) {
    out.field("total_connections_received", stats.connections_received);
    out.field("total_commands_processed", stats.commands);
    out.field("instantaneous_ops_per_sec", std::llround(stats.commands_rate.per_second()));
    out.field("total_net_input_bytes", stats.bytes_in);
    out.field("total_net_output_bytes", stats.bytes_out);
    out.field("total_net_repl_input_bytes", stats.bytes_from_primary);
    out.field("total_net_repl_output_bytes", stats.bytes_to_replicas);
    out.decimal("instantaneous_input_kbps", kilobytes(stats.bytes_in_rate), 2);
    out.decimal("instantaneous_output_kbps", kilobytes(stats.bytes_out_rate), 2);
    out.decimal("instantaneous_input_repl_kbps", kilobytes(stats.from_primary_rate), 2);
    out.decimal("instantaneous_output_repl_kbps", kilobytes(stats.to_replicas_rate), 2);
    out.field("rejected_connections", stats.connections_rejected);
}

void write_keys(const Server& server, MetricSink& out) {
    const KeyspaceCounters& counters = server.keyspace.counters;
    const LagHistogram& lag = server.keyspace.expiry_lag;
    out.field("expired_subkeys", counters.expired_members);
    out.field("expired_fields", counters.expired_members);
    out.field("expired_subkeys_active", counters.expired_members_actively);
    out.field("expired_keys", counters.expired);
    out.field("expired_keys_active", counters.expired_actively);
    out.decimal("expired_stale_perc", 0, 2);  // an estimate of what sampling missed: here nothing is sampled
    out.field("expired_time_cap_reached_count", counters.expire_cap_reached);
    out.field("expire_cycle_cpu_milliseconds", counters.expire_us / 1000);
    out.field("expire_lag_ms_p50", lag.quantile_ms(0.5));
    out.field("expire_lag_ms_p99", lag.quantile_ms(0.99));
    out.field("expire_lag_ms_max", lag.largest_ms());
    out.field("evicted_keys", counters.evicted);
    out.field("evicted_clients", server.stats.evicted_clients);
    out.field("evicted_scripts", server.scripting->scripts.evicted());
    out.field("total_eviction_exceeded_time", server.memory_limit.total_exceeded_ms());
    out.field("current_eviction_exceeded_time", server.memory_limit.current_exceeded_ms());
    out.field("keyspace_hits", counters.hits);
    out.field("keyspace_misses", counters.misses);
}

void write_forks(const Server& server, MetricSink& out) {
    const ChildProcess::Figures& forks = server.source.forked().forks();
    out.field("latest_fork_usec", forks.last_fork_us);
    out.field("total_forks", forks.forks);
    out.field("total_fork_failures", server.source.fork_failures());
    out.field("total_sliced_commands", server.stats.sliced_commands);
    out.field("total_sliced_commands_cancelled", server.stats.sliced_commands_cancelled);
    const ReadBudget& budget = server.sliced_replies.budget();
    out.field("queued_sliced_commands", budget.queued_count());
    out.field("total_sliced_commands_queued", budget.counters.queued);
    out.field("total_sliced_commands_oom", budget.counters.failed);
    out.field("total_worker_queries", server.stats.worker_queries);
    out.field("total_write_delays", server.stats.write_delays);
    out.field("total_forced_reads", server.keyspace.views.forced_reads);
}

// Idle: defragmentation.
void write_idle(const Server& server, MetricSink& out) {
    out.field("migrate_cached_sockets", server.migrations.link_count());
    out.field("slave_expires_tracked_keys", server.replicator.own_deadlines());
    out.field("active_defrag_hits", 0);
    out.field("active_defrag_misses", 0);
    out.field("active_defrag_key_hits", 0);
    out.field("active_defrag_key_misses", 0);
    out.field("total_active_defrag_time", 0);
    out.field("current_active_defrag_time", 0);
    out.field("dump_payload_sanitizations", 0);
}

void write_denied(const Stats& stats, MetricSink& out) {
    out.field("acl_access_denied_auth", stats.acl_denied_auth);
    out.field("acl_access_denied_cmd", stats.acl_denied_command);
    out.field("acl_access_denied_key", stats.acl_denied_key);
    out.field("acl_access_denied_channel", stats.acl_denied_channel);
    out.field("acl_access_denied_db", stats.acl_denied_database);
    out.field("acl_access_denied_tls_cert", stats.acl_denied_certificate);
}

void write_threads(const Stats& stats, MetricSink& out) {
    out.field("io_threaded_reads_processed", stats.threaded_reads);
    out.field("io_threaded_writes_processed", stats.threaded_writes);
    out.field("io_threaded_total_prefetch_batches", stats.prefetch_batches);
    out.field("io_threaded_total_prefetch_entries", stats.prefetch_entries);
    out.field("io_batch_waits", stats.batch_waits);
    out.field("reply_buffer_shrinks", 0);  // all have one size
    out.field("reply_buffer_expands", 0);
}

void write_loop(const Stats& stats, MetricSink& out) {
    const LoopTimes& loop = stats.loop;
    out.field("eventloop_cycles", loop.cycles);
    out.field("eventloop_duration_sum", loop.turn_ns / 1000);
    out.field("eventloop_duration_cmd_sum", loop.execute_ns / 1000);
    out.field("eventloop_duration_read_sum", loop.read_ns / 1000);
    out.field("eventloop_duration_record_sum", loop.record_ns / 1000);
    out.field("eventloop_duration_write_sum", loop.write_ns / 1000);
    out.field("eventloop_duration_expire_sum", loop.expire_ns / 1000);
    out.field("instantaneous_eventloop_cycles_per_sec", std::llround(stats.cycles_rate.per_second()));
    out.field("instantaneous_eventloop_duration_usec", mean(loop.turn_ns, loop.cycles) / 1000);
}

void write_requests(const Stats& stats, MetricSink& out) {
    out.field("eventloop_cycles_with_clients_processing", stats.loop.cycles_with_input);
    out.field("total_client_processing_events", stats.parse_passes);
    out.field("avg_pipeline_length_sum", stats.pipelined_requests);
    out.field("avg_pipeline_length_cnt", stats.pipelines);
    out.decimal("avg_pipeline_length",
                share(static_cast<double>(stats.pipelined_requests), static_cast<double>(stats.pipelines)), 2);
    out.field("slowlog_commands_count", stats.slow_commands);
    out.decimal("slowlog_commands_time_ms_max", static_cast<double>(stats.slowest_command_us) / 1000, 2);
    out.decimal("slowlog_commands_time_ms_sum", static_cast<double>(stats.slow_commands_us) / 1000, 2);
}

}  // namespace

// I/O threads take jobs, not clients, so all clients belong to the main thread.
void threads(const Server& server, MetricSink& out) {
    const Stats& stats = server.stats;
    out.line("io_thread_0", "clients={},reads={},writes={}", server.clients.count(),
             stats.reads - std::min(stats.reads, stats.threaded_reads),
             stats.writes - std::min(stats.writes, stats.threaded_writes));
}

void stats(const Server& server, MetricSink& out) {
    const Stats& stats = server.stats;
    write_traffic(stats, out);
    write_keys(server, out);
    out.field("pubsub_channels", server.pubsub.count(TopicKind::channel));
    out.field("pubsub_patterns", server.pubsub.count(TopicKind::pattern));
    out.field("pubsubshard_channels", server.pubsub.count(TopicKind::shard));
    out.field("tracking_total_keys", server.tracking.key_count());
    out.field("tracking_total_items", server.tracking.item_count());
    out.field("tracking_total_prefixes", server.tracking.prefix_count());
    write_forks(server, out);
    const repl::Replicas::Figures& syncs = server.replicator.node().replicas().figures();
    out.field("sync_full", syncs.full);
    out.field("sync_partial_ok", syncs.partial);
    out.field("sync_partial_err", syncs.refused);
    write_idle(server, out);
    out.field("unexpected_error_replies", 0);
    out.field("total_error_replies", stats.error_replies);
    out.field("total_reads_processed", stats.reads);
    out.field("total_writes_processed", stats.writes);
    write_threads(stats, out);
    out.field("client_query_buffer_limit_disconnections", stats.query_limit_disconnections);
    out.field("client_output_buffer_limit_disconnections", stats.output_limit_disconnections);
    write_denied(stats, out);
    write_loop(stats, out);
    write_requests(stats, out);
    server.exporter->report(out);
    out.field("audit_lines", server.audit.written_lines());
    out.field("audit_dropped_lines", server.audit.dropped_lines());
    out.status("audit_last_write_status", !server.audit.last_write_failed());
}

void keyspace(const Server& server, MetricSink& out) {
    for (int i = 0; i < server.keyspace.count(); ++i) {
        const Database& db = server.keyspace.db(i);
        // Prometheus gets db0 even if it is empty, so that a sum of keys is 0 rather than absent.
        if (db.size() == 0 && (i != 0 || out.wants_lines())) continue;
        const std::string name = fmt::format("db{}", i);
        const std::string alias =
            out.wants_aliases() ? fmt::format(",keys_with_volatile_items={}", db.member_deadline_count()) : "";
        out.line(name, "keys={},expires={},avg_ttl={},subexpiry={}{}", db.size(), db.deadline_count(), db.mean_ttl_ms(),
                 db.member_deadline_count(), alias);
        out.sample("redis_db_keys", {{"db", name}}, db.size());
        out.sample("redis_db_keys_expiring", {{"db", name}}, db.deadline_count());
        out.sample("redis_db_avg_ttl_seconds", {{"db", name}}, db.mean_ttl_ms());
        out.sample("keel_db_keys_with_field_ttls", {{"db", name}}, db.member_deadline_count());
    }
}

// What one turn of the loop cost at most, for those who look for stalls.
void debug(const Server& server, MetricSink& out) {
    const LoopTimes& loop = server.stats.loop;
    out.field("eventloop_duration_aof_sum", 0);
    out.field("eventloop_duration_cron_sum", loop.cron_ns / 1000);
    out.field("eventloop_duration_max", loop.longest_ns / 1000);
    out.field("eventloop_cmd_per_cycle_max", loop.most_commands);
}

}  // namespace keel::info
