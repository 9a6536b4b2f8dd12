// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/replication_commands.h"

#include <algorithm>
#include <limits>

#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "replication/failover.h"
#include "replication/group_search.h"
#include "replication/node.h"
#include "replication/peer_restart.h"
#include "server/cluster/cluster_node.h"
#include "server/net/socket_options.h"
#include "server/relay/primary_port.h"
#include "server/replication/stream_applier.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/sites/shareable.h"

namespace keel {

namespace {
constexpr ErrorText kBadPort{"ERR Invalid master port"};
constexpr ErrorText kNoHost{"ERR The host of the primary is empty"};
constexpr ErrorText kNoData{
    "ERR The data of the primary could not be loaded, so that this server has none. Restart it without `replicaof` to "
    "load what "
    "is on its disk."};
constexpr ErrorText kFailingOver{"ERR REPLICAOF not allowed while failing over."};
constexpr ErrorText kBadTimeout{"ERR FAILOVER timeout must be greater than 0"};
constexpr ErrorText kNoWaitHere{
    "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured "
    "to "
    "be writable (which is not the default) writes to replicas are just local and are not propagated."};
constexpr ErrorText kNoWaitaofHere{
    "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and "
    "are "
    "not propagated."};
constexpr ErrorText kNoLog{"ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."};
constexpr ErrorText kVotersLackData{
    "ERR The voters have restarted without data, and would overwrite this server's data. To keep it, run CONFIG SET "
    "consistency-voters 0 first."};
constexpr ErrorText kLeavesVoters{
    "ERR This server is a voter, and that address is not in its voter list, so its group would keep a primary of its "
    "own. Use FAILOVER to change the primary. To replicate from another server, first run CONFIG SET "
    "consistency-voters 0 on the primary, and then on the replicas."};
constexpr ErrorText kFromReplica{"ERR Command is not valid when client is a replica."};
constexpr ErrorText kReplicaofInCluster{"ERR REPLICAOF not allowed in cluster mode."};
constexpr ErrorText kFailoverInCluster{
    "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead."};

// A voter replicates only from its own group. One that has lost contact with it may have an outdated list.
bool leaves_voters(const repl::Node& node, const repl::Address& target) {
    const repl::VoterGroup& voters = node.voters();
    const bool has_contact = node.follows() ? voters.is_voter() && node.link().up() : !voters.lacks_majority();
    if (!voters.has_list() || !has_contact) return false;
    return std::ranges::none_of(voters.record().voters.all, [&](const repl::Voter& voter) {
        return voter.id != voters.record().id && voter.address == target;
    });
}
Status check_site_replica(Server& server, const Session& session) {
    const repl::Replica* const replica = server.replicator.node().replicas().find(session.id);
    if (!server.shares_keys || replica == nullptr || !sites::lacks_sites(*replica)) return {};
    return Error{"ERR this server is an active-active site, whose replicas must run keel 0.2.0 or later"};
}

// keel-migrate has saved `replicaof` in the configuration file, which an operator who promotes its target does not
// expect. After a restart, the server would discard its newer writes.
void end_migration(Server& server) {
    const std::optional<std::int32_t> time_s = repl::unmarked_keep_data_time(server.settings.replication.keep_data_s);
    if (!time_s) return;
    server.config.edit(server.settings.replication).keep_data_s = *time_s;
    if (const Status saved = server.config.rewrite(); !saved) {
        log_warning("The promotion of keel-migrate's target was not saved: {}. Remove any `replicaof` before a restart",
                    saved.error().text());
        return;
    }
    log_notice(
        "Saved the promotion of keel-migrate's target in the configuration file{}",
        server.settings.replication.primary_auth.empty() ? "" : ". Its `masterauth` may be the source's password");
}

}  // namespace

// REPLICAOF host port, REPLICAOF NO ONE
Status ReplicationCommands::replicaof(Context& cx) {
    const Bytes host = cx.args.next<Bytes>();
    const Bytes port = cx.args.next<Bytes>();
    if (server_.cluster) return kReplicaofInCluster;
    if (session_of(cx).client_class == ClientClass::replica) return kFromReplica;
    if (server_.failover.active()) return kFailingOver;
    Replication& settings = server_.config.edit(server_.settings.replication);
    if (equal_nocase(host, "no") && equal_nocase(port, "one")) {
        if (!server_.role.has_data && !server_.loading.active()) return kNoData;
        if (server_.replicator.follows()) {
            const repl::Node& node = server_.replicator.node();
            if (node.voters().active() && node.link().keeps_data()) return kVotersLackData;
            KEEL_TRY(server_.settings_exchange.check_promotion());
            log_notice("MASTER MODE enabled (user request from '{}')", session_of(cx).peer_address);
        }
        KEEL_TRY(server_.replicator.group_search().choose_as_primary());
        server_.replicator.look_at_settings();
        lead();
        cx.reply().ok();
        return {};
    }
    const auto number = parse_integer(port);  // 0 is never reached, which operators use to make a server read-only
    if (!number || *number < 0 || *number > 65535) return kBadPort;
    if (host.empty()) return kNoHost;
    const repl::Address address{std::string{host}, static_cast<std::int32_t>(*number)};
    if (server_.replicator.follows() && server_.replicator.node().link().primary() == address &&
        !settings.primary_host.empty()) {
        server_.replicator.node().link().cancel_backoff();
        log_notice(
            "REPLICAOF would result into synchronization with the master we are already connected with. No "
            "operation performed.");
        cx.reply().simple("OK Already connected to specified master");
        return {};
    }
    // Sentinel reconfigures replicas in a transaction, and may know their primary by another address than the voters do.
    const bool may_be_sentinel = server_.replicator.follows() && server_.dispatcher.is_nested();
    if (!may_be_sentinel && leaves_voters(server_.replicator.node(), address)) return kLeavesVoters;
    settings.primary_host = address.host;
    settings.primary_port = address.port;
    server_.replicator.follow(address.host, address.port);
    log_notice("REPLICAOF {}:{} enabled (user request from '{}')", address.host, address.port,
               session_of(cx).peer_address);
    cx.reply().ok();
    return {};
}

void ReplicationCommands::lead() {
    Replication& settings = server_.config.edit(server_.settings.replication);
    settings.primary_host.clear();
    settings.primary_port = 0;
    server_.replicator.lead();
    end_migration(server_);
}

// FAILOVER at the primary: it has stopped its writes, this server has them all, and takes over. An error lets it go on.
Status ReplicationCommands::take_over(Context& cx, const repl::Position& position) {
    repl::Node& node = server_.replicator.node();
    KEEL_TRY(repl::check_takeover(node, node.replicas().find(session_of(cx).id), position));
    if (!server_.role.has_data) return kNoData;
    KEEL_TRY(server_.settings_exchange.check_promotion());
    lead();
    log_notice("MASTER MODE enabled (failover request from '{}')", session_of(cx).peer_address);
    return {};
}

// ROLE
Status ReplicationCommands::role(Context& cx) {
    const repl::Node& node = server_.replicator.node();
    Reply& reply = cx.reply();
    if (session_of(cx).port == ClientPort::sentinel) {
        reply.array(2);
        reply.bulk("sentinel");
        reply.array(1);
        reply.bulk(Bytes{server_.settings.replication.effective_group_name()});
        return {};
    }
    const auto offset =
        static_cast<std::int64_t>(node.history().offset() - server_.replicator.applier().queued_bytes());
    if (server_.replicator.follows() && !server_.replicator.asks_again()) {
        reply.array(5);
        reply.bulk("slave");
        reply.bulk(node.link().primary().host);
        reply.integer(node.link().primary().port);
        reply.bulk(repl::role_state(node.link().state()));
        reply.integer(node.link().up() ? offset : -1);
        return {};
    }
    reply.array(3);
    reply.bulk("master");
    reply.integer(offset);
    auto replicas = reply.deferred_array();
    std::size_t count = 0;
    for (const auto& replica : node.replicas().all()) {
        if (!replica->is_online()) continue;
        ++count;
        reply.array(3);
        reply.bulk(replica->host);
        reply.bulk(integer_text(replica->port));
        reply.bulk(integer_text(static_cast<std::int64_t>(replica->applied())));
    }
    replicas.end(count);
    return {};
}

// REPLCONF name value [name value ...], REPLCONF ACK offset [FACK offset]
Status ReplicationCommands::replconf(Context& cx) {
    if (cx.args.left() == 0 || cx.args.left() % 2 != 0) return errors::kSyntax;
    Session& session = session_of(cx);
    while (cx.args.more()) {
        const Bytes name = cx.args.next<Bytes>();
        const Bytes value = cx.args.next<Bytes>();
        if (equal_nocase(name, "ack")) {  // it has no reply
            if (const auto ack = repl::Ack::parse(cx.args.words().last(cx.args.left() + 1)))
                server_.replicator.on_ack(session, *ack);
            return {};
        }
        if (equal_nocase(name, "keel-voter")) {
            server_.replicator.on_vote_message(session, value);
            return {};
        }
        if (equal_nocase(name, "keel-relay")) {
            KEEL_TRY(const std::string answer, server_.primary_port->answer_replica(session, value));
            cx.reply().simple(answer);
            return {};
        }
        if (equal_nocase(name, "keel-verify")) {
            server_.verification.on_answer(session.id, value);
            return {};
        }
        if (equal_nocase(name, "keel-settings")) {
            server_.settings_exchange.on_replica_profile(session.id, value);
            return {};
        }
        Status done = server_.replicator.configure(session, name, value);
        if (equal_nocase(name, "keel-stream")) return {};  // nor has this: a snapshot is on its way
        KEEL_TRY(std::move(done));
        if (equal_nocase(name, "capa") && value.starts_with("settings:")) {
            const Bytes text = value.substr(value.find(':') + 1);
            cx.reply().simple("SETTINGS " + server_.settings_exchange.on_replica_handshake(session.id, text));
            return {};
        }
    }
    // A keel server gets to know whom it would follow, so that it sees a ring.
    repl::Replica* const replica = server_.replicator.node().replicas().find(session.id);
    if (replica != nullptr && !replica->node.empty())
        cx.reply().simple("OK " + server_.replicator.node().greeting(*replica));
    else
        cx.reply().ok();
    return {};
}

// PSYNC replicationid offset [FAILOVER]
Status ReplicationCommands::psync(Context& cx) {
    const std::string id{cx.args.next<Bytes>()};
    const auto next = parse_integer(cx.args.next<Bytes>());  // the first byte that it lacks, counted from 1
    if (!next) return errors::kNotInteger;
    const bool has_some = *next > 0 && repl::is_id(id);
    const repl::Position position{has_some ? id : std::string{}, has_some ? static_cast<std::uint64_t>(*next - 1) : 0};
    KEEL_TRY(check_site_replica(server_, session_of(cx)));
    if (cx.args.more() && equal_nocase(cx.args.next<Bytes>(), "failover")) {
        KEEL_TRY(take_over(cx, position));
    }
    if (server_.cluster && server_.cluster->rules().is_silent()) return errors::kLoading;
    if (server_.settings.replication.disable_tcp_nodelay) disable_tcp_nodelay(session_of(cx).fd);
    server_.replicator.sync(session_of(cx), position.id, position.offset);
    return {};
}

// SYNC
Status ReplicationCommands::sync(Context& cx) {
    KEEL_TRY(check_site_replica(server_, session_of(cx)));
    if (server_.cluster && server_.cluster->rules().is_silent()) return errors::kLoading;
    if (server_.settings.replication.disable_tcp_nodelay) disable_tcp_nodelay(session_of(cx).fd);
    server_.replicator.sync(session_of(cx), {}, 0, true);
    return {};
}

// `here`: for the disk, and whether this server's own has to have it.
Status ReplicationCommands::await(Context& cx, std::int64_t replicas, std::int64_t timeout_ms,
                                  std::optional<bool> here) {
    const Session& session = server_.scripting->runner.client_of(session_of(cx));
    Confirmations::Wish wish{.on_disk = here.has_value(), .replicas = replicas, .here = here.value_or(false)};
    KEEL_TRY(wish.offset, server_.replicator.last_write_offset(session));
    if (session.written_to != 0 && server_.append_log.on()) wish.log_offset = server_.append_log.said_offset();
    // No replica or disk has the writes of a transaction or script that is still running.
    if (server_.stream.has_unit_written()) wish.offset = wish.log_offset = std::numeric_limits<std::uint64_t>::max();
    server_.confirmations.wait(cx, wish, timeout_ms);
    return {};
}

// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
Status ReplicationCommands::failover(Context& cx) {
    if (server_.cluster) return kFailoverInCluster;
    Failover::Request wish;
    if (cx.args.left() == 1 && cx.args.accept("ABORT")) {
        KEEL_TRY(server_.failover.abort());
        cx.reply().ok();
        return {};
    }
    while (cx.args.more()) {
        if (wish.timeout_ms == 0 && cx.args.accept_with_value("TIMEOUT")) {
            wish.timeout_ms = cx.args.next<std::int64_t>();
            KEEL_TRY(cx.args.checked());
            if (wish.timeout_ms <= 0) return kBadTimeout;
        } else if (!wish.to && cx.args.left() >= 3 && cx.args.accept("TO")) {
            const std::string host{cx.args.next<Bytes>()};
            const auto port = parse_integer(cx.args.next<Bytes>());
            if (!port || *port <= 0 || *port > 65535) return kBadPort;
            wish.to = {host, static_cast<std::int32_t>(*port)};
        } else if (!wish.force && cx.args.accept("FORCE")) {
            wish.force = true;
        } else {
            return errors::kSyntax;
        }
    }
    KEEL_TRY(server_.failover.begin(wish));
    cx.reply().ok();
    return {};
}

// WAIT numreplicas timeout
Status ReplicationCommands::wait(Context& cx) {
    if (server_.replicator.follows()) return kNoWaitHere;
    const auto replicas = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    KEEL_TRY(const std::int64_t timeout_ms, parse_timeout_ms(cx.args.next<Bytes>()));
    return await(cx, replicas, timeout_ms, std::nullopt);
}

// WAITAOF numlocal numreplicas timeout
Status ReplicationCommands::waitaof(Context& cx) {
    const auto local = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    if (local < 0 || local > 1) return errors::out_of_range(0, 1);
    const auto replicas = parse_integer(cx.args.next<Bytes>());
    if (!replicas || *replicas < 0) return errors::kMustBePositive;
    KEEL_TRY(const std::int64_t timeout_ms, parse_timeout_ms(cx.args.next<Bytes>()));
    if (server_.replicator.follows()) return kNoWaitaofHere;
    if (local == 1 && !server_.append_log.is_enabled()) return kNoLog;
    return await(cx, *replicas, timeout_ms, local == 1);
}

std::span<const CommandSpec> ReplicationCommands::rows() {
    static constexpr Bytes kCountTips[] = {"request_policy:all_shards", "response_policy:agg_min"};
    constexpr Flag kSync = Flag::admin | Flag::noscript | Flag::no_async_loading | Flag::no_multi | Flag::all_dbs;
    constexpr Flag kRole = Flag::admin | Flag::noscript | Flag::stale | Flag::no_async_loading | Flag::all_dbs;
    static constexpr CommandSpec kRows[] = {
        {.name = "replicaof",
         .run = method<&ReplicationCommands::replicaof>,
         .arity = exactly(3),
         .flags = kRole,
         .group = Group::server,
         .since = "5.0.0",
         .complexity = "O(1)",
         .summary = "Makes the server a replica, or promotes it to primary.",
         .syntax = "(host port:integer|NO ONE)"},
        {.name = "slaveof",
         .run = method<&ReplicationCommands::replicaof>,
         .arity = exactly(3),
         .flags = kRole,
         .group = Group::server,
         .since = "1.0.0",
         .complexity = "O(1)",
         .summary = "Makes the server a replica, or promotes it to primary. The old name of REPLICAOF.",
         .syntax = "(host port:integer|NO ONE)",
         .deprecated_since = "5.0.0",
         .replaced_by = "`REPLICAOF`"},
        {.name = "role",
         .run = method<&ReplicationCommands::role>,
         .arity = exactly(1),
         .flags = Flag::noscript | Flag::loading | Flag::stale | Flag::fast,
         .categories = Category::admin | Category::dangerous,
         .group = Group::server,
         .since = "2.8.12",
         .complexity = "O(1)",
         .summary = "Returns the server's replication role, offset and links.",
         .syntax = {}},
        {.name = "replconf",
         .run = method<&ReplicationCommands::replconf>,
         .arity = at_least(1),
         .flags = Flag::admin | Flag::noscript | Flag::loading | Flag::stale | Flag::allow_busy,
         .group = Group::server,
         .since = "3.0.0",
         .complexity = "O(1)",
         .summary = "Configures a replication link or acknowledges an offset. Used by replicas.",
         .syntax = {},
         .internal = true},
        {.name = "psync",
         .run = method<&ReplicationCommands::psync>,
         .arity = at_least(3),
         .flags = kSync,
         .group = Group::server,
         .since = "2.8.0",
         .complexity = "O(1), and O(N) in the background for a full resynchronization",
         .summary = "Requests a partial or full resynchronization. Used by replicas.",
         .syntax = "replicationid offset:integer"},
        {.name = "failover",
         .run = method<&ReplicationCommands::failover>,
         .arity = at_least(1),
         .flags = Flag::admin | Flag::noscript | Flag::stale,
         .group = Group::server,
         .since = "6.2.0",
         .complexity = "O(1)",
         .summary = "Promotes a replica once it has caught up, and makes this server its replica.",
         .syntax = "[TO host port:integer [FORCE]] [ABORT] [TIMEOUT milliseconds:integer]"},
        {.name = "wait",
         .run = method<&ReplicationCommands::wait>,
         .arity = exactly(3),
         .flags = Flag::blocking,
         .categories = Category::connection,
         .group = Group::generic,
         .since = "3.0.0",
         .complexity = "O(N) where N is the number of replicas",
         .summary = "Blocks until replicas acknowledge this client's writes, and returns how many did.",
         .syntax = "numreplicas:integer timeout:integer",
         .tips = kCountTips},
        {.name = "waitaof",
         .run = method<&ReplicationCommands::waitaof>,
         .arity = exactly(4),
         .flags = Flag::blocking,
         .categories = Category::connection,
         .group = Group::generic,
         .since = "7.2.0",
         .complexity = "O(N) where N is the number of replicas",
         .summary = "Blocks until this client's writes are fsynced to the AOF locally and on replicas, and returns the "
                    "counts.",
         .syntax = "numlocal:integer numreplicas:integer timeout:integer",
         .tips = kCountTips},
        {.name = "sync",
         .run = method<&ReplicationCommands::sync>,
         .arity = exactly(1),
         .flags = kSync,
         .group = Group::server,
         .since = "1.0.0",
         .complexity = "O(N) in the background",
         .summary = "Requests a full resynchronization and the replication stream. Used by replicas.",
         .syntax = {}},
    };
    return kRows;
}

}  // namespace keel
