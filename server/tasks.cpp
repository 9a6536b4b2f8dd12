// SPDX-License-Identifier: BSD-3-Clause
#include "server/tasks.h"

#include <algorithm>

#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/tls.h"
#include "datatypes/encodings/used_memory.h"
#include "server/cluster/cluster_node.h"
#include "server/fanout/fanout_service.h"
#include "server/http/metrics_port.h"
#include "server/namespaces/namespace_limits.h"
#include "server/otlp/exporter.h"
#include "server/process/crash_report.h"
#include "server/replication/stranded_clients.h"
#include "server/search/search_service.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"
#include "server/sites/site_service.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"
#include "server/tier/tier.h"

namespace keel {

namespace {

// The admission checks then refuse the requests that were waiting for memory.
void wake_refused_writers(Server& server) {
    if (server.memory_limit.anyone_waits() && server.tier->refuses_writers())
        server.reclaimer.wake_all(server.memory_limit);
}

void work_on_indexes(Server& server) {
    server.search->work();
    if (!server.search->has_work()) server.sliced_replies.wake_waiting();
}

// Backing stores can be added at any time. They share the tasks of other features, which costs least without them.
void schedule_stores_and_pause_end(Server& server) {
    server.scheduler.add_settle(
        [&server] {
            if (server.stores) server.stores->settle();
            if (server.pause.active() && server.pause.expire(server.clock.wall_ms()))
                server.clients.wake_all(Parked::paused);
        },
        [&server](std::int64_t now_us) {
            if (server.pause.until_ms() == 0) return kNeverUs;
            const std::int64_t left_ms = server.pause.until_ms() - server.clock.wall_ms();
            return left_ms <= 0 ? now_us : time_after_us(now_us, left_ms);
        });
}

void schedule_cluster_tasks(Scheduler& scheduler, ClusterNode& node, FanoutService& fanout) {
    scheduler.add_settle(
        [&node, &fanout] {
            node.work();
            fanout.work();
        },
        [&node, &fanout](std::int64_t now_us) {
            return std::min({node.next_tick_us(), node.transfers().next_work_us(now_us), fanout.next_work_us()});
        });
    scheduler.add_periodic([&fanout] { fanout.cron(); });
}

// Timeouts come after every condition that may end a wait in the same iteration.
void schedule_settle_tasks(Server& server) {
    constexpr std::int64_t kFailoverPollUs = 5000;
    Scheduler& scheduler = server.scheduler;
    schedule_stores_and_pause_end(server);
    if (SentinelNode* const node = server.sentinel.get())
        scheduler.add_settle([node] { node->work(); }, [node](std::int64_t) { return node->next_tick_us(); });
    if (server.cluster) schedule_cluster_tasks(server.scheduler, *server.cluster, *server.fanout);
    scheduler.add_settle([&server] { server.migrations.settle(); },
                         [&server](std::int64_t) { return server.migrations.next_look_us(); });
    scheduler.add_settle(
        [&server] { server.confirmations.settle(); },
        [&server](std::int64_t now_us) { return server.confirmations.has_news() ? now_us : kNeverUs; });
    scheduler.add_settle(
        [&server] {
            if (server.failover.active()) server.failover.look();
        },
        [&server](std::int64_t now_us) { return server.failover.active() ? now_us + kFailoverPollUs : kNeverUs; });
    scheduler.add_settle(
        [&server] {
            if (server.blocking.any()) server.blocking.serve();
            server.waiters.expire_timeouts();
        },
        [&server](std::int64_t) { return std::min(server.blocking.next_look_us(), server.waiters.next_timeout_us()); });
    scheduler.add_settle([&server] {
        server.snapshots.settle();
        if (server.tier) server.tier->settle();
    });
    scheduler.add_settle([&server] { server.tracking.broadcast(); });
    scheduler.add_settle(
        [&server] {
            server.consistency.settle();  // after every task that writes or replies
            server.discovery.settle();
            server.shutdown.settle();
        },
        [&server](std::int64_t) { return server.consistency.next_timeout_us(); });
}

// Writers are resumed in the iteration after a release, in which the replication stream has already had its turn.
void schedule_read_view_tasks(Server& server) {
    Scheduler& scheduler = server.scheduler;
    scheduler.add_background(
        [&server] {
            const bool has_resumed = server.write_gate.resume_writers();
            server.source.forkless().work();
            server.sliced_replies.work();
            server.precomputations.work();
            return (server.verification.has_work() && server.verification.work()) || has_resumed;
        },
        [&server](std::int64_t now_us) {
            if (server.write_gate.has_release()) return now_us;
            const std::int64_t snapshot_us = server.source.forkless().next_work_us(now_us).value_or(kNeverUs);
            const std::int64_t next_us =
                std::min({snapshot_us, server.sliced_replies.next_work_us(), server.precomputations.next_work_us()});
            return server.verification.has_work() ? std::min(next_us, server.verification.next_work_us()) : next_us;
        });
}

void schedule_background_tasks(Server& server) {
    Scheduler& scheduler = server.scheduler;
    Reclaimer& reclaimer = server.reclaimer;
    scheduler.add_background([&reclaimer] { return reclaimer.expire(); },
                             [&reclaimer](std::int64_t now_us) { return reclaimer.next_expiry_us(now_us); });
    // One task with the tier, backing stores, namespaces, sites and search, which then cost nothing if unused.
    // Cooling precedes eviction.
    scheduler.add_background(
        [&server] {
            bool has_changed = server.stores && server.stores->work();
            if (server.namespace_limits && server.namespace_limits->work()) has_changed = true;
            if (server.sites->has_work() && server.sites->work()) has_changed = true;
            if (server.tier) {
                server.tier->work();
                server.key_gate.work();
                wake_refused_writers(server);
            }
            has_changed = server.reclaimer.evict(server.memory_limit) || has_changed;
            if (server.search->has_work()) work_on_indexes(server);
            return has_changed;
        },
        [&server](std::int64_t now_us) {
            std::int64_t next_us = server.memory_limit.next_work_us(now_us);
            if (server.namespace_limits) next_us = std::min(next_us, server.namespace_limits->next_work_us(now_us));
            if (server.stores) next_us = std::min(next_us, server.stores->next_work_us(now_us));
            if (server.search->has_work()) next_us = std::min(next_us, server.search->next_work_us(now_us));
            if (server.sites->has_work()) next_us = std::min(next_us, server.sites->next_work_us(now_us));
            if (!server.tier) return next_us;
            return server.key_gate.has_work() ? now_us : std::min(next_us, server.tier->next_work_us(now_us));
        });
    scheduler.add_background(
        [&server] {
            server.compaction.work(server.memory_limit.is_evicting());
            return false;
        },
        [&compaction = server.compaction](std::int64_t now_us) {
            return compaction.running() ? now_us + compaction.wait_us() : kNeverUs;
        });
    scheduler.add_background(
        [&sizes = server.key_sizes] {
            if (sizes.wanted()) sizes.work();
            return false;
        },
        [&sizes = server.key_sizes](std::int64_t now_us) {
            return sizes.wanted() ? now_us + sizes.wait_us() : kNeverUs;
        });
}

void sample_statistics(Stats& stats, const Clock& clock) {
    const std::int64_t now_us = clock.steady_us();
    if (const std::uint64_t used = used_memory(); used > stats.peak_memory) {
        stats.peak_memory = used;
        stats.peak_memory_ms = clock.wall_ms();
    }
    stats.commands_rate.sample(now_us, stats.commands);
    stats.bytes_in_rate.sample(now_us, stats.bytes_in);
    stats.bytes_out_rate.sample(now_us, stats.bytes_out);
    stats.from_primary_rate.sample(now_us, stats.bytes_from_primary);
    stats.to_replicas_rate.sample(now_us, stats.bytes_to_replicas);
    stats.cycles_rate.sample(now_us, stats.loop.cycles);
}

void schedule_periodic_tasks(Server& server) {
    Scheduler& scheduler = server.scheduler;
    scheduler.add_periodic([&server] { server.keyspace.set_now(server.clock.wall_ms()); });
    scheduler.add_periodic([&server] { feed_watchdog(server.settings); });
    scheduler.add_periodic([&server] { sample_statistics(server.stats, server.clock); });
    scheduler.add_periodic([&server] {
        if (!server.hot_keys.overdue()) return;
        server.hot_keys.stop();
        server.call_recorder.update_thresholds();
    });
    scheduler.add_periodic([&server] {
        server.reserved_connections.cron();
        server.clients.cron(server.keyspace.now());
        server.clients.evict_clients();
    });
    scheduler.add_periodic([&server] { server.tracking.cron(); });
    scheduler.add_periodic([&server] {
        server.tls.cron(server.settings.tls, server.keyspace.now());
        server.metrics_port->refresh();
        server.exporter->cron(server.clock.steady_us());
    });
    scheduler.add_periodic([&server] {
        if (!server.hot_key_sampler.is_running()) return;
        server.hot_key_sampler.tick(server.clock.steady_us());
        server.call_recorder.update_thresholds();
    });
    scheduler.add_periodic([&server] { server.audit.update_refusal(); });
    if (server.sentinel) return;
    scheduler.add_periodic([&server] {
        if (server.stores) server.stores->gate().drop_unused();
        if (server.tier) server.tier->cron();
        if (server.loading.active()) return;
        server.snapshots.cron();
        server.append_log.cron();
        server.file_encryption->cron();
        server.compaction.look();
        if (server.sites->is_active()) server.sites->sample_growth();
    });
    scheduler.add_periodic([&server] { server.replicator.cron(); });
    scheduler.add_periodic([&server] { server.failover.cron(); });
    scheduler.add_periodic([&server] { server.verification.cron(); });
    scheduler.add_periodic([&server] { server.settings_exchange.cron(); });
    scheduler.add_periodic([&server] { server.discovery.cron(); });
    scheduler.add_periodic([stranded = StrandedClients{server.replication_deps,
                                                       server.clients.held_replies()}]() mutable { stranded.cron(); });
    scheduler.add_periodic([&server] { server.shutdown.cron(); });
    scheduler.add_periodic([&server] { server.migrations.cron(); });
    scheduler.add_periodic([&server] { server.search->cron(); });
}

}  // namespace

void schedule_tasks(Server& server) {
    schedule_settle_tasks(server);
    schedule_read_view_tasks(server);
    schedule_background_tasks(server);
    schedule_periodic_tasks(server);
}

}  // namespace keel
