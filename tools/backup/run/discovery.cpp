// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/discovery.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "protocol/base/log.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"

namespace keel::backup {

namespace {

using Addresses = std::vector<client::Address>;

void add_address(Addresses& addresses, const client::Address& address) {
    if (address.port != 0 && !address.host.empty() && std::ranges::find(addresses, address) == addresses.end())
        addresses.push_back(address);
}

client::Address make_address(std::string host, Bytes port) {
    return {std::move(host), client::parse_port(port).value_or(0)};
}

class ConnectionPool {
  public:
    explicit ConnectionPool(client::Connector connector) : connector_(std::move(connector)) {}

    // Closes the connections that the previous round did not use, as their servers may have left for good.
    void begin_round() { unused_ = std::exchange(connections_, {}); }

    // Calls `query` with a connection to `address`. The error names the address.
    template <typename Query>
    auto ask(const client::Address& address, Query query) -> std::invoke_result_t<Query, client::Connection&> {
        if (g_interrupted) return kInterrupted;
        const auto fail = [&](const Error& cause) {
            connections_.erase(address.text());
            return Error{fmt::format("{}: {}", address.text(), cause.text())};
        };
        connections_.insert(unused_.extract(address.text()));
        std::unique_ptr<client::Connection>& connection = connections_[address.text()];
        if (!connection || connection->wait_readable(0)) {  // readable: the server has closed it
            auto opened = connector_.connect(address);
            if (!opened) return fail(opened.error());
            connection = *std::move(opened);
        }
        auto result = query(*connection);
        if (!result) return fail(result.error());
        return result;
    }

  private:
    using Connections = std::map<std::string, std::unique_ptr<client::Connection>>;

    client::Connector connector_;
    Connections connections_;
    Connections unused_;  // so far in this round
};

// Asks the configured servers, their primaries, and the replicas that the primary has reported. A reported address
// counts only while it shares the primary's history, because another server may take it over.
class GroupDiscovery final : public Discovery {
  public:
    GroupDiscovery(client::Connector connector, Addresses seeds)
        : pool_(std::move(connector)), seeds_(std::move(seeds)) {}

    Result<Addresses> primaries() override {
        pool_.begin_round();
        Addresses trusted = seeds_;
        Addresses distrusted;
        Addresses candidates;
        add_address(candidates, primary_.address);
        for (const client::Address& seed : seeds_) add_address(candidates, seed);
        for (const auto& [name, member] : members_) add_address(candidates, member.address);
        Result<Member> best = Error{"none of the servers is a primary"};
        for (std::size_t i = 0; i < candidates.size() && !(best && !best->replicas.empty()); ++i) {
            Result<Member> member = pool_.ask(candidates[i], read_member);
            if (!member) {
                if (!best) best = std::move(member);
                continue;
            }
            member->address = candidates[i];
            if (!has_history(*member) && std::ranges::find(trusted, member->address) == trusted.end()) {
                distrusted.push_back(member->address);
            } else if (!member->is_primary) {
                // It may have been asked before it was trusted.
                if (std::erase(distrusted, member->primary) > 0) candidates.push_back(member->primary);
                add_address(trusted, member->primary);
                add_address(candidates, member->primary);
            } else if (!best || is_better(*member, *best)) {
                best = std::move(member);
            }
        }
        if (!best) return best.error();
        primary_ = *best;
        remember_members();
        warn_of_other_primaries();
        return Addresses{primary_.address};
    }

  private:
    struct Member {
        client::Address address;
        bool is_primary = false;
        std::string id;
        std::string previous_id;
        client::Address primary;
        Addresses replicas;
    };
    struct KnownAddress {
        client::Address address;
        std::int64_t reported_ms = 0;
    };

    static Result<Member> read_member(client::Connection& connection) {
        KEEL_TRY(const client::InfoFields info, read_info(connection, "replication"));
        if (info.text("role").empty()) return Error{"it has no data; for a Sentinel, use --sentinel"};
        KEEL_TRY(const client::InfoFields cluster, read_info(connection, "cluster"));
        if (cluster.text("cluster_enabled") == "1") return Error{"it is a cluster node; use --cluster"};
        Member member;
        member.is_primary = info.text("role") == "master";
        member.id = info.text("master_replid");
        member.previous_id = info.text("master_replid2");
        member.primary = make_address(info.text("master_host"), info.text("master_port"));
        for (int i = 0; info.values.contains(fmt::format("slave{}", i)); ++i) {
            const client::InfoFields replica{info.text(fmt::format("slave{}", i)), ",", '='};
            add_address(member.replicas, make_address(replica.text("ip"), replica.text("port")));
        }
        return member;
    }

    [[nodiscard]] bool has_history(const Member& member) const {
        return member.id == primary_.id || member.previous_id == primary_.id;
    }

    // Of two primaries, where `earlier` has no replicas: the one with replicas, or else with the known history.
    [[nodiscard]] bool is_better(const Member& later, const Member& earlier) const {
        return !later.replicas.empty() || (has_history(later) && !has_history(earlier));
    }

