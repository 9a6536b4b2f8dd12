// SPDX-License-Identifier: BSD-3-Clause
#include "server/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <limits>

#include "conf/settings/cluster.h"
#include "conf/settings/memory.h"
#include "conf/settings/network.h"
#include "conf/settings/notifications.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "datatypes/encodings/used_memory.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/acl/access.h"
#include "server/cluster/cluster_node.h"
#include "server/commands/families.h"
#include "server/loop.h"
#include "server/metrics/cycle_clock.h"
#include "server/net/listener.h"
#include "server/process/crash_report.h"
#include "server/process/pid_file.h"
#include "server/process/process.h"
#include "server/process/signals.h"
#include "server/process/version.h"
#include "server/script/scripting.h"
#include "server/sentinel/sentinel_node.h"
#include "server/session/secrets.h"

namespace keel {

// ---- Keys that go by themselves ----

void RemovalEffects::begins(Bytes event) {
    if (settings_.monitor_threshold_ms <= 0) [[likely]]
        return;
    removing_ = event;
    started_ = CycleClock::ticks();
}

void RemovalEffects::on_removed() { latency_.note(removing_, started_, settings_.monitor_threshold_ms, clock_); }

void RemovalEffects::on_expired(Database& db, const Entry& entry) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kExpired);
    effects_.before(db.index(), {"DEL", key});
    begins("expire-del");
}

void RemovalEffects::on_members_expired(Database& db, const Entry& entry, std::span<const Bytes> names) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kHexpired);
    if (effects_.tells_members()) [[unlikely]] {
        std::vector<Bytes> kept;
        for (const Bytes name : names) kept.push_back(effects_.keep(name));
        effects_.name_members(kept);
    }
    if (!effects_.heard()) return;
    std::vector<std::string> words{"HDEL", std::string{key}};
    words.insert(words.end(), names.begin(), names.end());
    effects_.before(db.index(), std::move(words));
}

void RemovalEffects::on_emptied(Database& db, const Entry& entry) {
    effects_.happened(db.index(), effects_.keep(entry.key()), events::kDel);
}

void RemovalEffects::on_evicted(Database& db, const Entry& entry) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kEvicted);
    effects_.before(db.index(), {"DEL", key});
    begins("eviction-del");
}

// ---- Server ----

namespace {
// Of a setting that says -1 for "never".
std::uint64_t threshold(std::int64_t setting) {
    return setting < 0 ? std::numeric_limits<std::uint64_t>::max() : static_cast<std::uint64_t>(setting);
}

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
}  // namespace

namespace {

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

}  // namespace

