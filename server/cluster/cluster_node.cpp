// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/cluster_node.h"

#include <fmt/format.h>

#include <algorithm>

#include "conf/config.h"
#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr int kBusDistance = 10000;  // between the port for clients and that of the bus

}  // namespace

ClusterNode::ClusterNode(Server& server)
    : server_(server),
      disk_([this] { server_.poller.post([this] { disk_.run_completions(); }); }, "bio_cluster"),
      links_(server, *this),
      rules_(*this, server.settings.cluster, server.clock, server.random),
      file_(server.config.machine(), disk_, server.clock, [this] { return rules_.file_text(); }),
      router_(server, rules_),
      foreign_(server, rules_),
      orders_(server, rules_) {}

ClusterNode::~ClusterNode() = default;

Status ClusterNode::open() {
    const keel::Cluster& settings = server_.settings.cluster;
    const Network& network = server_.settings.network;
    KEEL_TRY(disk_.started());
    KEEL_TRY(const std::string text, file_.open(settings.config_file));
    if (text.find_first_not_of(" \r\n\t") != std::string::npos) {
        const auto saved = cluster::read_nodes(text, uses_tls());
        if (!saved) return Error{fmt::format("'{}', {}", settings.config_file, saved.error().text())};
        for (const std::string& note : saved->notes) log_warning("'{}': {}", settings.config_file, note);
        rules_.restore(*saved);
        log_notice("Node configuration loaded, I'm {}", rules_.nodes().self().id);
    } else {
        is_new_ = true;
        log_notice("No cluster configuration found, I'm {}", rules_.nodes().self().id);
    }
    look_at_settings();
    const int client_port = uses_tls() || network.port == 0 ? server_.settings.tls.port : network.port;
    const int port = settings.bus_port != 0 ? settings.bus_port : client_port + kBusDistance;
    if (port <= 0 || port > 65535)
        return Error{
            fmt::format("The port of the cluster bus would be {}: it is that for clients + {}, and at most 65535. "
                        "Choose a lower `port`, "
                        "or set `cluster-port`",
                        port, kBusDistance)};
    if (const cluster::Node* const primary = rules_.nodes().self().primary) follow(*primary);
    return links_.listen(static_cast<std::uint16_t>(port));
}

void ClusterNode::begin() {
    has_begun_ = true;
    if (is_new_ && server_.keyspace.keys() > 0)
        log_warning(
            "This node belongs to no cluster yet, as '{}' is missing or empty, but it has {} keys. If it belonged to "
            "one, stop it and put that file back",
            settings().config_file, server_.keyspace.keys());
    rules_.begin();
}

void ClusterNode::look_at_settings() {
    const keel::Cluster& settings = server_.settings.cluster;
    const Network& network = server_.settings.network;
    const Tls& tls = server_.settings.tls;
    const auto port = [](std::int32_t announced, std::int32_t own) {
        return static_cast<std::uint16_t>(announced != 0 ? announced : own);
    };
    const int client_port = uses_tls() || network.port == 0 ? tls.port : network.port;
    const int bus_port = settings.bus_port != 0 ? settings.bus_port : client_port + kBusDistance;
    const cluster::Endpoint at{.ip = settings.announce_ip,
                               .port = port(settings.announce_port, network.port),
                               .tls_port = port(settings.announce_tls_port, tls.port),
                               .bus_port = port(settings.announce_bus_port, bus_port)};
    rules_.set_own(at, settings.announce_ip, settings.announce_hostname, settings.announce_nodename,
                   settings.replica_no_failover);
    rules_.set_client_addresses(settings.announce_client_ipv4, settings.announce_client_ipv6);
}

const keel::Cluster& ClusterNode::settings() const { return server_.settings.cluster; }

std::int64_t ClusterNode::next_tick_us() const { return rules_.ticked_us() + cluster::ThisNode::kTickUs; }

void ClusterNode::work() {
    if (!has_begun_) return;
    links_.work();
    const std::int64_t now = server_.clock.steady_us();
    if (now >= next_tick_us()) {
        look_at_replication();
        look_at_settings();
        file_.tick();
        rules_.tick();
        foreign_.look(now);
    }
    if (!server_.pause.active()) foreign_.work();
    orders_.settle();
    if (!waiting_.empty()) answer_waiters();
    if (!std::exchange(has_changed_, false)) [[likely]]
        return;
    router_.on_change();
}

void ClusterNode::end() {
    if (has_begun_) static_cast<void>(file_.save_now());
}

// ---- Answers that wait for the disk