    // Only the operator knows which of them the clients use.
    void warn_of_other_primaries() {
        if (steady_ms() < next_check_ms_) return;
        next_check_ms_ = steady_ms() + 30'000;
        for (const client::Address& seed : seeds_) {
            const Result<Member> other = pool_.ask(seed, read_member);
            if (!other || !other->is_primary || other->id == primary_.id || seed == primary_.address) continue;
            log_warning("{} is also a primary, and is not backed up. If it has replaced {}, stop or demote that server",
                        seed.text(), primary_.address.text());
        }
    }

    void remember_members() {
        const std::int64_t now_ms = steady_ms();
        members_[primary_.address.text()] = {primary_.address, now_ms};
        for (const client::Address& replica : primary_.replicas) members_[replica.text()] = {replica, now_ms};
        std::erase_if(members_, [now_ms](const auto& entry) { return now_ms - entry.second.reported_ms > 60'000; });
    }

    ConnectionPool pool_;
    Addresses seeds_;
    Member primary_;
    std::int64_t next_check_ms_ = 0;
    std::map<std::string, KnownAddress> members_;
};

// Believes the Sentinel with the highest configuration epoch, because one in a minority partition is outdated.
class SentinelDiscovery final : public Discovery {
  public:
    SentinelDiscovery(client::Connector connector, Addresses sentinels, std::string name)
        : pool_(std::move(connector)), sentinels_(std::move(sentinels)), name_(std::move(name)) {}

    Result<Addresses> primaries() override {
        Result<Answer> best = Error{"no Sentinel is configured"};
        for (const client::Address& sentinel : sentinels_) {
            auto answer =
                pool_.ask(sentinel, [this](client::Connection& connection) { return read_answer(connection); });
            if (!best || (answer && answer->epoch > best->epoch)) best = std::move(answer);
        }
        if (!best) return best.error();
        return Addresses{best->primary};
    }

  private:
    struct Answer {
        client::Address primary;
        std::int64_t epoch;
    };

    // During a failover, SENTINEL MASTER already has the new epoch, but still the old address.
    Result<Answer> read_answer(client::Connection& connection) const {
        KEEL_TRY(const ReplyValue state, request(connection, {"SENTINEL", "MASTER", name_}));
        KEEL_TRY(const ReplyValue address, request(connection, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name_}));
        if (address.elements.size() != 2) return Error{"the Sentinel does not know the primary"};
        return Answer{make_address(address.elements[0].text, address.elements[1].text),
                      parse_integer(client::field(state, "config-epoch").text).value_or(0)};
    }

    ConnectionPool pool_;
    Addresses sentinels_;
    std::string name_;
};

// Keeps asking one node, until that fails, leaves the cluster or cannot reach a primary.
class ClusterDiscovery final : public Discovery {
  public:
    ClusterDiscovery(client::Connector connector, Addresses seeds)
        : pool_(std::move(connector)), seeds_(std::move(seeds)) {}

    Result<Addresses> primaries() override {
        KEEL_TRY(const client::View view, best_view());
        Addresses found;
        nodes_ = {view.self().address};
        node_ids_.clear();
        for (const client::NodeLine& node : view.nodes) {
            node_ids_.insert(node.id);
            if (!node.is_failed) add_address(nodes_, node.address);
            // A primary without slots may be importing its first keys.
            if (!node.is_replica && (node.slots.any() || !node.is_failed)) add_address(found, node.address);
        }
        return found;
    }

  private:
    static std::size_t reachable_slots(const client::View& view) {
        std::size_t count = 0;
        for (const client::NodeLine& node : view.nodes)
            count += node.is_failed || node.is_suspected ? 0 : node.slots.count();
        return count;
    }

    Result<client::View> best_view() {
        pool_.begin_round();
        Addresses candidates = nodes_;
        for (const client::Address& seed : seeds_) add_address(candidates, seed);
        Result<client::View> best = Error{"no node knows of assigned slots"};
        for (const client::Address& address : candidates) {
            auto view = pool_.ask(address, [&](client::Connection& node) { return read_cluster_view(node, address); });
            const bool is_seed = std::ranges::find(seeds_, address) != seeds_.end();
            if (view && (view->assigned_slots().none() || !(is_seed || node_ids_.contains(view->self().id)))) continue;
            if (!best || (view && reachable_slots(*view) > reachable_slots(*best))) best = std::move(view);
            if (best && reachable_slots(*best) == best->assigned_slots().count()) break;
        }
        return best;
    }

    ConnectionPool pool_;
    Addresses seeds_;
    Addresses nodes_;
    std::set<std::string> node_ids_;
};

}  // namespace

Result<std::unique_ptr<Discovery>> Discovery::create(const Options& options) {
    client::ConnectionOptions connection = options.polling_connection();
    if (!options.sentinels.empty()) {
        connection.user = options.sentinel_user;
        connection.password = options.sentinel_password;
    }
    KEEL_TRY(const client::Connector connector, client::Connector::create(connection));
    if (!options.servers.empty()) return {std::make_unique<GroupDiscovery>(connector, options.servers)};
    if (!options.cluster_nodes.empty()) return {std::make_unique<ClusterDiscovery>(connector, options.cluster_nodes)};
    return {std::make_unique<SentinelDiscovery>(connector, options.sentinels, options.primary_name)};
}

}  // namespace keel::backup
