// SPDX-License-Identifier: BSD-3-Clause
#include "server/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "conf/compared_values.h"
#include "conf/redaction.h"
#include "conf/settings/cluster.h"
#include "conf/settings/memory.h"
#include "conf/settings/notifications.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "datatypes/hash/shape_table.h"
#include "persistence/rdb/dump.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/acl/access.h"
#include "server/acl/compared_users.h"
#include "server/cluster/cluster_node.h"
#include "server/commands/families.h"
#include "server/core/request_tracer.h"
#include "server/debug/key_digests.h"
#include "server/fanout/fanout_service.h"
#include "server/features.h"
#include "server/http/metrics_port.h"
#include "server/namespaces/change_feeds.h"
#include "server/namespaces/namespace_limits.h"
#include "server/net/tls_channel.h"
#include "server/otlp/exporter.h"
#include "server/process/version.h"
#include "server/relay/primary_port.h"
#include "server/replication/discovery_port.h"
#include "server/request/read_budget.h"
#include "server/script/scripting.h"
#include "server/search/search_service.h"
#include "server/sentinel/sentinel_node.h"
#include "server/sites/site_service.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"
#include "server/tasks.h"
#include "server/tier/tier.h"

namespace keel {

namespace {
std::uint64_t random_seed() {
    std::array<std::uint8_t, 8> raw{};
    fill_secret(raw);
    return load<std::uint64_t>(raw.data());
}

// How many databases there are. Before them comes the mode that their keys are hashed in.
int prepare_databases(const SettingsView& settings) {
    set_keys_have_slots(settings.cluster.enabled);
    return settings.cluster.enabled ? settings.cluster.databases : settings.process.databases;
}

std::unique_ptr<FileEncryption> make_file_encryption(Server& server) {
    const auto is_receiving = [&server] {
        const repl::ReplicaLink::State state = server.replicator.node().link().state();
        return state == repl::ReplicaLink::State::receiving || state == repl::ReplicaLink::State::loading;
    };
    return std::make_unique<FileEncryption>(server.storage_deps, is_receiving,
                                            StartCommand{server.facts.arguments, server.facts.start_directory});
}

}  // namespace

Server::Server(Config& configuration, const Clock& machine_clock, ProcessFacts process_facts)
    : config(configuration),
      settings(configuration.settings()),
      clock(machine_clock),
      facts(std::move(process_facts)),
      random(random_seed()),
      tracer(std::make_unique<RequestTracer>(settings.latency.tracing, clock, random_seed())),
      hot_keys(clock, random),
      dialer(poller, tls, settings.network, settings.tls),
      scheduler(clock, settings.process.hz),
      background([this] { poller.post([this] { background.run_completions(); }); }, "bio_lazy_free"),
      lazy_free(&background),
      removals(effects, latency, settings.latency, clock),
      keyspace(prepare_databases(settings), lazy_free, removals, clock.wall_ms()),
      evictor(keyspace, removals, settings.memory, clock, random,
              [this] { return memory.data_bytes() + compaction.lasting_holes(); }),
      memory_limit(evictor, clock, [this] { return compaction.catching_up(); }),
      compaction(keyspace, settings.memory, clock, background, [this] { return memory.data_bytes(); }),
      key_sizes(keyspace, clock),
      after_command(effects, stats, settings, role),
      call_recorder(*this),
      dispatcher(*this),
      clients(poller, dispatcher, settings, stats, clock, lazy_free, *tracer),
      waiters(clients, dispatcher, *tracer, clock),
      key_gate(keyspace, settings, clients, waiters, clock),
      loading(clock, [this] { return loop.serve_meanwhile(); }),
      core{config,   settings,   clock,    random,  stats,    background, lazy_free,
           poller,   dialer,     keyspace, effects, registry, clients,    clients.held_replies(),
           pause,    dispatcher, waiters,  role,    loading,  audit,      stream,
           services, own_writes},
      exporter(std::make_unique<otlp::Exporter>(core, *tracer, facts.run_id)),
      reclaimer({core, latency, memory_limit, compaction}),
      blocking(waiters, dispatcher, clients, keyspace, pause, clock),
      watches(keyspace),
      monitors(
          clock, [this](std::uint64_t id) { return clients.find(id); }, [this](Session& to) { clients.pushed_to(to); }),
      pubsub([this](Session& to, std::uint64_t begin) {
          append_log.bind_message(to, begin);
          clients.pushed_to(to);
      }),
      tracking(clients, pubsub, settings.clients, settings.memory, random),
      key_events(pubsub, settings.notifications),
      script_host(*this),
      scripting(std::make_unique<script::Scripting>(script::Dependencies{core, debug, monitors, script_host},
                                                    settings.scripting.insecure_api)),
      families(std::make_unique<CommandFamilies>(*this)),
      features(make_features(*this)),
      users(registry, settings.acl),
      access{users, facts.users, access_log, clients, settings, stats, clock},
      audit(settings.acl, users, clock),
      reserved_connections(clients, stats, clock),
      acceptor(clients, reserved_connections, tls, users, settings, stats),
      source(keyspace, settings, clock),
      replay_deps{core, users, slot_ledger, !facts.renames.empty()},
      replication_deps{core,       role,          key_gate,     blocking,          watches,      tracking,
                       *scripting, source,        replay_deps,  snapshots,         append_log,   migrations,
                       replicator, confirmations, verification, settings_exchange, facts.run_id, memory_limit},
      replicator(replication_deps),
      storage_deps{core,        *tracer,   debug,      *scripting, source,
                   replay_deps, snapshots, append_log, replicator, !facts.renames.empty()},
      snapshots(storage_deps),
      stream(storage_deps),
      append_log(storage_deps),
      file_encryption(make_file_encryption(*this)),
      voter_quorum(replication_deps),
      migrations(storage_deps, voter_quorum),
      confirmations(waiters, replicator, append_log),
      failover(replication_deps),
      verification(replication_deps),
      settings_comparison({settings, [this](Bytes name) { return users.find(name) != nullptr; }, shares_keys}),
      settings_exchange(replication_deps, settings_comparison),
      discovery(replication_deps, pubsub),
      discovery_port(std::make_unique<DiscoveryPort>(replication_deps, discovery, acceptor)),
      primary_port(std::make_unique<PrimaryPort>(PrimaryPort::Dependencies{
          replication_deps, failover, acceptor, [this] { return clients.count(); },
          [this] { return memory.has_room_for_connection(); }, [this] { return acceptor.is_protected(); }})),
      consistency(*this),
      write_gate(*this),
      search(make_search(*this)),
      sites(make_sites(*this)),
      sliced_replies(*this),
      sentinel_deps{core, pubsub, sentinel},
      sentinel(facts.sentinel ? std::make_unique<SentinelNode>(sentinel_deps, std::move(*facts.sentinel)) : nullptr),
      cluster_deps{core,        blocking,   pubsub,       *scripting,  migrations,          replicator,        evictor,
                   source,      append_log, voter_quorum, slot_ledger, settings_comparison, settings_exchange, cluster,
                   backed_slots},
      cluster(settings.cluster_enabled && !sentinel ? std::make_unique<ClusterNode>(cluster_deps) : nullptr),
      key_digests(settings.process.keeps_key_digests ? std::make_unique<KeyDigests>(keyspace) : nullptr),
      metrics_port(std::make_unique<MetricsPort>(*this)),
      shutdown(*this),
      loop(*this) {
    facts.started_us = clock.steady_us();
    facts.data_directory = settings.process.directory;
    settings_comparison.add_confidential(std::string{compared::kUsers}, acl::ComparedUsers{users},
                                         acl::redact_user_difference);
    clients.set_on_open([this](Session& session) { acl::greet(users, session); });
    clients.set_on_secured([this](Session& session, const std::vector<std::string>& names) {
        if (names.empty()) return;
        const bool is_user = acl::welcome(access, session, names);
        audit.record_login(is_user ? session.user_name() : Bytes{names.front()}, session.peer_address, is_user,
                           LoginMethod::certificate);
    });
    clients.set_on_close([this](Session& session) {
        if (session.monitor) monitors.remove(session);
        watches.forget(session);
        tracking.disable(session);
        pubsub_of(session).forget(session);
        tracer->on_disconnect(session);
        waiters.on_disconnect(session);
        services.on_disconnect(session);
        audit.record_disconnect(session);
        replicator.forget(session);
        reserved_connections.on_close(session);
    });
    reserved_connections.set_voter_host_check([this](Bytes host) {
        return std::ranges::any_of(replicator.node().voters().record().voters.all,
                                   [host](const repl::Voter& voter) { return voter.address.host == host; });
    });
    clients.on_closed_for_memory([this] { memory.guard.note_closed_client(); });
    acceptor.set_room_check(
        [this](bool is_unix) { return memory.has_room_for_connection(is_unix) && primary_port->has_room(); });
    after_command.set_events(&key_events);
    after_command.set_keyspace(&keyspace);
    after_command.set_blocking(&blocking);
    after_command.set_watches(&watches);
    after_command.set_tracking(&tracking);
    after_command.set_snapshots(&snapshots);
    after_command.set_stream(&stream);
    after_command.set_replicator(&replicator);
    effects.set_heard(false);  // the stream says when
    dispatcher.context().blocker = &blocking;
    dispatcher.context().slicer = &sliced_replies;
    dispatcher.context().precomputed = &precomputations;
    dispatcher.context().authorizer = &undeclared_keys;
    dispatcher.context().encode_value = rdb::dump_value;
    if (cluster) set_up_fanout(*this);
    apply_settings();
    schedule_tasks(*this);
    memory.measure_empty_server();
    clients.oversized().set_baseline(facts.memory_at_start);
}

Server::~Server() = default;

Status Server::listen_on_group_ports() {
    const Replication& group = settings.replication;
    if (sentinel && (group.has_relay_port() || group.sentinel_port != 0 || !group.peers.empty()))
        return Error{"primary-port, consistency-sentinel-port and consistency-peers do not apply to a Sentinel"};
    KEEL_TRY(discovery_port->listen());
    return primary_port->listen();
}

PubSub& Server::pubsub_of(const Session& session) {
    return session.port == ClientPort::sentinel ? discovery_port->channels() : pubsub;
}

const char* server_mode(const Server& server) {
    if (server.sentinel) return "sentinel";
    return server.settings.cluster_enabled ? "cluster" : "standalone";
}

void Server::apply_settings() {
    const Memory& limits = settings.memory;
    keyspace.ages.set_policy(limits.policy, limits);
    keyspace.set_touch_on_write_only(ignores_reads(limits.policy));
    evictor.set_importing(settings.process.import_mode);
    const std::uint32_t events = settings.notifications.keyspace_events;
    effects.set_tells_members((events & kNotifySubkeys) != 0 && (events & kNotifyHash) != 0);
    hash::shape_table.set_maxmemory(limits.wanted_max.bytes);
    keyspace.lazy_expire = limits.lazy_expire;
    keyspace.lazy_overwrite = limits.lazy_server_del;
    purge_in_background(limits.jemalloc_bg_thread);
    hide_user_data(settings.logging.hide_user_data);
    const CommandLog& logged = settings.command_log;
    call_logs.slow.trim(logged.slow_max_entries);
    call_logs.large_request.trim(logged.large_request_max_entries);
    call_logs.large_reply.trim(logged.large_reply_max_entries);
    for (CallLog* const log : {&call_logs.slow, &call_logs.large_request, &call_logs.large_reply})
        log->set_entry_limits(logged.entry_max_arguments, logged.entry_max_string_bytes);
    dispatcher.traces().apply_settings();
    call_recorder.update_thresholds();
    replicator.look_at_settings();
    if (cluster) cluster->look_at_settings();
    apply_feature_settings(*this);
    if (!settings.replication.user_levels.empty()) {  // the next request finds the user's level again
        clients.each([](Session& session) { session.is_eventual = session.is_eventual && session.is_obeyed; });
    }
    clients.evict_clients();
}

Status Server::rename_commands() {
    for (const auto& [from, to] : facts.renames) {
        // Redis has no such command, so an existing configuration may use the name.
        if (const Command* const own = registry.find(to); own != nullptr && own->spec().since.starts_with("0.") && !equal_nocase(from, to)) {
            log_warning("rename-command hides keel's command '{}'. To use both, rename that one first", own->name());
            registry.rename(to, "");
        }
        if (registry.rename(from, to) || (equal_nocase(from, to) && registry.find(from) != nullptr)) continue;
        const Bytes why =
            registry.find(from) == nullptr ? "No such command in rename-command" : "Target command name already exists";
        return Error{fmt::format("\n*** FATAL CONFIG FILE ERROR (keel {}) ***\n>>> 'rename-command {} {}'\n{}\n",
                                 kKeelVersion, from, to.empty() ? Bytes{"\"\""} : kRedactedText, why)};
    }
    return {};
}

void Server::reset_statistics() {
    clients.budget().prepare_for_reset();
    stats.reset();
    tracer->reset_counters();
    keyspace.counters = {};
    services.reset_counters();
    keyspace.views.forced_reads = 0;
    keyspace.expiry_lag.reset();
    sliced_replies.budget().counters = {};
    lazy_free.reset_freed();
    scripting->scripts.reset_evicted();
    memory_limit.reset_exceeded();
    memory.guard.counters = {};
    hash::shape_table.refusals = 0;
    replicator.node().replicas().reset_figures();
    if (cluster) cluster->use().reset();
    registry.each([](Command& command) { command.stats = {}; });
}

std::unique_ptr<Transaction> Server::end_transaction(Session& session) {
    watches.forget(session);
    return std::move(session.transaction);
}

}  // namespace keel
