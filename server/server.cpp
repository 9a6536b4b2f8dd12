// SPDX-License-Identifier: BSD-3-Clause
#include "server/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "conf/settings/cluster.h"
#include "conf/settings/memory.h"
#include "conf/settings/notifications.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/namespaces.h"
#include "persistence/rdb/dump.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/acl/access.h"
#include "server/cluster/cluster_node.h"
#include "server/commands/families.h"
#include "server/core/cold_keys.h"
#include "server/core/request_tracer.h"
#include "server/debug/key_digests.h"
#include "server/fanout/fanout_service.h"
#include "server/http/metrics_port.h"
#include "server/namespaces/change_feeds.h"
#include "server/namespaces/namespace_limits.h"
#include "server/net/tls_channel.h"
#include "server/otlp/exporter.h"
#include "server/process/version.h"
#include "server/script/scripting.h"
#include "server/search/search_service.h"
#include "server/sentinel/sentinel_node.h"
#include "server/sites/site_service.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"
#include "server/tasks.h"
#include "server/tier/namespace_cooling.h"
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

// About what the changes take of which nobody was told yet. Each is looked at once: to be asked while they are
// gathered, first when there are none.
class UntoldChanges {
  public:
    explicit UntoldChanges(const Effects& effects) : effects_(effects) {}

    std::uint64_t bytes() {
        const std::span<const Change> changes = effects_.changes();
        if (changes.size() < seen_) seen_ = bytes_ = 0;
        for (; seen_ < changes.size(); ++seen_) bytes_ += bytes_of(changes[seen_].key.size());
        return bytes_;
    }

  private:
    // Its name is kept, and for log and replicas a DEL of it.
    [[nodiscard]] std::uint64_t bytes_of(std::size_t name) const {
        constexpr std::size_t kInline = 15;
        const std::uint64_t kept = sizeof(std::string) + (name > kInline ? name + 1 : 0);
        return sizeof(Change) + kept + (effects_.heard() ? sizeof(Rewrite) + sizeof(std::string) + kept : 0);
    }

    const Effects& effects_;
    std::size_t seen_ = 0;
    std::uint64_t bytes_ = 0;
};

// The bytes that count for maxmemory. Not `buffers`, which the AOF has still to write or replicas have to get, nor what is remembered of keys that
// are being evicted: both go by themselves, and for long names all keys would go. What scripts hold in Lua has a bound
// of its own, and no key should go for it; but for the little that every interpreter takes, so that the figure is that
// of INFO.
std::uint64_t memory_against_limit(const script::Scripting& scripting, std::uint64_t buffers, std::uint64_t untold) {
    constexpr std::uint64_t kUsual = std::uint64_t{1} << 20;
    const std::uint64_t all = used_memory();
    const std::uint64_t used = all - std::min(all, buffers + untold);
    const std::uint64_t held = scripting.vm_bytes();
    return held <= kUsual ? used : used - std::min(used, held - kUsual);
}

std::unique_ptr<BackingStores> make_stores(Server& server) {
    const auto admit_write = [&server] { return server.dispatcher.admit_own_write(); };
    cluster::ThisNode* const node = server.cluster ? &server.cluster->rules() : nullptr;
    return std::make_unique<BackingStores>(
        stores::Dependencies{.settings = server.settings,
                             .clock = server.clock,
                             .random = server.random,
                             .keyspace = server.keyspace,
                             .effects = server.effects,
                             .clients = server.clients,
                             .waiters = server.waiters,
                             .executor = server.dispatcher,
                             .role = server.role,
                             .loading = server.loading,
                             .pause = server.pause,
                             .lazy_free = server.lazy_free,
                             .held_replies = server.clients.held_replies(),
                             .stream = server.stream,
                             .append_log = server.append_log,
                             .replicator = server.replicator,
                             .quorum = server.voter_quorum,
                             .audit = server.audit,
                             .exporter = *server.exporter,
                             .primary_profile = server.settings_exchange.primary_profile(),
                             .cluster = node,
                             .admit_write = admit_write});
}