Server::Server(Config& configuration, const Clock& machine_clock, ProcessFacts process_facts)
    : config(configuration),
      settings(configuration.settings()),
      clock(machine_clock),
      facts(std::move(process_facts)),
      random(random_seed()),
      hot_keys(clock, random),
      loop(std::make_unique<Loop>()),
      background([this] { poller.post([this] { background.run_completions(); }); }, "bio_lazy_free"),
      lazy_free(&background),
      removals(effects, latency, settings.latency, clock),
      keyspace(prepare_databases(settings), lazy_free, removals, clock.wall_ms()),
      evictor(keyspace, removals, settings.memory, clock, random,
              [this, untold = UntoldChanges{effects}]() mutable {
                  const std::uint64_t buffers =
                      append_log.memory_bytes() + replicator.memory_bytes() + clients.oversized().bytes();
                  return memory_against_limit(*scripting, buffers, untold.bytes()) + compaction.lasting_holes();
              }),
      memory_limit(evictor, clock, [this] { return compaction.catching_up(); }),
      compaction(keyspace, settings.memory, clock, background),
      key_sizes(keyspace, clock),
      after_command(effects, stats, settings),
      dispatcher(*this),
      clients(poller, dispatcher, settings, stats, clock, lazy_free),
      blocking(dispatcher, clients, keyspace, pause, clock),
      watches(keyspace),
      monitors(
          clock, [this](std::uint64_t id) { return clients.find(id); }, [this](Session& to) { clients.pushed_to(to); }),
      pubsub([this](Session& to, std::uint64_t begin) {
          append_log.bind_message(to, begin);
          clients.pushed_to(to);
      }),
      tracking(clients, pubsub, settings.clients, settings.memory, random),
      key_events(pubsub, settings.notifications),
      scripting(std::make_unique<script::Scripting>(*this, settings.scripting.insecure_api)),
      families(std::make_unique<CommandFamilies>(*this)),
      users(registry, settings.acl),
      acceptor(clients, tls, users, settings, stats),
      loading(*this),
      source(clock, [this](bool beside) { keyspace.set_beside_child(beside); }),
      snapshots(*this),
      stream(*this),
      append_log(*this),
      replicator(*this),
      migrations(*this),
      confirmations(*this),
      failover(*this),
      sentinel(facts.sentinel ? std::make_unique<SentinelNode>(*this, std::move(*facts.sentinel)) : nullptr),
      cluster(settings.cluster_enabled && !sentinel ? std::make_unique<ClusterNode>(*this) : nullptr) {
    facts.started_us = clock.steady_us();
    clients.set_on_open([this](Session& session) { acl::greet(users, session); });
    clients.set_on_secured([this](Session& session, const std::vector<std::string>& names) {
        if (!names.empty()) acl::welcome(*this, session, names);
    });
    clients.set_on_close([this](Session& session) {
        if (session.monitor) monitors.remove(session);
        watches.forget(session);
        tracking.disable(session);
        pubsub.forget(session);
        if (blocking.any()) blocking.forget(session);
        if (cluster) cluster->forget(session);
        migrations.forget(session);
        if (confirmations.any()) confirmations.forget(session);
        replicator.forget(session);
    });
    after_command.set_events(&key_events);
    after_command.set_blocking(&blocking);
    after_command.set_watches(&watches);
    after_command.set_tracking(&tracking);
    after_command.set_snapshots(&snapshots);
    after_command.set_stream(&stream);
    after_command.set_replicator(&replicator);
    after_command.set_migrations(&migrations);
    effects.set_heard(false);  // the stream says when
    dispatcher.context().blocker = &blocking;
    apply_settings();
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
    const bool lfu = memory.policy == EvictionPolicy::allkeys_lfu || memory.policy == EvictionPolicy::volatile_lfu;
    keyspace.ages.set_policy(lfu, memory.lfu_log_factor, memory.lfu_decay_minutes);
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
    watch_calls();
}

void Server::watch_calls() {
    const CommandLog& logged = settings.command_log;
    large_request_bytes = threshold(logged.request_larger_than_bytes);
    large_reply_bytes = threshold(logged.reply_larger_than_bytes);
    const std::int64_t slow_us = logged.slower_than_us;
    const std::int64_t latency_ms = settings.latency.monitor_threshold_ms;
    slow_threshold_ns = std::numeric_limits<std::uint64_t>::max();
    if (slow_us >= 0) slow_threshold_ns = static_cast<std::uint64_t>(slow_us) * 1000;
    if (latency_ms > 0)
        slow_threshold_ns = std::min(slow_threshold_ns, static_cast<std::uint64_t>(latency_ms) * 1'000'000);
    if (hot_keys.active() || (cluster && settings.cluster.slot_stats)) slow_threshold_ns = 0;
}

Status Server::rename_commands() {
    for (const auto& [from, to] : facts.renames) {
        if (registry.rename(from, to) || (equal_nocase(from, to) && registry.find(from) != nullptr)) continue;
        const Bytes why =
            registry.find(from) == nullptr ? "No such command in rename-command" : "Target command name already exists";
        return Error{fmt::format("\n*** FATAL CONFIG FILE ERROR (keel {}) ***\n>>> 'rename-command {} {}'\n{}\n",
                                 kKeelVersion, from, quoted(to), why)};
    }
    return {};
}

void Server::reset_statistics() {
    stats.reset();
    keyspace.counters = {};
    keyspace.expiry_lag.reset();
    lazy_free.reset_freed();
    scripting->scripts.reset_evicted();
    memory_limit.reset_exceeded();
    replicator.node().replicas().reset_figures();
    if (cluster) cluster->use().reset();
    registry.each([](Command& command) { command.stats = {}; });
}