void ClusterNode::answer_when_saved(Context& cx) {
    if (cx.caller->deny_blocking || cx.caller->is_obeyed || file_.saved(file_.wanted()) != cluster::Saved::not_yet)
        return cx.reply().ok();
    Session& session = session_of(cx);
    session.parked = Parked::blocked;
    session.waiting_bytes = sizeof(Waiter);
    answer_when_saved(session.id);
}

void ClusterNode::answer_waiters() {
    std::vector<std::uint64_t> over;
    std::erase_if(waiting_, [&](const Waiter& waiter) {
        const bool ends = file_.saved(waiter.save) != cluster::Saved::not_yet;
        if (ends) over.push_back(waiter.session);
        return ends;
    });
    for (const std::uint64_t id : over) {
        Session* const session = server_.clients.find(id);
        if (session == nullptr || session->closing) continue;
        session->parked = Parked::no;
        session->waiting_bytes = 0;
        server_.dispatcher.answer_late(*session, [](Reply& out) { out.ok(); });
        server_.clients.wrote_to(*session);
        server_.clients.wake(*session);
    }
}

void ClusterNode::forget(const Session& session) {
    orders_.forget(session);
    std::erase_if(waiting_, [&session](const Waiter& waiter) { return waiter.session == session.id; });
}

// ---- Connections

cluster::LinkId ClusterNode::connect(const cluster::Node& node) {
    return links_.connect(node.target(), node.at.bus_port);
}

bool ClusterNode::uses_tls() const { return server_.settings.tls.cluster; }

// ---- The data

// It has got all of its primary's data, be it since the last look.
bool ClusterNode::is_synchronised() const {
    const Replicator& replicator = server_.replicator;
    return replicator.follows() && replicator.has_data() && replicator.node().link().was_up();
}

void ClusterNode::look_at_replication() {
    if (!is_synchronised()) return;
    const repl::ReplicaLink& link = server_.replicator.node().link();
    is_whole_ = true;
    linked_us_ = link.up() ? server_.clock.steady_us() : std::max(linked_us_, link.down_since_us());
}

cluster::DataState ClusterNode::data() const {
    const Replicator& replicator = server_.replicator;
    const bool is_whole = (is_whole_ && replicator.has_data()) || is_synchronised();
    const bool is_behind = replicator.follows() && !is_whole;
    return {.offset = is_behind ? 0 : replicator.node().history().offset(),
            .is_empty = server_.keyspace.keys() == 0,
            .is_whole = is_whole,
            .age_ms = (server_.clock.steady_us() - linked_us_) / 1000};
}

void ClusterNode::follow(const cluster::Node& primary) {
    const bool tls = server_.settings.tls.replication;
    const std::int32_t port = tls ? primary.at.tls_port : primary.at.port;
    if (primary.at.ip.empty() || port == 0) return;  // it follows when that is known
    if (followed_ != primary.id) is_whole_ = false;
    followed_ = primary.id;
    Replication& settings = server_.config.edit(server_.settings.replication);
    const bool is_same = settings.primary_host == primary.at.ip && settings.primary_port == port;
    settings.primary_host = primary.at.ip;
    settings.primary_port = port;
    if (!has_begun_ || (is_same && server_.replicator.follows()))
        return;  // at the start the replicator reads the settings
    linked_us_ = server_.clock.steady_us();
    server_.replicator.follow(primary.at.ip, port);
}

void ClusterNode::lead() {
    followed_.clear();
    Replication& settings = server_.config.edit(server_.settings.replication);
    settings.primary_host.clear();
    settings.primary_port = 0;
    if (server_.replicator.follows()) server_.replicator.lead();
}

bool ClusterNode::leads() const { return !server_.replicator.follows(); }

void ClusterNode::hold_writes(bool on) {
    if (on) {
        server_.stream.hand_over();  // the announced offset must include the writes of this event-loop iteration
        return server_.pause.hold(Pause::Reason::failover);
    }
    server_.pause.release(Pause::Reason::failover);
    server_.clients.wake_all(Parked::paused);
}

bool ClusterNode::has_keys(unsigned slot) const {
    for (int i = 0; i < server_.keyspace.count(); ++i) {
        if (server_.keyspace.db(i).slot_size(static_cast<std::uint16_t>(slot)) > 0) return true;
    }
    return false;
}

void ClusterNode::on_publish(Bytes channel, Bytes text, bool to_shard) {
    if (to_shard)
        server_.pubsub.publish_shard(channel, text);
    else
        server_.pubsub.publish(channel, text);
}

}  // namespace keel