std::unique_ptr<FileEncryption> make_file_encryption(Server& server) {
    return std::make_unique<FileEncryption>(server.storage_deps, [&server] {
        const repl::ReplicaLink::State state = server.replicator.node().link().state();
        return state == repl::ReplicaLink::State::receiving || state == repl::ReplicaLink::State::loading;
    });
}

std::unique_ptr<ChangeFeeds> make_feeds(Server& server) {
    const auto owns_slot = [&server](unsigned slot) {
        const cluster::Nodes& nodes = server.cluster->rules().nodes();
        return nodes.owner(slot) == &nodes.leader();
    };
    const auto is_far_over = [&server] {
        return server.settings.memory.max_bytes != 0 &&
               server.evictor.excess_bytes() > max_promotion_excess(server.settings);
    };
    return std::make_unique<ChangeFeeds>(FeedDependencies{.settings = server.settings,
                                                          .clock = server.clock,
                                                          .keyspace = server.keyspace,
                                                          .effects = server.effects,
                                                          .role = server.role,
                                                          .loading = server.loading,
                                                          .stream = server.stream,
                                                          .owns_slot = owns_slot,
                                                          .is_far_over_maxmemory = is_far_over});
}

void update_loads_keys(Server& server) {
    server.shares_keys = server.keyspace.shared.any();
    server.loads_keys = server.tier || (server.stores && !server.settings.stores.all.empty()) || server.shares_keys;
    auto& on_fetch = server.dispatcher.prefetcher().on_fetch;
    on_fetch = nullptr;
    if (server.shares_keys) on_fetch = [&server](auto calls) { server.sites->recorder().prefetch(calls); };
}

std::unique_ptr<SiteService> make_sites(Server& server) {
    const auto run_handler = [&server](Context& cx, const Call& call) {
        return server.tier ? server.tier->run(cx, call) : call.command->run(cx);
    };
    return std::make_unique<SiteService>(sites::Dependencies{server.replication_deps, server.lazy_free,
                                                             server.memory_limit, server.source.forkless(),
                                                             server.dispatcher.context(), run_handler,
                                                             [&server] { update_loads_keys(server); }});
}

void apply_feed_settings(Server& server) {
    if (std::ranges::none_of(server.settings.namespaces.all, &NamespaceSettings::has_feed)) {
        server.after_command.set_stream(&server.stream);
        server.removals.set_last_value_reader(nullptr);
        return server.feeds.reset();
    }
    if (!server.feeds) server.feeds = make_feeds(server);
    FeedWriter& writer = server.feeds->writer();
    server.after_command.set_stream(&server.stream, &writer);
    server.removals.set_last_value_reader(
        [&writer](const Database& db, const Entry& entry) { writer.keep_last_value(db, entry); });
    server.feeds->directory().configure();
}

void apply_store_settings(Server& server) {
    if (!server.stores) {
        if (server.settings.stores.all.empty() || server.sentinel) return;
        server.stores = make_stores(server);
        server.backed_slots = server.stores.get();
        server.evictor.set_cached_rows(server.stores.get());
        server.settings_comparison.publish(stores::kLifetimesSetting,
                                           [&server] { return server.stores->published_lifetimes(); });
    }
    server.stores->apply_settings();
    update_loads_keys(server);
}

void apply_namespace_settings(Server& server) {
    if (server.sentinel || (!server.namespace_limits && server.settings.namespaces.all.empty())) return;
    server.namespace_limits.reset();
    server.keyspace.configure_namespaces(server.settings);
    server.namespace_levels.update();
    apply_feed_settings(server);
    const auto make_cooling = [&server](const Namespace& space) -> std::unique_ptr<LimitCooling> {
        return std::make_unique<tier::NamespaceCooling>(server.tier, space, server.settings.tier, server.clock);
    };
    if (server.keyspace.namespaces() == nullptr) return;
    server.namespace_limits =
        std::make_unique<NamespaceLimits>(server.keyspace, server.evictor, server.reclaimer, server.dispatcher,
                                          make_cooling, server.settings, server.clock);
}

