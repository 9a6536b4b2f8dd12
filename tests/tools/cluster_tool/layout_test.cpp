// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/layout.h"

#include <catch2/catch.hpp>
#include <set>

namespace keel::cluster_tool {

TEST_CASE("layout: on one host, the first nodes are the primaries") {
    CHECK(lay_out_shards(std::vector<std::string>(6, "a"), 1) == std::vector<Shard>{{0, 3}, {1, 4}, {2, 5}});
}

TEST_CASE("layout: primaries are spread over the hosts, and no shard has two nodes on one") {
    const std::size_t replicas = GENERATE(1U, 2U);
    std::vector<std::string> hosts;
    for (const char* const host : {"a", "b", "c"}) hosts.insert(hosts.end(), replicas + 1, host);
    std::set<std::string> primary_hosts;
    std::set<std::size_t> used;
    for (const Shard& shard : lay_out_shards(hosts, replicas)) {
        std::set<std::string> shard_hosts;
        for (const std::size_t node : shard) shard_hosts.insert(hosts[node]);
        CHECK(shard_hosts.size() == replicas + 1);
        primary_hosts.insert(hosts[shard[0]]);
        used.insert(shard.begin(), shard.end());
    }
    CHECK(primary_hosts.size() == 3);
    CHECK(used.size() == hosts.size());
}

}  // namespace keel::cluster_tool
