// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/cluster_node.h"

#include <fmt/format.h>

#include <algorithm>

#include "conf/config.h"
#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "protocol/base/random.h"
#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "replication/stream_reader.h"
#include "server/audit/audit_log.h"
#include "server/cluster/cluster_settings.h"
#include "server/cluster/dependencies.h"
#include "server/core/waiters.h"
#include "server/observers/pubsub.h"
#include "server/replication/replicator.h"
#include "server/replication/settings_exchange.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/command_stream.h"
#include "server/storage/migrations.h"

namespace keel {

namespace {

std::optional<repl::Address> replication_address(const cluster::Node& node, bool uses_tls) {
    const std::int32_t port = uses_tls ? node.at.tls_port : node.at.port;
    if (node.at.ip.empty() || port == 0) return std::nullopt;
    return repl::Address{node.at.ip, port};
}

std::vector<repl::Address> sibling_addresses(const cluster::Node& self, bool uses_tls) {
    std::vector<repl::Address> addresses;
    if (self.primary == nullptr) return addresses;
    for (const cluster::Node* const replica : self.primary->replicas) {
        if (replica == &self) continue;
        if (auto address = replication_address(*replica, uses_tls)) addresses.push_back(std::move(*address));
    }
    return addresses;
}

}  // namespace

ClusterNode::ClusterNode(const ClusterDependencies& deps)
    : deps_(deps),
      links_(deps, *this),
      rules_(*this, deps.settings.cluster, deps.clock, deps.random),
      file_(deps.config.machine(), deps.poller, deps.clock, [this] { return rules_.file_text(); }),
      router_(deps, rules_),
      foreign_(deps, rules_),
      orders_(deps, rules_),
      transfers_(deps, rules_) {
    const auto is_failover_possible = [this] {
        const repl::VoterList& voters = deps_.replicator.node().voters().record().voters;
        // A single voter has no successor to elect.
        return voters.all.size() == 1 || cluster::can_elect_successor(rules_.nodes(), voters.majority());
    };
    deps.replicator.set_cluster_view({
        .node_id = [this] { return rules_.nodes().self().id; },
        .is_primary_reachable = [this] { return rules_.is_primary_verified(); },
        .is_failover_possible = is_failover_possible,
        .can_vote = [this] { return static_cast<bool>(file_.last()); },
        .shard_replicas = [this] { return sibling_addresses(rules_.nodes().self(), deps_.settings.tls.replication); },
    });
    deps.replicator.set_shutdown_failover_handler([this](Bytes primary_id, Bytes replica_id) {
        // A partial resync can deliver the request of an earlier primary.
        if (primary_id == primary_id_) handle_shutdown_failover(replica_id);
    });
}

ClusterNode::~ClusterNode() = default;

Status ClusterNode::open() {
    const keel::Cluster& settings = deps_.settings.cluster;
    KEEL_TRY(const auto text, file_.open(settings.config_file, deps_.settings.process.background_cpus));
    if (text && text->find_first_not_of(" \r\n\t") != std::string::npos) {
        const auto saved = cluster::read_nodes(*text, uses_tls());
        if (!saved) return Error{fmt::format("'{}', {}", settings.config_file, saved.error().text())};
        for (const std::string& note : saved->notes) log_warning("'{}': {}", settings.config_file, note);
        rules_.restore(*saved);
        log_notice("Node configuration loaded, I'm {}", rules_.nodes().self().id);
    } else {
        origin_ = text ? Origin::empty_file : Origin::no_file;
        log_notice("No cluster configuration found, I'm {}", rules_.nodes().self().id);
    }
    bus_port_ = static_cast<std::uint16_t>(cluster_bus_port(deps_.settings));
    look_at_settings();
    if (const cluster::Node* const primary = rules_.nodes().self().primary) replicate_from(*primary);
    return links_.listen(bus_port_);
}

Status ClusterNode::begin() {
    const std::size_t keys = deps_.keyspace.keys();
    if (keys > 0 && origin_ == Origin::empty_file)
        return Error{fmt::format(
            "'{0}' is empty, but {1} keys were loaded: the node id and slots of this data are unknown. To recover "
            "them, restore '{0}' from a backup, or fill it with the output of CLUSTER NODES from another node and move "
            "the flag 'myself' to this node's line. To start as a new node with this data, delete '{0}'",
            settings().config_file, keys)};
    if (keys > 0 && origin_ == Origin::no_file)
        log_warning(
            "'{}' is missing, so this node belongs to no cluster yet, but it has {} keys. If it was a member of a "
            "cluster, stop it and restore that file",
            settings().config_file, keys);
    has_begun_ = true;
    rules_.begin();
    transfers_.begin();
    departures_.observe(rules_.nodes(), deps_.clock.steady_us());
    return {};
}

// An empty file stays empty until begin() has accepted it.
std::uint64_t ClusterNode::save() { return has_begun_ || origin_ != Origin::empty_file ? file_.save() : 0; }

void ClusterNode::look_at_settings() {
    if (bus_port_ == 0) return;
    const keel::Cluster& settings = deps_.settings.cluster;
    const Network& network = deps_.settings.network;
    const Tls& tls = deps_.settings.tls;
    const auto port = [](std::int32_t announced, std::int32_t own) {
        return static_cast<std::uint16_t>(announced != 0 ? announced : own);
    };
    const cluster::Endpoint at{.ip = settings.announce_ip,
                               .port = port(settings.announce_port, network.port),
                               .tls_port = port(settings.announce_tls_port, tls.port),
                               .bus_port = port(settings.announce_bus_port, bus_port_)};
    rules_.configure_self(
        at, settings.announce_ip, settings.announce_hostname, settings.announce_nodename,
        settings.replica_no_failover || data().bypasses_voters || data().lacks_settings || data().is_out_of_memory);
    rules_.set_client_addresses(settings.announce_client_ipv4, settings.announce_client_ipv6,
                                deps_.settings.process.availability_zone);
}

const keel::Cluster& ClusterNode::settings() const { return deps_.settings.cluster; }

std::int64_t ClusterNode::next_tick_us() const { return rules_.ticked_us() + cluster::ThisNode::kTickUs; }

void ClusterNode::work() {
    if (!has_begun_) return;
    links_.work();
    const std::int64_t now = deps_.clock.steady_us();
    if (std::exchange(last_save_, file_.done()) != file_.done()) rules_.on_saved();
    if (now >= next_tick_us()) {
        look_at_settings();
        file_.tick();
        links_.tick(now);
        transfers_.shard_settings().tick(now);
        rules_.tick();
        foreign_.tick(now);
        if (transfers_.migrations().is_idle()) transfers_.migrations().poll();  // otherwise transfers_.work() does
    }
    orders_.settle();
    transfers_.work();
    router_.track_role();
    deps_.waiters.check(WaitReason::state_file);
    if (!std::exchange(has_changed_, false)) [[likely]]
        return;
    router_.on_change();
    departures_.observe(rules_.nodes(), deps_.clock.steady_us());
    if (const cluster::SlotSet& slots = rules_.nodes().leader().slots; slots != shard_slots_) {
        shard_slots_ = slots;
        slots_changed_us_ = deps_.clock.steady_us();
    }
    use_.keep_only(rules_.nodes().leader().slots);
}

// The request follows the last write in the replication stream, so a replica that receives it has all writes.
//
// The whole stream also reaches sub-replicas, and later replicas that resync partially. A keel replica is therefore asked
// with a control record, which any server ignores. Valkey needs a command that Redis and older releases reject.
void ClusterNode::request_failover() {
    const cluster::Node& self = rules_.nodes().self();
    if (!self.is_voting_primary() || !is_primary()) return;
    const auto& replicas = deps_.replicator.node().replicas().all();
    const bool all_accept_command = std::none_of(replicas.begin(), replicas.end(),
                                                 [](const auto& replica) { return replica->cluster_node_id.empty(); });
    const auto is_keel = [](const repl::Replica& replica) { return !replica.node.empty(); };
    const auto rank = [&](const repl::Replica& replica) { return std::pair{replica.acked, is_keel(replica)}; };
    const repl::Replica* chosen = nullptr;
    for (const auto& replica : replicas) {
        const cluster::Node* const node = rules_.nodes().find(replica->cluster_node_id);
        if (node == nullptr || node->primary != &self || node->no_failover || !node->is_up()) continue;
        if (!replica->is_online() || (!is_keel(*replica) && !all_accept_command)) continue;
        if (chosen == nullptr || rank(*replica) > rank(*chosen)) chosen = &*replica;
    }
    if (chosen == nullptr)
        return log_warning("No failover on shutdown: no online replica is a candidate and supports SHUTDOWN FAILOVER");
    const std::string& id = chosen->cluster_node_id;
    log_notice("Asking replica {} to take over", id);
    std::string command;
    if (is_keel(*chosen))
        append_request(command, {"PING", fmt::format("{}failover {} {}", repl::StreamReader::kRecord, self.id, id)});
    else
        append_request(command, {"CLUSTER", "FAILOVER", "FORCE", "REPLICAID", id});
    deps_.stream.tell_replicas(command);
}

void ClusterNode::handle_shutdown_failover(Bytes replica_id) {
    if (replica_id != rules_.nodes().self().id) return;
    log_notice("The primary is shutting down, and has chosen this replica to take over");
    if (const Status started = rules_.fail_over(cluster::FailoverKind::on_shutdown); !started)
        log_warning("Cannot take over from the primary: {}", started.error().text());
}

void ClusterNode::end() {
    if (has_begun_) static_cast<void>(file_.save_now());
}

void ClusterNode::on_change() {
    has_changed_ = true;
    if (deps_.stores != nullptr) deps_.stores->on_slots_changed();
}

// ---- Replies that wait for the disk

void ClusterNode::answer_when_saved(Context& cx) {
    if (cx.caller->deny_blocking || cx.caller->is_obeyed || file_.saved(file_.wanted()) != cluster::Saved::not_yet)
        return cx.reply().ok();
    wait_until_saved(session_of(cx));
}

void ClusterNode::wait_until_saved(Session& session) {
    const auto ok = [](Reply& out) { out.ok(); };  // the command has taken effect in any case
    const auto check = [this, ok, save = file_.wanted()](Session& waiting) {
        if (file_.saved(save) != cluster::Saved::not_yet) deps_.waiters.reply(waiting.id, ok);
    };
    deps_.waiters.suspend(
        session, {.reason = WaitReason::state_file, .ends_on_role_change = false, .timeout_reply = ok, .check = check});
}

// ---- Connections

cluster::LinkId ClusterNode::connect(const cluster::Node& node) {
    return links_.connect(node.target(), node.at.bus_port);
}

namespace {

// It has the node ID of its original, which the other nodes would move to its address.
bool is_copy_of_voter(const Replicator& replicator) {
    return replicator.node().voters().peers().identity() == repl::PeerTable::Identity::copy;
}

}  // namespace

void ClusterNode::send(cluster::LinkId link, const cluster::Packet& packet) {
    if (!is_copy_of_voter(deps_.replicator)) links_.send(link, packet);
}

bool ClusterNode::on_packet(cluster::LinkId link, Bytes packet) {
    return !is_copy_of_voter(deps_.replicator) && rules_.on_packet(link, packet);
}

bool ClusterNode::uses_tls() const { return deps_.settings.tls.cluster; }

// ---- The data

cluster::DataState ClusterNode::data() const {
    const Replicator& replicator = deps_.replicator;
    const repl::ReplicaLink& link = replicator.node().link();
    const repl::VoterGroup& voters = replicator.node().voters();
    const repl::VoterList& list = voters.record().voters;
    const auto is_primary = [&, primary = rules_.nodes().self().primary](const repl::Voter& voter) {
        return primary != nullptr && voter.id != voters.record().id && voter.address.host == primary->at.ip &&
               (voter.address.port == primary->at.port || voter.address.port == primary->at.tls_port);
    };
    const bool is_listed = voters.is_voter();
    const bool has_synced = has_synced_with_primary();
    // A replica may have missed that the group has formed, or know before the cluster that it was dissolved.
    const bool has_group = rules_.nodes().self().is_replica ? voters.has_list() || (has_synced && !list.group.empty())
                                                            : voters.has_list() && list.formed;
    return {.offset = replicator.node().history().offset(),
            .is_empty = deps_.keyspace.keys() == 0,
            .is_complete = deps_.role.has_data,
            .is_loading = link.state() == repl::ReplicaLink::State::loading,
            .has_synced = has_synced,
            .is_link_up = link.up(),
            .link_down_us = link.down_since_us(),
            .is_voter = voters.active(),
            .lacks_settings = !deps_.settings_exchange.may_be_promoted(),
            .is_out_of_memory = link.is_out_of_memory(),
            .is_migrating_keys = deps_.migrations.is_transferring(),
            .is_migrating_slots = !deps_.ledger.records().empty(),
            .bypasses_voters = voters.is_outside_primary_group(),
            .voter_majority = is_listed ? list.majority() : 0,
            .voter_group = has_group ? profile::digest(list.group) : 0,
            .is_primary_listed = std::ranges::any_of(list.all, is_primary),
            .is_nominated = is_listed && voters.election().is_nominated(),
            .is_unfit = is_listed ? voters.own_health() < repl::VoterHealth::priority_zero
                                  : deps_.audit.refuses_writes() || deps_.audit.refuses_until_repair("psync"),
            .has_elected_primary = voters.has_list() && link.up() && !voters.election().is_candidate()};
}

void ClusterNode::replicate_from(const cluster::Node& primary) {
    const std::optional<repl::Address> address = replication_address(primary, deps_.settings.tls.replication);
    if (!address) return primary_id_.clear();  // called again when the address is known
    const std::int32_t port = address->port;
    deps_.replicator.set_cluster_primary(&*address);
    Replication& settings = deps_.config.edit(deps_.settings.replication);
    const bool is_same_node = primary_id_ == primary.id;
    const bool is_same = is_same_node && settings.primary_host == primary.at.ip && settings.primary_port == port;
    primary_id_ = primary.id;
    settings.primary_host = primary.at.ip;
    settings.primary_port = port;
    if (!has_begun_ || (is_same && deps_.replicator.follows())) return;  // at startup the replicator reads the settings
    // A primary with a new address may have been restored on another machine, without its newest data. The keys of
    // another shard are not worth keeping.
    const bool may_keep_data = is_same_node && !is_same && (rules_.offset() > 0 || data().is_empty);
    deps_.replicator.follow(primary.at.ip, port);
    if (may_keep_data) deps_.replicator.node().link().note_data_from_primary();
}

void ClusterNode::resync_with(const cluster::Node& primary) {
    primary_id_.clear();
    replicate_from(primary);
}

void ClusterNode::promote() {
    primary_id_.clear();
    deps_.replicator.set_cluster_primary(nullptr);
    Replication& settings = deps_.config.edit(deps_.settings.replication);
    settings.primary_host.clear();
    settings.primary_port = 0;
    if (deps_.replicator.follows()) deps_.replicator.lead();
}

std::int64_t ClusterNode::slots_changed_us() const {
    return has_changed_ ? deps_.clock.steady_us() : slots_changed_us_;
}

bool ClusterNode::has_synced_with_primary() const {
    return !primary_id_.empty() && deps_.replicator.follows() && deps_.replicator.node().link().was_up();
}

Bytes ClusterNode::shard_of_data() const {
    const cluster::Node& self = rules_.nodes().self();
    // A copy that may be another shard's announces the offset 0 or 1.
    const bool has_copy = !self.is_replica || has_synced_with_primary() || rules_.offset() > 1;
    return has_copy && in_one_shard(self, rules_.nodes().leader()) ? Bytes{self.shard} : Bytes{};
}

bool ClusterNode::is_primary() const { return !deps_.replicator.follows(); }

void ClusterNode::pause_writes(bool on) {
    if (on) {
        deps_.stream.hand_over();  // the announced offset must include the writes of this event-loop iteration
        deps_.replicator.node().consistency().watermarks().flush(false);  // ... and the request to acknowledge them
        return deps_.pause.hold(Pause::Reason::failover);
    }
    deps_.pause.release(Pause::Reason::failover);
    deps_.clients.wake_all(Parked::paused);
}

bool ClusterNode::has_keys(unsigned slot) const {
    return deps_.keyspace.db(0).slot_size(static_cast<std::uint16_t>(slot)) > 0 || has_keys_outside_db0(slot);
}

bool ClusterNode::has_keys_outside_db0(unsigned slot) const {
    for (int i = 1; i < deps_.keyspace.count(); ++i) {
        if (deps_.keyspace.db(i).slot_size(static_cast<std::uint16_t>(slot)) > 0) return true;
    }
    return false;
}

void ClusterNode::on_publish(Bytes channel, Bytes text, bool to_shard) {
    if (to_shard)
        deps_.pubsub.publish_shard(channel, text);
    else
        deps_.pubsub.publish(channel, text);
}

}  // namespace keel