[[gnu::noinline]] std::uint64_t cluster_buffer_bytes(Server& server) {
    // The largest reply, which the caller adds, may be one of these.
    const std::size_t to_shards = server.fanout ? server.fanout->sessions().unsent_bytes() : 0;
    return server.cluster->transfers().buffer_bytes() + to_shards -
           std::min(to_shards, server.clients.largest_reply_bytes());
}

void set_up_fanout(Server& server) {
    server.fanout = std::make_unique<FanoutService>(FanoutDependencies{
        server.cluster_deps, server.users, server.lazy_free,
        [&server](int socket) -> Session& {
            return server.clients.adopt({socket, "shardlink:0", "shardlink:0", false, false, nullptr});
        },
        [&server](std::uint64_t session_id) { server.sliced_replies.wake(session_id); },
        [&server](Session& session, const Call& call) {
            return server.dispatcher.check_permissions(session, call, acl::Where::toplevel);
        }});
    server.dispatcher.context().shards = server.fanout.get();
    server.search->join_cluster(server.cluster_deps, *server.fanout);
    server.migrations.on_key_moved = [&server](Bytes key) {
        server.cluster->departures().note(slot_of(key), server.clock.steady_us());
    };
}

}  // namespace

Server::Server(Config& configuration, const Clock& machine_clock, ProcessFacts process_facts)
    : config(configuration),
      settings(configuration.settings()),
      clock(machine_clock),
      facts(std::move(process_facts)),
      random(random_seed()),
      tracer(std::make_unique<RequestTracer>(settings.latency.tracing, clock, random_seed())),
      exporter(std::make_unique<otlp::Exporter>(settings, *tracer, facts.run_id)),
      hot_keys(clock, random),
      dialer(poller, tls, settings.network, settings.tls),
      scheduler(clock, settings.process.hz),
      background([this] { poller.post([this] { background.run_completions(); }); }, "bio_lazy_free"),
      lazy_free(&background),
      removals(effects, latency, settings.latency, clock),
      keyspace(prepare_databases(settings), lazy_free, removals, clock.wall_ms()),
      evictor(keyspace, removals, settings.memory, clock, random,
              [this, untold = UntoldChanges{effects}]() mutable {
                  const std::uint64_t buffers =
                      stream_buffer_bytes(*this) + clients.oversized().bytes() + keyspace.views.extra_bytes() +
                      (cluster ? cluster_buffer_bytes(*this) : 0) + (tier ? tier->buffer_bytes() : 0) +
                      (shares_keys ? sites->uncounted_bytes() : 0) + exporter->queue_bytes() +
                      clients.largest_reply_bytes();
                  const std::uint64_t unreported =
                      untold.bytes() + keyspace.changes.memory_bytes() + search->uncounted_bytes();
                  return memory_against_limit(*scripting, buffers, unreported) + compaction.lasting_holes();
              }),
      memory_limit(evictor, clock, [this] { return compaction.catching_up(); }),
      compaction(keyspace, settings.memory, clock, background),
      key_sizes(keyspace, clock),
      after_command(effects, stats, settings, role),
      call_recorder(*this),
      dispatcher(*this),
      clients(poller, dispatcher, settings, stats, clock, lazy_free, *tracer),
      waiters(clients, dispatcher, *tracer, clock),
      key_gate(keyspace, settings, clients, waiters, clock),
      loading(clock, [this] { return loop.serve_meanwhile(); }),
      reclaimer({.settings = settings,
                 .clock = clock,
                 .stats = stats,
                 .latency = latency,
                 .keyspace = keyspace,
                 .memory_limit = memory_limit,
                 .compaction = compaction,
                 .clients = clients,
                 .executor = dispatcher,
                 .pause = pause,
                 .loading = loading,
                 .role = role}),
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
      scripting(std::make_unique<script::Scripting>(script::Dependencies{.settings = settings,
                                                                         .stats = stats,
                                                                         .registry = registry,
                                                                         .clients = clients,
                                                                         .executor = dispatcher,
                                                                         .role = role,
                                                                         .loading = loading,
                                                                         .debug = debug,
                                                                         .monitors = monitors,
                                                                         .audit = audit,
                                                                         .host = script_host},
                                                    settings.scripting.insecure_api)),
      families(std::make_unique<CommandFamilies>(*this)),
      users(registry, settings.acl),
      access{users, facts.users, access_log, clients, settings, stats, clock},
      audit(settings.acl, users, clock),
      reserved_connections(clients, stats, clock),
      acceptor(clients, reserved_connections, tls, users, settings, stats),
      source(keyspace, settings, clock),
      replay_deps{.settings = settings,
                  .clock = clock,
                  .keyspace = keyspace,
                  .effects = effects,
                  .registry = registry,
                  .users = users,
                  .executor = dispatcher,
                  .stream = stream,
                  .ledger = slot_ledger,
                  .has_renames = !facts.renames.empty()},
      replication_deps{.config = config,
                       .settings = settings,
                       .clock = clock,
                       .random = random,
                       .stats = stats,
                       .background = background,
                       .poller = poller,
                       .dialer = dialer,
                       .keyspace = keyspace,
                       .effects = effects,
                       .clients = clients,
                       .held_replies = clients.held_replies(),
                       .pause = pause,
                       .executor = dispatcher,
                       .waiters = waiters,
                       .key_gate = key_gate,
                       .role = role,
                       .loading = loading,
                       .blocking = blocking,
                       .watches = watches,
                       .tracking = tracking,
                       .scripting = *scripting,
                       .source = source,
                       .replay = replay_deps,
                       .snapshots = snapshots,
                       .stream = stream,
                       .append_log = append_log,
                       .migrations = migrations,
                       .replicator = replicator,
                       .confirmations = confirmations,
                       .verification = verification,
                       .settings_exchange = settings_exchange,
                       .audit = audit,
                       .run_id = facts.run_id},
      replicator(replication_deps),
      storage_deps{.config = config,
                   .settings = settings,
                   .clock = clock,
                   .stats = stats,
                   .poller = poller,
                   .dialer = dialer,
                   .keyspace = keyspace,
                   .effects = effects,
                   .clients = clients,
                   .held_replies = clients.held_replies(),
                   .pause = pause,
                   .executor = dispatcher,
                   .waiters = waiters,
                   .tracer = *tracer,
                   .role = role,
                   .loading = loading,
                   .debug = debug,
                   .scripting = *scripting,
                   .source = source,
                   .replay = replay_deps,
                   .snapshots = snapshots,
                   .stream = stream,
                   .append_log = append_log,
                   .replication = replicator,
                   .has_renames = !facts.renames.empty()},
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
      consistency(*this),
      write_gate(*this),
      search(std::make_unique<SearchService>(replication_deps, lazy_free, memory_limit)),
      sites(make_sites(*this)),
      sliced_replies(*this),
      sentinel_deps{.config = config,
                    .settings = settings,
                    .clock = clock,
                    .random = random,
                    .poller = poller,
                    .dialer = dialer,
                    .waiters = waiters,
                    .pubsub = pubsub,
                    .sentinel = sentinel},
      sentinel(facts.sentinel ? std::make_unique<SentinelNode>(sentinel_deps, std::move(*facts.sentinel)) : nullptr),
      cluster_deps{.config = config,
                   .settings = settings,
                   .clock = clock,
                   .random = random,
                   .poller = poller,
                   .dialer = dialer,
                   .keyspace = keyspace,
                   .effects = effects,
                   .clients = clients,
                   .pause = pause,
                   .executor = dispatcher,
                   .waiters = waiters,
                   .loading = loading,
                   .blocking = blocking,
                   .pubsub = pubsub,
                   .scripting = *scripting,
                   .stream = stream,
                   .migrations = migrations,
                   .replicator = replicator,
                   .evictor = evictor,
                   .registry = registry,
                   .source = source,
                   .append_log = append_log,
                   .quorum = voter_quorum,
                   .ledger = slot_ledger,
                   .settings_comparison = settings_comparison,
                   .settings_exchange = settings_exchange,
                   .audit = audit,
                   .cluster = cluster,
                   .stores = backed_slots},
      cluster(settings.cluster_enabled && !sentinel ? std::make_unique<ClusterNode>(cluster_deps) : nullptr),
      key_digests(settings.process.keeps_key_digests ? std::make_unique<KeyDigests>(keyspace) : nullptr),
      metrics_port(std::make_unique<MetricsPort>(*this)),
      shutdown(*this),
      loop(*this) {
    facts.started_us = clock.steady_us();
    facts.snapshot_path_at_start = join_path(settings.process.directory, settings.snapshot.file);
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
        pubsub.forget(session);
        tracer->on_disconnect(session);
        waiters.on_disconnect(session);
        if (stores) stores->on_disconnect(session);
        audit.record_disconnect(session);
        replicator.forget(session);
        if (fanout) fanout->sessions().on_close(session);
        reserved_connections.on_close(session);
    });
    reserved_connections.set_voter_host_check([this](Bytes host) {
        return std::ranges::any_of(replicator.node().voters().record().voters.all,
                                   [host](const repl::Voter& voter) { return voter.address.host == host; });
    });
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
    facts.memory_at_start = used_memory();
    clients.oversized().set_baseline(facts.memory_at_start);
}

