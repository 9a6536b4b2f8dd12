// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/scrape.h"

#include <unistd.h>

#include "conf/settings/clients.h"
#include "conf/settings/memory.h"
#include "conf/settings/observation.h"
#include "conf/settings/replication.h"
#include "replication/node.h"
#include "server/cluster/cluster_info.h"
#include "server/http/health.h"
#include "server/info/info.h"
#include "server/process/build_facts.h"
#include "server/process/version.h"
#include "server/server.h"

namespace keel {

namespace {

void sample_identity(const Server& server, MetricSink& out) {
    const bool holds_data = !server.sentinel;
    out.sample("redis_up", {}, 1);
    out.sample("redis_instance_info",
               {{"role", !holds_data                  ? ""
                         : reports_as_replica(server) ? "slave"
                                                      : "master"},
                {"redis_version", kRedisVersion},
                {"keel_version", kKeelVersion},
                {"redis_build_id", build_id()},
                {"redis_mode", server_mode(server)},
                {"os", system_name()},
                {"maxmemory_policy", holds_data ? eviction_policy_name(server) : ""},
                {"tcp_port", std::to_string(client_port(server))},
                {"run_id", server.facts.run_id},
                {"process_id", std::to_string(getpid())},
                {"master_replid", holds_data ? server.replicator.node().history().id() : ""}},
               1);
    out.sample("redis_config_maxclients", {}, server.settings.clients.max_clients);
    if (!holds_data) return;
    out.sample("redis_config_maxmemory", {}, server.settings.memory.wanted_max.bytes);
    out.sample("redis_config_repl_backlog_size", {}, server.settings.replication.backlog_bytes);
}

void sample_slow_events(const Server& server, MetricSink& out) {
    const auto& slow = server.call_logs.slow.entries();
    out.sample("redis_slowlog_length", {}, slow.size());
    out.sample("redis_slowlog_last_id", {}, slow.empty() ? 0 : slow.front().id);
    out.sample("redis_last_slow_execution_duration_seconds", {}, slow.empty() ? 0 : slow.front().figure);
    for (const auto& [event, series] : server.latency.all()) {
        if (series.samples.empty()) continue;
        out.sample("redis_latency_spike_last", {{"event_name", event}}, series.samples.back().time_s);
        out.sample("redis_latency_spike_duration_seconds", {{"event_name", event}}, series.samples.back().ms);
    }
}

}  // namespace

std::shared_ptr<const MetricSamples> scrape(const Server& server, bool shows_users) {
    auto samples = std::make_shared<MetricSamples>(server.settings.latency.percentiles);
    report_info(server, *samples, shows_users);
    if (server.cluster) report_cluster_info(*server.cluster, *samples);
    sample_identity(server, *samples);
    sample_slow_events(server, *samples);
    samples->sample("keel_ready", {}, is_ready(server));
    for (const Problem& problem : current_problems(server))
        samples->sample("keel_problem", {{"problem", problem.id}, {"severity", problem.severity}}, 1);
    return samples;
}

}  // namespace keel