void Server::note_call(const Session& session, const Call& call, std::uint64_t took_ns, std::uint64_t reply_bytes) {
    // A script's commands are part of its call.
    if (hot_keys.active() && &scripting->runner.client_of(session) == &session)
        hot_keys.note(*call.command, call.words, took_ns, call.request_bytes + reply_bytes);
    if (cluster && settings.cluster.slot_stats && call.first_key_at != 0 && !scripting->runner.is_own(session))
        cluster->use().add(slot_of_hash(call.first_key_hash),
                           {.cpu_ns = took_ns, .bytes_in = call.request_bytes, .bytes_out = reply_bytes});
    const std::uint64_t took_us = took_ns / 1000;
    const std::int64_t now_s = clock.wall_ms() / 1000;
    const CommandLog& logged = settings.command_log;
    const auto note = [&](CallLog& log, std::uint64_t figure, std::uint64_t least, std::uint64_t max_entries) {
        if (figure < least || call.command->is(Flag::skip_slowlog)) return;
        const Session& client = scripting->runner.client_of(session);
        log.add(without_secrets(call), figure, now_s, client.peer_address, client.name, max_entries);
    };
    note(call_logs.slow, took_us, threshold(logged.slower_than_us), logged.slow_max_entries);
    if (took_us >= threshold(logged.slower_than_us) && !call.command->is(Flag::skip_slowlog)) {
        ++stats.slow_commands;
        stats.slow_commands_us += took_us;
        stats.slowest_command_us = std::max(stats.slowest_command_us, took_us);
    }
    note(call_logs.large_request, call.request_bytes, large_request_bytes, logged.large_request_max_entries);
    note(call_logs.large_reply, reply_bytes, large_reply_bytes, logged.large_reply_max_entries);
    const std::uint64_t took_ms = took_us / 1000;
    if (took_ms >= threshold(settings.latency.monitor_threshold_ms) && settings.latency.monitor_threshold_ms != 0) {
        latency.add(call.command->is(Flag::fast) ? "fast-command" : "command", now_s,
                    static_cast<std::uint32_t>(took_ms));
    }
}

void Server::note_latency(Bytes event, std::uint64_t started) {
    latency.note(event, started, settings.latency.monitor_threshold_ms, clock);
}

std::unique_ptr<Transaction> Server::end_transaction(Session& session) {
    watches.forget(session);
    return std::move(session.transaction);
}

bool Server::keeps_all_keys() const {
    if (pause.active() || loading.active()) return true;
    return replicator.follows() && settings.replication.ignore_maxmemory;
}

Room Server::make_room(const Call* call) {
    if (keeps_all_keys()) return Room::enough;
    if (call != nullptr && call->is_oversized) return Room::none;
    const std::uint64_t started = CycleClock::ticks();
    const Room room = memory_limit.ask();
    compaction.owe(evictor.take_freed_bytes());
    after_command.drain();
    note_latency("eviction-cycle", started);
    return room;
}

bool Server::memory_wants_care() const {
    if (keeps_all_keys()) return false;
    return memory_limit.anyone_waits() || evictor.over_limit() || memory_limit.exceeded();
}

bool Server::keep_memory() {
    const std::uint64_t started = CycleClock::ticks();
    const bool more = memory_limit.work();
    compaction.owe(evictor.take_freed_bytes());
    after_command.drain();
    note_latency("eviction-cycle", started);
    memory_limit.wake([this](std::uint64_t id) {
        Session* const session = clients.find(id);
        if (session != nullptr && session->parked == Parked::room) clients.wake(*session);
    });
    return more;
}

// ---- Time ----

bool Server::has_due() {
    if (!keyspace.active_expire || pause.active() || loading.active() || settings.process.import_mode) return false;
    if (replicator.follows()) return false;  // the primary says when
    const auto earliest = keyspace.earliest_deadline();
    return earliest && *earliest <= keyspace.now();
}