Server::~Server() = default;

const char* server_mode(const Server& server) {
    if (server.sentinel) return "sentinel";
    return server.settings.cluster_enabled ? "cluster" : "standalone";
}

void Server::apply_settings() {
    const Memory& memory = settings.memory;
    keyspace.ages.set_policy(memory.policy, memory);
    keyspace.set_touch_on_write_only(ignores_reads(memory.policy));
    evictor.set_importing(settings.process.import_mode);
    const std::uint32_t events = settings.notifications.keyspace_events;
    effects.set_tells_members((events & kNotifySubkeys) != 0 && (events & kNotifyHash) != 0);
    keyspace.lazy_expire = memory.lazy_expire;
    keyspace.lazy_overwrite = memory.lazy_server_del;
    purge_in_background(memory.jemalloc_bg_thread);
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
    apply_store_settings(*this);
    apply_namespace_settings(*this);
    clients.each([](Session& session) {  // their levels are found again at the next request
        if (session.is_obeyed) return;
        session.is_eventual = false;
        session.consistency.min_level = ConsistencyLevel::eventual;
    });
    clients.evict_clients();
}

Status Server::apply_tier_settings() {
    if (!tier && settings.tier.mode != TierMode::off && !sentinel)
        tier = std::make_unique<Tier>(
            keyspace, settings, clock, random, poller, lazy_free, loading, [this] { return evictor.used_bytes(); },
            [this] { return clients.memory_bytes(); });
    loads_keys = loads_keys || tier;
    return tier ? tier->apply_settings() : Status{};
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
                                 kKeelVersion, from, quoted(to), why)};
    }
    return {};
}

void Server::reset_statistics() {
    clients.budget().prepare_for_reset();
    stats.reset();
    tracer->reset_counters();
    keyspace.counters = {};
    exporter->reset_counters();
    search->reset_counters();
    if (Namespaces* const namespaces = keyspace.namespaces()) namespaces->reset_counters();
    if (tier) tier->reset_counters();
    if (stores) stores->reset_counters();
    keyspace.views.forced_reads = 0;
    keyspace.expiry_lag.reset();
    lazy_free.reset_freed();
    scripting->scripts.reset_evicted();
    memory_limit.reset_exceeded();
    replicator.node().replicas().reset_figures();
    if (cluster) cluster->use().reset();
    if (fanout) fanout->reset_counters();
    registry.each([](Command& command) { command.stats = {}; });
}

std::unique_ptr<Transaction> Server::end_transaction(Session& session) {
    watches.forget(session);
    return std::move(session.transaction);
}

}  // namespace keel
