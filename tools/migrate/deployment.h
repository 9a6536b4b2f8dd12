// SPDX-License-Identifier: BSD-3-Clause
//
// One side of a migration: a single server, a Sentinel group, a voter group or a cluster, with a connection to each
// primary. It describes one moment. After a restart, a failover or a slot migration, connect again.
//
// Invariants:
//   1. Each slot has exactly one shard. Outside a cluster, there is one shard.
//   2. Each shard's server was a primary when it was connected, unless the kind is `single`.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "tools/client/slots.h"
#include "tools/migrate/node.h"
#include "tools/migrate/options.h"

namespace keel::migrate {

struct Shard {
    Node node;
    client::InfoFields info;                  // the default sections, when it was connected
    std::vector<client::Address> replicas{};  // those that a failover can promote
    std::string node_id{};                    // empty outside a cluster
};

// The number of keys in each database that has any.
using KeyCounts = std::map<std::int64_t, std::uint64_t>;

enum class Counted { all, without_ttl };

[[nodiscard]] Result<KeyCounts> count_keys(Node& node, Counted which = Counted::all);

class Deployment {
  public:
    enum class Kind { single, sentinel, voters, cluster };

    [[nodiscard]] static Result<Deployment> connect(const Endpoint& endpoint);

    [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
    [[nodiscard]] Kind kind() const { return kind_; }
    // "Redis 7.0.15, a cluster of 3 shards"
    [[nodiscard]] std::string description() const;
    // The run_id of each primary.
    [[nodiscard]] std::string process_ids() const;
    // The IDs of a cluster's primaries that have slots, and of their replicas. Unlike a run_id, they survive a restart.
    [[nodiscard]] const std::string& node_ids() const { return node_ids_; }
    [[nodiscard]] std::vector<Shard>& shards() { return shards_; }
    [[nodiscard]] Shard& first() { return shards_.front(); }
    [[nodiscard]] std::size_t shard_index(Bytes key) const;
    // 0 outside a cluster.
    [[nodiscard]] std::ptrdiff_t count_slots(std::size_t shard) const {
        return std::ranges::count(slot_owners_, shard);
    }
    [[nodiscard]] Node& node_of(Bytes key) { return shards_[shard_index(key)].node; }
    [[nodiscard]] Result<Node> open_connection(const client::Address& address) const;

    [[nodiscard]] Status select(std::int64_t database);
    [[nodiscard]] Status flush();
    [[nodiscard]] Result<std::uint64_t> count_all_keys();
    // The sum of an INFO field over the primaries.
    [[nodiscard]] Result<std::int64_t> sum(Bytes section, Bytes field);
    // A temporary error unless the same processes are still the primaries, of the same slots.
    [[nodiscard]] Status check_unchanged();

  private:
    [[nodiscard]] Status discover(const client::Address& seed);
    [[nodiscard]] Status discover_by_sentinel(const client::Address& sentinel);
    [[nodiscard]] Status discover_cluster(Node& seed);
    [[nodiscard]] Status discover_voters();
    [[nodiscard]] Status add_shard(const client::Address& address);

    Endpoint endpoint_;
    client::Connector connector_;
    Kind kind_ = Kind::single;
    std::vector<Shard> shards_;
    std::string node_ids_;
    std::vector<std::uint16_t> slot_owners_;  // indexes of shards_; empty outside a cluster
};

// The replicas that INFO lists, as "ip=...,port=...,offset=...".
[[nodiscard]] std::vector<client::InfoFields> replica_lines(const client::InfoFields& info);

}  // namespace keel::migrate