bool Server::expire(std::int64_t budget_us) {
    const std::uint64_t started = CycleClock::ticks();
    const bool left = keyspace.remove_due(keyspace.now(), clock, budget_us);
    after_command.drain();
    stats.loop.expire_ns += CycleClock::ns(CycleClock::ticks() - started);
    note_latency("expire-cycle", started);
    return left;
}

void Server::settle() {
    if (sentinel) [[unlikely]]
        sentinel->work();
    if (cluster) [[unlikely]]
        cluster->work();
    migrations.settle();
    confirmations.settle();
    if (failover.active()) [[unlikely]]
        failover.look();
    if (blocking.any()) [[unlikely]] {
        blocking.serve();
        blocking.end_due();
    }
    snapshots.settle();
    tracking.broadcast();
    if (awaited_signal) [[unlikely]]
        on_signal(*std::exchange(awaited_signal, std::nullopt));
}

void Server::end_pause_in_time() {
    if (pause.active() && pause.expire(clock.wall_ms())) clients.wake_all(Parked::paused);
}

void Server::cron() {
    const std::uint64_t started = CycleClock::ticks();
    const std::int64_t now_ms = clock.wall_ms();
    const std::int64_t now_us = clock.steady_us();
    keyspace.set_now(now_ms);
    // A period below two rounds of this would bark at a healthy loop.
    if (const std::int64_t period_ms = settings.debug.watchdog_period_ms; period_ms > 0) {
        feed_watchdog(std::max<std::int64_t>(period_ms, 2000 / settings.process.hz));
    }
    if (const std::uint64_t used = used_memory(); used > stats.peak_memory) {
        stats.peak_memory = used;
        stats.peak_memory_ms = now_ms;
    }
    stats.commands_rate.sample(now_us, stats.commands);
    stats.bytes_in_rate.sample(now_us, stats.bytes_in);
    stats.bytes_out_rate.sample(now_us, stats.bytes_out);
    stats.from_primary_rate.sample(now_us, stats.bytes_from_primary);
    stats.to_replicas_rate.sample(now_us, stats.bytes_to_replicas);
    stats.cycles_rate.sample(now_us, stats.loop.cycles);
    if (hot_keys.overdue()) {
        hot_keys.stop();
        watch_calls();
    }
    clients.cron(now_ms);
    clients.evict_clients();
    tracking.cron();
    tls.cron(settings.tls, now_ms);
    if (sentinel) return;
    if (!loading.active()) {
        snapshots.cron();
        append_log.cron();
    }
    if (!loading.active()) compaction.look();
    replicator.cron();
    end_when_replicas_have_all();
    if (refused_signal && clock.steady_us() >= refused_signal->retry_us) on_signal(refused_signal->signal);
    migrations.cron();
    stats.loop.cron_ns += CycleClock::ns(CycleClock::ticks() - started);
}

void Server::serve_while_busy() {
    // Asio takes connections and signals; nothing that it runs touches what the turn is at.
    if (clients.serve_while_busy(stream.recorded())) poller.poll_nested();
    if (cluster) cluster->serve_while_busy();
    clients.end_busy();
}

int Server::idle_ms() {
    std::int64_t wait = 1000;
    const std::int64_t now = clock.wall_ms();
    if (keyspace.active_expire && !pause.active() && !settings.process.import_mode && !replicator.follows()) {
        if (const auto earliest = keyspace.earliest_deadline()) wait = std::min(wait, *earliest - now);
    }
    if (sentinel) wait = std::min(wait, (sentinel->next_tick_us() - clock.steady_us() + 999) / 1000);
    if (cluster) wait = std::min(wait, (cluster->next_tick_us() - clock.steady_us() + 999) / 1000);
    if (pause.until_ms() != 0) wait = std::min(wait, pause.until_ms() - now);
    if (failover.active()) wait = std::min<std::int64_t>(wait, 5);
    if (compaction.running()) wait = std::min(wait, (compaction.wait_us() + 999) / 1000);
    if (key_sizes.wanted()) [[unlikely]]
        wait = std::min(wait, (key_sizes.wait_us() + 999) / 1000);
    if (memory_limit.anyone_waits()) wait = std::min<std::int64_t>(wait, 1);  // the background thread is freeing
    if (const auto timeout_us = blocking.next_timeout_us())
        wait = std::min(wait, (*timeout_us - clock.steady_us() + 999) / 1000);
    if (confirmations.has_news()) return 0;
    if (const auto timeout_us = confirmations.next_timeout_us())
        wait = std::min(wait, (*timeout_us - clock.steady_us() + 999) / 1000);
    if (const auto look_us = migrations.next_look_us()) [[unlikely]]
        wait = std::min(wait, (*look_us - clock.steady_us() + 999) / 1000);
    return static_cast<int>(std::max<std::int64_t>(wait, 0));
}

