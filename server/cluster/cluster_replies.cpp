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
    reply.map((shows_ip ? 1U : 0U) + (shows_name ? 1U : 0U) + (node.zone.empty() ? 0U : 1U));
    if (shows_ip) {
        reply.bulk("ip");
        reply.bulk(cluster.router().ip_of(node, session));
    }
    if (shows_name) {
        reply.bulk("hostname");
        reply.bulk(node.host_name);
    }
    if (!node.zone.empty()) {
        reply.bulk("availability-zone");
        reply.bulk(node.zone);
    }
}

// go-redis rejects a CLUSTER SHARDS reply with a field that Redis lacks.
bool accepts_valkey_fields(const Session& session) { return !session.lib_name.starts_with("go-redis"); }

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
    if (!node.zone.empty() && accepts_valkey_fields(session)) text("availability-zone", node.zone);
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
    const bool shows_id = accepts_valkey_fields(session);
    reply.array(shards.size());
    for (const auto& [id, nodes] : shards) {
        reply.map(shows_id ? 3 : 2);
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
        if (!shows_id) continue;
        reply.bulk("id");
        reply.bulk(id);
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
    lines.reserve(primary.replicas.size());
    for (const Node* const replica : primary.replicas) lines.push_back(line_for(cluster, *replica, session));
    return lines;
}

}  // namespace keel
