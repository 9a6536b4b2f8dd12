// SPDX-License-Identifier: BSD-3-Clause
#include "server/setting_hooks.h"

#include <fmt/core.h>

#include "conf/checks.h"
#include "conf/settings/aof.h"
#include "conf/settings/clients.h"
#include "conf/settings/memory.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/network.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/array/compatibility.h"
#include "datatypes/core/newest_part.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/cluster/cluster_node.h"
#include "server/http/metrics_port.h"
#include "server/namespaces/namespace_settings.h"
#include "server/net/listener.h"
#include "server/otlp/exporter.h"
#include "server/process/machine_check.h"
#include "server/process/process.h"
#include "server/process/start_checks.h"
#include "server/server.h"
#include "server/sites/shareable.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"

namespace keel {

namespace {

// Listens where the settings say; where that cannot be, the old sockets go on as they were.
Status listen_anew(Server& server) {
    const Network& network = server.settings.network;
    const int tls_port = server.settings.tls.port;
    KEEL_TRY(auto opened, Listeners::open(server.poller.context(), network, tls_port, server.listeners.get()));
    if (server.listeners) server.listeners->stop();
    server.listeners = std::move(opened);
    server.listeners->start(server.poller, network, server.acceptor);
    return {};
}

void update_title(Server& server) {
    set_process_title(server.config, server.listeners->first_address(), server.sentinel != nullptr);
}

void follow_addresses(Server& server) {
    const auto hook = [&server](Bytes refusal) {
        return [&server, refusal]() -> Status {
            if (const Status heard = listen_anew(server); !heard) {
                log_warning("{}", heard.error().text());
                return Error{std::string{refusal}};
            }
            update_title(server);
            return {};
        };
    };
    server.config.on_change({"port", "tls-port"}, hook("Unable to listen on this port. Check server logs."));
    server.config.on_change({"bind"}, hook("Failed to bind to specified addresses."));
}

// The files are read as soon as TLS is wanted, and kept should the port go.
Status read_tls(Server& server) {
    const Tls& tls = server.settings.tls;
    if (tls.port == 0 && !tls.replication && !tls.cluster && !tls.metrics) return {};
    const Status read = server.tls.configure(server.settings.tls);
    if (read) return {};
    log_warning("Failed to configure TLS: {}", read.error().text());
    return Error{"Unable to update TLS configuration. Check server logs."};
}

void follow_tls(Server& server) {
    server.config.on_change({"tls-cert-file",
                             "tls-key-file",
                             "tls-key-file-pass",
                             "tls-ca-cert-file",
                             "tls-ca-cert-dir",
                             "tls-client-cert-file",
                             "tls-client-key-file",
                             "tls-client-key-file-pass",
                             "tls-dh-params-file",
                             "tls-protocols",
                             "tls-ciphers",
                             "tls-ciphersuites",
                             "tls-groups",
                             "tls-expected-peer-name",
                             "tls-prefer-server-ciphers",
                             "tls-session-caching",
                             "tls-session-cache-size",
                             "tls-session-cache-timeout",
                             "tls-auth-clients",
                             "tls-cluster",
                             "tls-metrics",
                             "tls-replication",
                             "tls-port"},
                            [&server] { return read_tls(server); });
}

void follow_metrics_port(Server& server) {
    server.config.on_change({"bind", "metrics-port", "tls-metrics"}, [&server]() -> Status {
        // Hooks run in the order of CONFIG SET's arguments, so that of the TLS settings may come later.
        if (server.settings.tls.metrics && server.tls.metrics_context() == nullptr) {
            KEEL_TRY(read_tls(server));
        }
        return server.metrics_port->listen();
    });
}

void apply_eviction_settings(Server& server) {
    server.keyspace.set_touch_on_write_only(ignores_reads(server.settings.memory.policy));
    server.evictor.set_importing(server.settings.process.import_mode);
}

void apply_consistency_settings(Server& server) {
    const Replication& settings = server.settings.replication;
    server.clients.each([](Session& session) { session.is_eventual = false; });
    for (const auto& [user, level] : settings.user_levels) {
        if (server.users.find(user) == nullptr)
            log_warning("`consistency-user` names the user {}, which does not exist. Check the spelling", quoted(user_data(user)));
    }
    const bool needs_voters = settings.lease_reads || settings.election_timeout_ms != 0 || !settings.group_name.empty();
    if (needs_voters && settings.consistency_voters == 0)
        log_warning("`consistency-lease-reads`, `consistency-election-timeout` and `consistency-group-name` have no effect without `consistency-voters`");
}

void follow_memory(Server& server) {
    // First, so that a lower limit cools values instead of evicting them.
    server.config.on_change(
        {"maxmemory", "io-uring", "tier-mode", "tier-max-size", "tier-min-value", "tier-max-value", "tier-always",
         "tier-timeout"},
        [&server] { return server.apply_tier_settings(); });
    server.config.on_change({"maxmemory"}, [&server]() -> Status {
        const std::uint64_t limit = server.settings.memory.max_bytes;
        warn_of_cgroup_limit(limit);
        const std::uint64_t used = used_memory();
        if (limit == 0 || used <= limit || server.evictor.waits_for_tier()) return {};
        log_warning(
            "WARNING: the new maxmemory value set via CONFIG SET ({}) is smaller than the current memory usage ({}). "
            "Keys will be evicted, or commands that take memory refused, as maxmemory-policy says.",
            limit, used);
        apply_eviction_settings(server);  // the same CONFIG SET may have turned import-mode on
        // A first step, unless that would remove keys in the middle of a transaction. Each iteration does the rest.
        // Namespaces follow the same CONFIG SET only after its hooks.
        if (!server.dispatcher.is_nested() && server.settings.namespaces.all.empty() && !server.namespace_limits)
            server.reclaimer.make_room();
        return {};
    });
    server.config.on_change({"maxmemory-clients"}, [&server]() -> Status {
        server.clients.evict_clients();
        return {};
    });
}

void apply_now_and_on_change(Server& server, std::initializer_list<Bytes> names, void (*apply)(Server&)) {
    apply(server);
    server.config.on_change(names, [&server, apply]() -> Status {
        apply(server);
        return {};
    });
}

void apply_log_entry_limits(Server& server) {
    const CommandLog& settings = server.settings.command_log;
    for (CallLog* log : {&server.call_logs.slow, &server.call_logs.large_request, &server.call_logs.large_reply})
        log->set_entry_limits(settings.entry_max_arguments, settings.entry_max_string_bytes);
}

void warn_of_unsavable_arrays(Server& server) {
    if (!ArrayPart::any() || array::is_supported_by(server.settings.snapshot.compatible_with)) return;
    log_warning(
        "The data set has arrays, so snapshots will fail with this value of 'rdb-compatible-with'. Delete the arrays, "
        "or set it to 'oldest' or 'redis-8.8'");
}

void follow_cluster(Server& server) {
    server.config.on_change({"cluster-bus-port-protected-mode", "tls-cluster"},
                            [&server] { return refuse_unsafe(server.settings); });
    const auto look = [&server]() -> Status {
        if (server.cluster) server.cluster->look_at_settings();
        return {};
    };
    server.config.on_change(
        {"cluster-announce-ip", "cluster-announce-port", "cluster-announce-tls-port", "cluster-announce-bus-port",
         "cluster-announce-hostname", "cluster-announce-human-nodename", "cluster-announce-client-ipv4",
         "cluster-announce-client-ipv6", "cluster-announce-client-port", "cluster-announce-client-tls-port",
         "cluster-replica-no-failover", "availability-zone"},
        look);
}

void follow_clients(Server& server) {
    server.config.on_change({"maxclients"}, [&server]() -> Status {
        const std::uint32_t wanted = server.settings.clients.max_clients;
        const std::uint32_t possible = reserve_client_files(server.settings);
        if (possible >= wanted) return {};
        return Error{fmt::format(
            "The operating system is not able to handle the specified number of clients, try with {}", possible)};
    });
}

// Only checks: Server::apply_store_settings() follows once every hook has agreed.
Status check_store_settings(Server& server) {
    KEEL_TRY(BackingStores::check_settings(server.settings));
    KEEL_TRY(check_feed_keys(server.settings));
    return server.stores ? server.stores->check_removals() : Status{};
}

// MIGRATE could take the new feed's key away, and an open slot would get a stream on both of its nodes.
Status check_new_feeds(const Server& server) {
    const cluster::Nodes* const nodes = server.cluster ? &server.cluster->rules().nodes() : nullptr;
    const bool has_open_slots = nodes != nullptr && (!nodes->leaving().empty() || !nodes->arriving().empty());
    if (!has_open_slots && !server.migrations.has_locks()) return {};
    const Namespaces* const present = server.keyspace.namespaces();
    for (const NamespaceSettings& space : server.settings.namespaces.all) {
        const Namespace* const old = present == nullptr ? nullptr : present->find(space.name);
        if (space.has_feed() && (old == nullptr || old->settings().feed_key != space.feed_key))
            return Error{"a feed cannot be added while MIGRATE runs, or a slot is MIGRATING or IMPORTING"};
    }
    return {};
}

}  // namespace

void follow_settings(Server& server) {
    apply_now_and_on_change(server, {"proc-title-template"}, update_title);
    server.config.on_change({"oom-score-adj", "oom-score-adj-values"},
                            [&server] { return apply_oom_score(server.settings.process, server.role.is_replica); });
    server.config.on_change({"allow-mismatch"}, [&server] { return server.settings_comparison.check_allowed_names(); });
    server.config.on_change({"backing-store"}, [&server]() -> Status {
        // The other commands of the transaction were admitted for the old stores.
        if (server.dispatcher.is_nested()) return Error{"backing stores cannot change inside a transaction"};
        return check_store_settings(server);
    });
    server.config.on_change({"namespace"}, [&server]() -> Status {
        // The other commands of the transaction were admitted for the old namespaces.
        if (server.dispatcher.is_nested()) return Error{"namespaces cannot change inside a transaction"};
        KEEL_TRY(check_new_feeds(server));
        return check_namespace_settings(server.settings, server.role.is_replica);
    });
    server.config.on_change({"site-name", "site-peer"}, [&server] { return checks::sites_outside_cluster(server.settings); });
    server.config.on_change({"backing-store", "namespace"},
                            [&server] { return sites::check_key_owners(server.settings, server.keyspace.shared); });
    server.config.on_change({"encryption-key-file"}, [&server] { return server.file_encryption->prepare_keys(); });
    server.config.on_change({"appendonly"}, [&server]() -> Status {
        if (server.settings.aof.enabled) return server.append_log.start();
        if (server.shares_keys) return Error{"a site needs its AOF. Run SITE LEAVE first"};
        KEEL_TRY(check_namespace_settings(server.settings, server.role.is_replica));
        KEEL_TRY(check_store_settings(server));
        server.append_log.stop();
        return {};
    });
    server.config.on_change(
        {"maxmemory-policy", "lfu-log-factor", "lfu-decay-time", "lazyfree-lazy-expire", "lazyfree-lazy-server-del",
         "slowlog-log-slower-than", "slowlog-max-len", "commandlog-request-larger-than",
         "commandlog-large-request-max-len", "commandlog-reply-larger-than", "commandlog-large-reply-max-len",
         "latency-monitor-threshold", "jemalloc-bg-thread", "notify-keyspace-events", "cluster-slot-stats-enabled"},
        [&server]() -> Status {
            server.apply_settings();
            return {};
        });
    server.config.on_change({"trace-slower-than", "trace-sample-rate", "appendonly", "appendfsync", "backing-store"},
                            [&server]() -> Status {
                                server.dispatcher.traces().apply_settings();
                                server.call_recorder.update_thresholds();
                                return {};
                            });
    server.config.on_change({"min-replicas-to-write", "min-sentinels-to-write"}, [&server]() -> Status {
        server.replicator.look_at_settings();
        return {};
    });
    // Scripts that were compiled before go; functions keep what they were loaded with.
    server.config.on_change({"lua-enable-insecure-api"}, [&server]() -> Status {
        server.scripting->scripts.set_unsafe_functions(server.settings.scripting.insecure_api);
        server.scripting->flush_scripts(server.lazy_free, true);
        return {};
    });
    server.config.on_change({"consistency-voters", "consistency-election-timeout", "consistency-group-name"},
                            [&server]() -> Status {
                                KEEL_TRY(check_namespace_settings(server.settings, server.role.is_replica));
                                return server.replicator.look_at_voters();
                            });
    apply_now_and_on_change(server, {"consistency-user", "consistency-lease-reads", "consistency-election-timeout", "consistency-group-name"},
                            apply_consistency_settings);
    apply_now_and_on_change(server, {"maxmemory-policy", "import-mode"}, apply_eviction_settings);
    apply_now_and_on_change(server, {"slowlog-entry-max-argc", "slowlog-entry-max-string-len"}, apply_log_entry_limits);
    apply_now_and_on_change(server, {"rdb-compatible-with"}, warn_of_unsavable_arrays);
    server.config.on_change({"otlp-endpoint", "otlp-headers", "otlp-resource-attributes", "otlp-ca-cert-file"},
                            [&server] { return server.exporter->configure(); });
    follow_memory(server);
    follow_clients(server);
    follow_cluster(server);
    follow_tls(server);  // before a TLS port opens
    follow_addresses(server);
    follow_metrics_port(server);
}

}  // namespace keel
