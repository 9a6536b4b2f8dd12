// SPDX-License-Identifier: BSD-3-Clause
#include "server/tasks.h"

#include <algorithm>

#include "conf/settings/tls.h"
#include "datatypes/encodings/used_memory.h"
#include "server/cluster/cluster_node.h"
#include "server/http/metrics_port.h"
#include "server/process/crash_report.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"
#include "server/storage/file_encryption.h"

namespace keel {

namespace {

void schedule_pause_end(Server& server) {
    server.scheduler.add_settle(
        [&server] {
            if (server.pause.until_ms() != 0 && server.pause.expire(server.clock.wall_ms()))
                server.clients.wake_all(Parked::paused);
        },
        [&server](std::int64_t now_us) {
            if (server.pause.until_ms() == 0) return kNeverUs;
            const std::int64_t left_ms = server.pause.until_ms() - server.clock.wall_ms();
            return left_ms <= 0 ? now_us : time_after_us(now_us, left_ms);
        });
}

// Timeouts come after every condition that may end a wait in the same iteration.
void schedule_settle_tasks(Server& server) {
    constexpr std::int64_t kFailoverPollUs = 5000;
    Scheduler& scheduler = server.scheduler;
    if (SentinelNode* const node = server.sentinel.get())
        scheduler.add_settle([node] { node->work(); }, [node](std::int64_t) { return node->next_tick_us(); });
    if (ClusterNode* const node = server.cluster.get()) {
        scheduler.add_settle([node] { node->work(); },
                             [node](std::int64_t now_us) {
                                 return std::min(node->next_tick_us(), node->transfers().next_work_us(now_us));
                             });
    }
    scheduler.add_settle([&server] { server.services.settle(); });
    schedule_pause_end(server);  // after the services, which do not count a pause against their timeouts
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
    scheduler.add_settle([&server] { server.snapshots.settle(); });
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
    if (!server.sentinel) {
        scheduler.add_background([&server] { return server.memory.work(); },
                                 [&server](std::int64_t now_us) { return server.memory.next_work_us(now_us); });
        scheduler.add_periodic([&server] { server.memory.cron(); });
    }
    scheduler.add_background([&reclaimer] { return reclaimer.expire(); },
                             [&reclaimer](std::int64_t now_us) { return reclaimer.next_expiry_us(now_us); });
    scheduler.add_background([&server] { return server.services.work(); },
                             [&server](std::int64_t now_us) { return server.services.next_work_us(now_us); });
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

void schedule_periodic_data_tasks(Server& server) {
    Scheduler& scheduler = server.scheduler;
    scheduler.add_periodic([&server] {
        if (server.loading.active()) return;
        server.snapshots.cron();
        server.append_log.cron();
        server.file_encryption->cron();
        server.compaction.look();
    });
    scheduler.add_periodic([&server] { server.replicator.cron(); });
    scheduler.add_periodic([&server] { server.failover.cron(); });
    scheduler.add_periodic([&server] { server.verification.cron(); });
    scheduler.add_periodic([&server] { server.settings_exchange.cron(); });
    scheduler.add_periodic([&server] { server.discovery.cron(); });
    scheduler.add_periodic([&server] { server.shutdown.cron(); });
    scheduler.add_periodic([&server] { server.migrations.cron(); });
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
    });
    scheduler.add_periodic([&server] {
        if (!server.hot_key_sampler.is_running()) return;
        server.hot_key_sampler.tick(server.clock.steady_us());
        server.call_recorder.update_thresholds();
    });
    scheduler.add_periodic([&server] { server.audit.update_refusal(); });
    if (!server.sentinel) schedule_periodic_data_tasks(server);
    scheduler.add_periodic([&server] { server.services.cron(); });
}

}  // namespace

void schedule_tasks(Server& server) {
    schedule_settle_tasks(server);
    schedule_read_view_tasks(server);
    schedule_background_tasks(server);
    schedule_periodic_tasks(server);
}

}  // namespace keel