// ---- The end ----

namespace {

constexpr ErrorText kShutdownFailed{"ERR Errors trying to SHUTDOWN. Check logs."};

// Between two tries to obey a signal.
constexpr std::int64_t kFirstRetryUs = 1'000'000;
constexpr std::int64_t kLongestRetryUs = 30'000'000;

// Whose EXEC is under way, in which a script lets others be served; null: nobody's.
Session* in_exec(const ClientSet& clients) {
    Session* found = nullptr;
    clients.each([&](Session& session) { found = session.deny_blocking ? &session : found; });
    return found;
}

}  // namespace

void Server::on_signal(int signal) {
    const bool interrupt = signal == SIGINT;
    if (scripting->runner.has_written() || in_exec(clients) != nullptr) {
        log_warning(
            "Received {} while a script runs that has written, or is part of a transaction: the server ends when that "
            "has ended. SHUTDOWN NOSAVE ends both at once.",
            interrupt ? "SIGINT" : "SIGTERM");
        awaited_signal = signal;
        return;
    }
    const auto before = std::exchange(refused_signal, std::nullopt);
    const std::int64_t began_us = clock.steady_us();
    log_warning("{} {} scheduling shutdown...", before ? "Once more for" : "Received",
                interrupt ? "SIGINT" : "SIGTERM");
    const std::uint8_t flags = interrupt ? settings.process.shutdown_on_sigint : settings.process.shutdown_on_sigterm;
    const ShutdownRequest request{.save = (flags & kShutdownSave) != 0,
                                  .nosave = (flags & kShutdownNosave) != 0,
                                  .now = (flags & kShutdownNow) != 0,
                                  .force = (flags & kShutdownForce) != 0};
    // A signal does not change the options of a shutdown in progress.
    const Status status = shutdown(awaited_shutdown && !request.now ? *awaited_shutdown : request);
    if (awaited_shutdown) shutdown_signal = signal;
    if (!status) {
        StopSignals::forget();
        log_warning("{} received but errors trying to shut down the server, check the logs for more information: {}",
                    interrupt ? "SIGINT" : "SIGTERM", status.error().text());
        refuse_signal(signal, before ? 2 * before->pause_us : kFirstRetryUs, clock.steady_us() - began_us);
    }
}

