// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/deployment.h"

#include <fmt/core.h>

#include <algorithm>

#include "tools/client/view.h"
#include "tools/migrate/console.h"

namespace keel::migrate {

namespace {

client::Address address_of(Bytes host, Bytes port) { return {std::string{host}, client::parse_port(port).value_or(0)}; }

void add_replica(Shard& shard, const client::Address& address) {
    if (address.port == 0 || address == shard.node.address() || std::ranges::contains(shard.replicas, address)) return;
    shard.replicas.push_back(address);
}

void add_connected_replicas(Shard& shard) {
    for (const client::InfoFields& line : replica_lines(shard.info))
        add_replica(shard, address_of(line.text("ip"), line.text("port")));
}

Result<Node> connect_with(const client::ConnectionOptions& options, const client::Address& sentinel) {
    KEEL_TRY(const client::Connector connector, client::Connector::create(options));
    return Node::connect(connector, "Sentinel", sentinel);
}

// A Sentinel without a password refuses AUTH, so credentials are sent only if it asks for them.
Result<Node> connect_sentinel(const Endpoint& endpoint, const client::Address& sentinel) {
    client::ConnectionOptions options = endpoint.connection;
    options.user.clear();
    options.password = endpoint.sentinel_password;
    KEEL_TRY(Node node, connect_with(options, sentinel));
    KEEL_TRY(const ReplyValue pong, node.ask({"PING"}));
    if (!pong.text.starts_with("NOAUTH")) return node;
    if (endpoint.connection.password) return connect_with(endpoint.connection, sentinel);
    return Error{fmt::format("{} needs a password: set KEEL_{}_SENTINEL_PASSWORD", node.name(), upper(endpoint.role))};
}

Result<client::View> read_view(Node& node) {
    KEEL_TRY(const ReplyValue reply, node.call({"CLUSTER", "NODES"}));
    KEEL_TRY(client::View view, client::parse_view(reply.text));
    client::Address& own = view.nodes[view.self_index].address;
    if (own.host.empty()) own = node.address();
    return view;
}

// A node knows its own slots best, and only its own line shows a key-by-key migration.
Status check_slots(Node& node, const client::Slots& expected) {
    KEEL_TRY(const client::View view, read_view(node));
    if (view.self().slots == expected && view.self().open_slots.none()) return {};
    return temporary_error(fmt::format("{} is migrating slots; let the migration finish", node.name()));
}

std::string product_of(const client::InfoFields& info) {
    if (info.values.contains("keel_version")) return "keel " + info.text("keel_version");
    if (info.values.contains("valkey_version")) return "Valkey " + info.text("valkey_version");
    return "Redis " + info.text("redis_version");
}

}  // namespace

std::vector<client::InfoFields> replica_lines(const client::InfoFields& info) {
    std::vector<client::InfoFields> lines;
    for (const auto& [name, value] : info.values) {
        if (name.starts_with("slave") && value.starts_with("ip=")) lines.emplace_back(value, ",", '=');
    }
    return lines;
}

Result<KeyCounts> count_keys(Node& node, Counted which) {
    KEEL_TRY(const client::InfoFields info, node.info("keyspace"));
    KeyCounts counts;
    for (const auto& [name, value] : info.values) {
        const auto database = name.starts_with("db") ? parse_integer(Bytes{name}.substr(2)) : std::nullopt;
        const client::InfoFields line{value, ",", '='};
        const std::int64_t keys =
            integer_field(line, "keys") - (which == Counted::all ? 0 : integer_field(line, "expires"));
        if (database && keys > 0) counts[*database] = static_cast<std::uint64_t>(keys);
    }
    return counts;
}

Result<Deployment> Deployment::connect(const Endpoint& endpoint) {
    Status discovered;
    for (const client::Address& seed : endpoint.seeds) {
        Deployment deployment;
        deployment.endpoint_ = endpoint;
        KEEL_TRY(deployment.connector_, client::Connector::create(endpoint.connection));
        discovered =
            endpoint.sentinel_group.empty() ? deployment.discover(seed) : deployment.discover_by_sentinel(seed);
        if (discovered) return deployment;
        if (!is_temporary(discovered.error())) break;
    }
    return discovered.error();
}

Status Deployment::add_shard(const client::Address& address) {
    KEEL_TRY(Node node, open_connection(address));
    KEEL_TRY(client::InfoFields info, node.info("default"));
    if (info.text("role").empty())
        return Error{
            fmt::format("{} is no data server. For a Sentinel, use redis+sentinel://HOST:PORT/NAME", node.name())};
    const Bytes version = info.values["redis_version"];
    if (parse_integer(version.substr(0, version.find('.'))).value_or(0) < 7)
        return Error{fmt::format("{} runs version {}, but 7.0 or later is needed. Upgrade it, or copy its files",
                                 node.name(), version)};
    if (info.text("loading") == "1" && info.text("role") == "master")
        return temporary_error(fmt::format("{} is loading its data", node.name()));
    if (kind_ != Kind::single && info.text("role") != "master")
        return temporary_error(fmt::format("{} is not a primary at the moment", node.name()));
    // Otherwise all keys would seem recently used, and a cache would evict the wrong ones. Redis 7.0 lacks this.
    KEEL_TRY(node.ask({"CLIENT", "NO-TOUCH", "ON"}));
    shards_.push_back({std::move(node), std::move(info)});
    return {};
}

Status Deployment::discover(const client::Address& seed) {
    KEEL_TRY(add_shard(seed));
    if (first().info.text("cluster_enabled") == "1") {
        Node node = std::move(first().node);
        shards_.clear();
        return discover_cluster(node);
    }
    if (first().info.values.contains("consistency_state")) return discover_voters();
    // The URL may name the primary of a Sentinel group. Every Sentinel subscribes to this channel.
    KEEL_TRY(const ReplyValue subscribers, first().node.ask({"PUBSUB", "NUMSUB", "__sentinel__:hello"}));
    if (subscribers.elements.size() == 2 && subscribers.elements[1].integer > 0) {
        if (first().info.text("role") != "master")
            return Error{fmt::format("{} is a replica in a Sentinel group. Use redis+sentinel://HOST:PORT/NAME",
                                     first().node.name())};
        kind_ = Kind::sentinel;
        add_connected_replicas(first());
    }
    return {};
}

Status Deployment::discover_voters() {
    kind_ = Kind::voters;
    if (first().info.text("role") != "master") {
        const client::Address primary = address_of(first().info.text("master_host"), first().info.text("master_port"));
        if (primary.port == 0) return temporary_error(fmt::format("{} has no primary", first().node.name()));
        shards_.clear();
        KEEL_TRY(add_shard(primary));
    }
    add_connected_replicas(first());
    for (const auto& [name, value] : first().info.values) {
        if (!name.starts_with("consistency_voter")) continue;
        const client::InfoFields voter{value, ",", '='};
        if (voter.text("state") == "away") add_replica(first(), address_of(voter.text("ip"), voter.text("port")));
    }
    return {};
}

Status Deployment::discover_by_sentinel(const client::Address& sentinel) {
    kind_ = Kind::sentinel;
    KEEL_TRY(Node node, connect_sentinel(endpoint_, sentinel));
    KEEL_TRY(const ReplyValue primary, node.call({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", endpoint_.sentinel_group}));
    if (primary.elements.size() != 2)
        return Error{fmt::format("{} monitors no group named '{}'", node.name(), endpoint_.sentinel_group)};
    KEEL_TRY(add_shard(address_of(primary.elements[0].text, primary.elements[1].text)));
    KEEL_TRY(const ReplyValue replicas, node.call({"SENTINEL", "REPLICAS", endpoint_.sentinel_group}));
    for (const ReplyValue& replica : replicas.elements)
        add_replica(first(), address_of(client::field(replica, "ip").text, client::field(replica, "port").text));
    add_connected_replicas(first());
    return {};
}

Status Deployment::discover_cluster(Node& seed) {
    kind_ = Kind::cluster;
    KEEL_TRY(client::View view, read_view(seed));
    if (!view.assigned_slots().all())
        return temporary_error(fmt::format("the cluster of {} has unassigned slots", seed.name()));
    std::ranges::sort(view.nodes, {}, &client::NodeLine::id);  // the same order from every seed
    slot_owners_.resize(client::kSlots);
    for (const client::NodeLine& line : view.nodes) {
        if (line.slots.none()) continue;
        KEEL_TRY(add_shard(line.address));
        KEEL_TRY(check_slots(shards_.back().node, line.slots));
        for (const unsigned slot : client::slots_in(line.slots))
            slot_owners_[slot] = static_cast<std::uint16_t>(shards_.size() - 1);
        shards_.back().node_id = line.id;
        for (const client::NodeLine& other : view.nodes) {
            if (other.primary == line.id) add_replica(shards_.back(), other.address);
            if (other.primary == line.id || other.id == line.id) node_ids_ += other.id + ' ';
        }
    }
    return {};
}

std::string Deployment::description() const {
    const std::string product = product_of(shards_.front().info);
    if (kind_ == Kind::cluster) return fmt::format("{}, a cluster of {}", product, counted(shards_.size(), "shard"));
    if (kind_ == Kind::single) return product + ", a single server";
    return product + (kind_ == Kind::voters ? ", a voter group" : ", a Sentinel group");
}

std::string Deployment::process_ids() const {
    std::string ids;
    for (const Shard& shard : shards_) ids += shard.info.text("run_id") + ' ';
    return ids;
}

std::size_t Deployment::shard_index(Bytes key) const {
    return slot_owners_.empty() ? 0 : slot_owners_[client::key_slot(key)];
}

Result<Node> Deployment::open_connection(const client::Address& address) const {
    return Node::connect(connector_, endpoint_.role, address);
}

Status Deployment::select(std::int64_t database) {
    for (Shard& shard : shards_) {
        KEEL_TRY(shard.node.select(database));
    }
    return {};
}

Status Deployment::flush() {
    for (Shard& shard : shards_) {
        KEEL_TRY(shard.node.flush());
    }
    return {};
}

Result<std::uint64_t> Deployment::count_all_keys() {
    std::uint64_t total = 0;
    for (Shard& shard : shards_) {
        KEEL_TRY(const KeyCounts counts, count_keys(shard.node));
        for (const auto& [database, count] : counts) total += count;
    }
    return total;
}

Result<std::int64_t> Deployment::sum(Bytes section, Bytes field) {
    std::int64_t total = 0;
    for (Shard& shard : shards_) {
        KEEL_TRY(const client::InfoFields info, shard.node.info(section));
        total += integer_field(info, field);
    }
    return total;
}

// A server that was a replica in between has a new replication ID, and keeps the previous one as its second.
Status Deployment::check_unchanged() {
    KEEL_TRY(Deployment now, connect(endpoint_));
    const auto is_same = [](const Shard& a, const Shard& b) {
        return std::ranges::all_of(std::initializer_list<Bytes>{"run_id", "role", "master_replid2"},
                                   [&](Bytes name) { return a.info.text(name) == b.info.text(name); });
    };
    if (now.slot_owners_ == slot_owners_ && std::ranges::equal(now.shards_, shards_, is_same)) return {};
    return temporary_error(fmt::format("the {} has had a restart, a failover or a slot migration", endpoint_.role));
}

}  // namespace keel::migrate
