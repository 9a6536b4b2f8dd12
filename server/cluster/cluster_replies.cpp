// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/cluster_replies.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <vector>

#include "conf/settings/cluster.h"
#include "protocol/base/single_line.h"
#include "protocol/resp/reply.h"
#include "server/cluster/cluster_node.h"

namespace keel {

namespace {

using cluster::Node;

// A replica in its first sync would reply with an error.
bool answers_reads(const Node& replica) { return !replica.is_fail && (replica.is_self || replica.offset != 0); }

void reply_place(ClusterNode& cluster, const Node& node, const Session& session, Reply& reply) {
    using Endpoint = keel::Cluster::Endpoint;
    const Endpoint preferred = cluster.settings().preferred_endpoint;
    const SlotRouter::Place place = cluster.router().place_of(node, session);
    reply.array(4);
    if (preferred == Endpoint::unknown)
        reply.null();
    else
        reply.bulk(place.host);
    reply.integer(place.port);
    reply.bulk(node.id);
    const bool shows_ip = preferred != Endpoint::ip;
    const bool shows_name = preferred != Endpoint::hostname && !node.host_name.empty();
    reply.map((shows_ip ? 1U : 0U) + (shows_name ? 1U : 0U));
    if (shows_ip) {
        reply.bulk("ip");
        reply.bulk(cluster.router().ip_of(node, session));
    }
    if (shows_name) {
        reply.bulk("hostname");
        reply.bulk(node.host_name);
    }
}

void reply_member(ClusterNode& cluster, const Node& node, const Session& session, Reply& reply) {
    auto map = reply.deferred_map();
    std::size_t fields = 0;
    const auto text = [&](const char* name, const std::string& value) {
        reply.bulk(name);
        reply.bulk(value);
        ++fields;
    };
    const auto number = [&](const char* name, std::int64_t value) {
        reply.bulk(name);
        reply.integer(value);
        ++fields;
    };
    text("id", node.id);
    if (node.at.port != 0) number("port", node.port_for_clients(false));
    if (node.at.tls_port != 0) number("tls-port", node.port_for_clients(true));
    text("ip", cluster.router().ip_of(node, session));
    text("endpoint", cluster.router().place_of(node, session).host);
    if (!node.host_name.empty()) text("hostname", node.host_name);
    text("role", node.is_replica ? "replica" : "master");
    const std::uint64_t offset = node.is_self ? cluster.rules().offset() : node.offset;
    number("replication-offset", static_cast<std::int64_t>(offset));
    text("health", node.is_fail ? "fail" : node.is_replica && offset == 0 ? "loading" : "online");
    map.end(fields);
}

std::string line_for(ClusterNode& cluster, const Node& node, const Session& session) {
    return line_of(cluster.rules().nodes(), node,
                   {.for_file = false,
                    .tls = session.tls,
                    .unix_ms_at_zero = cluster.rules().unix_ms(0),
                    .ip = cluster.router().ip_of(node, session)});
}

}  // namespace

void reply_slots(ClusterNode& cluster, const Session& session, Reply& reply) {
    const cluster::Nodes& nodes = cluster.rules().nodes();
    auto ranges = reply.deferred_array();
    std::size_t count = 0;
    for (unsigned first = 0; first < kSlotCount;) {
        const Node* const owner = nodes.owner(first);
        unsigned next = first + 1;
        while (next < kSlotCount && nodes.owner(next) == owner) ++next;
        const bool is_known = owner != nullptr && (owner->is_self || !owner->at.ip.empty());
        if (is_known) {
            std::vector<const Node*> shown{owner};
            for (const Node* const replica : owner->replicas) {
                if (answers_reads(*replica) && (replica->is_self || !replica->at.ip.empty())) shown.push_back(replica);
            }
            reply.array(2 + shown.size());
            reply.integer(first);
            reply.integer(next - 1);
            for (const Node* const node : shown) reply_place(cluster, *node, session, reply);
            ++count;
        }
        first = next;
    }
    ranges.end(count);
}

void reply_shards(ClusterNode& cluster, const Session& session, Reply& reply) {
    std::map<std::string, std::vector<const Node*>> shards;
    for (const auto& [id, node] : cluster.rules().nodes().all()) {
        if (!node->in_handshake) shards[node->shard].push_back(node.get());
    }
    reply.array(shards.size());
    for (const auto& [id, nodes] : shards) {
        reply.map(2);
        reply.bulk("slots");
        std::vector<unsigned> bounds;
        for (const Node* const node : nodes) {
            node->slots.each_range([&bounds](unsigned first, unsigned last) {
                bounds.push_back(first);
                bounds.push_back(last);
            });
        }
        reply.array(bounds.size());
        for (const unsigned bound : bounds) reply.integer(bound);
        reply.bulk("nodes");
        reply.array(nodes.size());
        for (const Node* const node : nodes) reply_member(cluster, *node, session, reply);
    }
}

void reply_links(ClusterNode& cluster, Reply& reply) {
    auto links = reply.deferred_array();
    std::size_t count = 0;
    for (const auto& [id, node] : cluster.rules().nodes().all()) {
        for (const cluster::LinkId link : {node->link, node->inbound}) {
            const BusLinks::Facts* const facts = cluster.links().facts(link);
            if (facts == nullptr) continue;
            ++count;
            reply.map(6);
            reply.bulk("direction");
            reply.bulk(facts->is_inbound ? "from" : "to");
            reply.bulk("node");
            reply.bulk(id);
            reply.bulk("create-time");
            reply.integer(facts->created_ms);
            reply.bulk("events");
            reply.bulk(facts->unsent_bytes > 0 ? "rw" : "r");
            reply.bulk("send-buffer-allocated");
            reply.integer(static_cast<std::int64_t>(facts->unsent_bytes));
            reply.bulk("send-buffer-used");
            reply.integer(static_cast<std::int64_t>(facts->unsent_bytes));
        }
    }
    links.end(count);
}

std::string nodes_text(ClusterNode& cluster, const Session& session) {
    std::string text;
    for (const auto& [id, node] : cluster.rules().nodes().all()) text += line_for(cluster, *node, session) + '\n';
    return text;
}

std::vector<std::string> replica_lines(ClusterNode& cluster, const Node& primary, const Session& session) {
    std::vector<std::string> lines;
    for (const Node* const replica : primary.replicas) lines.push_back(line_for(cluster, *replica, session));
    return lines;
}

std::string info_text(ClusterNode& cluster) {
    const cluster::ThisNode& rules = cluster.rules();
    const cluster::Nodes& nodes = rules.nodes();
    std::size_t assigned = 0;
    std::size_t pfail_slots = 0;
    std::size_t failed = 0;
    std::size_t pfail = 0;
    std::size_t failures = 0;
    std::size_t voting_pfail = 0;
    std::size_t voting_failures = 0;
    for (const auto& [id, node] : nodes.all()) {
        assigned += node->slot_count;
        if (node->is_fail) failed += node->slot_count;
        if (node->is_pfail) pfail_slots += node->slot_count;
        pfail += node->is_pfail ? 1 : 0;
        failures += node->is_fail ? 1 : 0;
        voting_pfail += node->is_pfail && node->is_voting_primary() ? 1 : 0;
        voting_failures += node->is_fail && node->is_voting_primary() ? 1 : 0;
    }
    std::string text;
    const auto line = [&text](Bytes name, const auto& value) { text += fmt::format("{}:{}\r\n", name, value); };
    line("cluster_state", rules.is_up() ? "ok" : "fail");
    line("cluster_slots_assigned", assigned);
    line("cluster_slots_ok", assigned - pfail_slots - failed);
    line("cluster_slots_pfail", pfail_slots);
    line("cluster_slots_fail", failed);
    line("cluster_nodes_pfail", pfail);
    line("cluster_nodes_fail", failures);
    line("cluster_voting_nodes_pfail", voting_pfail);
    line("cluster_voting_nodes_fail", voting_failures);
    line("cluster_known_nodes", nodes.size());
    line("cluster_size", nodes.voting_primaries());
    line("cluster_current_epoch", rules.current_epoch());
    line("cluster_my_epoch", nodes.leader().epoch);
    const cluster::ThisNode::Counters& counters = rules.counters();
    for (const bool sent : {true, false}) {
        const auto& kinds = sent ? counters.sent : counters.received;
        std::uint64_t sum = 0;
        for (std::size_t i = 0; i < kinds.size(); ++i) {
            sum += kinds[i];
            if (kinds[i] == 0) continue;
            line(fmt::format("cluster_stats_messages_{}_{}", name_of(static_cast<cluster::Kind>(i)),
                             sent ? "sent" : "received"),
                 kinds[i]);
        }
        line(sent ? "cluster_stats_messages_sent" : "cluster_stats_messages_received", sum);
    }
    line("cluster_stats_bytes_sent", counters.bytes_sent);
    line("cluster_stats_bytes_received", counters.bytes_received);
    line("total_cluster_links_buffer_limit_exceeded", cluster.links().dropped());
    line("cluster_messages_refused", counters.refused);
    line("cluster_keys_in_unowned_slots", cluster.foreign_keys().count());
    // Free text. Clients split each line at its colons, and expect one.
    const auto words = [&line](Bytes name, std::string value) {
        std::replace(value.begin(), value.end(), ':', ' ');
        if (!value.empty()) line(name, single_line(value));
    };
    words("cluster_state_reason", rules.why_down());
    words("cluster_no_failover_reason", rules.why_no_failover());
    words("cluster_manual_failover_error", rules.manual_failover_error());
    if (!cluster.file().last()) words("cluster_config_file_error", std::string{cluster.file().last().error().text()});
    constexpr std::size_t kFewest = 3;
    if (nodes.voting_primaries() > 0 && nodes.voting_primaries() < kFewest)
        line("cluster_warning",
             "fewer than three primaries have slots, so a failed primary cannot be replaced by election");
    for (const auto& [id, node] : nodes.all()) {
        const std::string error = node->is_self ? "" : cluster.links().error(node->target(), node->at.bus_port);
        if (!error.empty())
            words("cluster_unreachable_" + id, fmt::format("{} port {}, {}", node->target(), node->at.bus_port, error));
    }
    return text;
}

}  // namespace keel