// A save that fails after long keeps clients waiting: it is not repeated soon.
void Server::refuse_signal(int signal, std::int64_t pause_us, std::int64_t took_us) {
    const std::int64_t now_us = clock.steady_us();
    pause_us = std::clamp(pause_us, std::min(10 * took_us, kLongestRetryUs), kLongestRetryUs);
    refused_signal = {.signal = signal, .retry_us = now_us + pause_us, .pause_us = pause_us};
    log_warning(
        "The server goes on, and tries again in {} s to save and end. SHUTDOWN ABORT keeps it running, SHUTDOWN NOSAVE "
        "ends "
        "it without what is not on the disk.",
        (pause_us + 999'999) / 1'000'000);
    notify_supervisor(settings.process, "STATUS=Asked to stop, but the data can't be saved now: see the log\n");
}

// Clients' writes wait meanwhile, so that there is an end to it.
bool Server::waits_for_replicas(const ShutdownRequest& request) {
    const std::int64_t patience_s = settings.process.shutdown_timeout_s;
    if (request.now || patience_s == 0) return false;
    if (scripting->runner.busy()) return false;  // no acknowledgement is read until the script ends
    stream.hand_over();                          // the writes of this event-loop iteration count too
    if (!replicator.replicas_lag()) return false;
    if (awaited_shutdown) {  // new options, the same timeout
        awaited_shutdown = request;
        return true;
    }
    log_notice("Waiting for replicas before shutting down, for at most {} seconds (`shutdown-timeout`).", patience_s);
    if (failover.active()) static_cast<void>(failover.abort());
    awaited_shutdown = request;
    shutdown_until_us = clock.steady_us() + patience_s * 1'000'000;
    pause.hold(Pause::Reason::shutdown);
    replicator.ask_for_acks();
    return true;
}

void Server::end_when_replicas_have_all() {
    if (!awaited_shutdown) return;
    const bool lag = replicator.replicas_lag();
    if (lag && clock.steady_us() < shutdown_until_us) return;
    if (lag) log_warning("Some replicas have not got all writes.");
    ShutdownRequest request = *awaited_shutdown;
    request.now = true;
    if (const Status status = shutdown(request); !status) {
        const std::optional<int> signal = shutdown_signal;
        abort_shutdown();
        if (signal) refuse_signal(*signal, kFirstRetryUs, 0);
        log_warning("The server goes on: {}", status.error().text());
    }
}

bool Server::abort_shutdown() {
    if (refused_signal) {
        refused_signal.reset();
        notify_supervisor(settings.process, "STATUS=Ready to accept connections\n");
        if (!awaited_shutdown) return true;
    }
    if (!awaited_shutdown) return false;
    StopSignals::forget();
    for (const std::uint64_t id : std::exchange(shutdown_clients, {})) {
        Session* const session = clients.find(id);
        if (session == nullptr) continue;
        clients.wake(*session);
        dispatcher.answer_late(*session, [](Reply& out) { out.error(kShutdownFailed); });
        clients.wrote_to(*session);
    }
    awaited_shutdown.reset();
    shutdown_signal.reset();
    pause.release(Pause::Reason::shutdown);
    clients.wake_all(Parked::paused);
    return true;
}

Status Server::shutdown(const ShutdownRequest& request) {
    log_warning("User requested shutdown...");
    if (sentinel) {
        stop();
        return {};
    }
    if (waits_for_replicas(request)) return {};
    if (loading.active() || !replicator.has_data()) {  // what is on the disk is more than what is in memory
        log_warning("The data is not loaded: nothing is saved.");
        stop();
        return {};
    }
    const bool careful = !request.force && !request.nosave;
    if (const Status secured = careful ? append_log.secure() : Status{}; !secured) {
        log_warning("The AOF can't be written now, can't exit: {}", secured.error().text());
        return kShutdownFailed;
    }
    if (careful && append_log.beginning()) {
        log_warning("Writing initial AOF, can't exit.");
        return kShutdownFailed;
    }
    const bool save = request.save || (!request.nosave && !settings.snapshot.save.empty());
    if (!snapshots.shut_down(save) && !request.force) {
        log_warning("Error trying to save the DB, can't exit.");
        return kShutdownFailed;
    }
    stop();
    return {};
}

void Server::stop() {
    awaited_shutdown.reset();
    loop->stop();
    clients.stop();
    stream.discard_unit();
    if (Session* const client = in_exec(clients); client != nullptr)
        clients.close(*client);  // unanswered: it is given up
    scripting->runner.abort();
}

bool Server::finish() {
    constexpr std::int64_t kLastWordsUs = 200'000;
    replicator.send();
    notify_supervisor(settings.process, "STOPPING=1\n");
    if (!settings.network.unix_socket.empty()) log_notice("Removing the unix socket file.");
    listeners.reset();
    if (cluster) cluster->end();
    const bool whole = append_log.close().has_value();
    clients.drain(kLastWordsUs);
    background.drain();
    if (!pid_file.empty()) {
        log_notice("Removing the pid file.");
        remove_pid_file(pid_file);
    }
    replicator.end();
    log_warning("keel is now ready to exit, bye bye...");
    return whole;
}

}  // namespace keel
