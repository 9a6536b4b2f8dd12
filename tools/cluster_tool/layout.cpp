// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/layout.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

namespace keel::cluster_tool {

namespace {

// The first node of each host, then the second of each, and so on.
std::vector<std::size_t> interleave_hosts(const std::vector<std::string>& hosts) {
    std::map<std::string, std::size_t> seen;
    std::vector<std::size_t> rank;
    rank.reserve(hosts.size());
    for (const std::string& host : hosts) rank.push_back(seen[host]++);
    std::vector<std::size_t> order(hosts.size());
    std::iota(order.begin(), order.end(), 0);
    std::stable_sort(order.begin(), order.end(), [&rank](std::size_t a, std::size_t b) { return rank[a] < rank[b]; });
    return order;
}

std::size_t pairs_on_one_host(const Shard& shard, const std::vector<std::string>& hosts) {
    std::size_t pairs = 0;
    for (std::size_t i = 0; i < shard.size(); ++i) {
        for (std::size_t j = 0; j < i; ++j) pairs += hosts[shard[i]] == hosts[shard[j]] ? 1U : 0U;
    }
    return pairs;
}

// Exchanges two replicas if that separates nodes of one host.
bool exchange_replicas(Shard& a, Shard& b, const std::vector<std::string>& hosts) {
    const std::size_t before = pairs_on_one_host(a, hosts) + pairs_on_one_host(b, hosts);
    for (std::size_t i = 1; i < a.size() && before > 0; ++i) {
        for (std::size_t j = 1; j < b.size(); ++j) {
            std::swap(a[i], b[j]);
            if (pairs_on_one_host(a, hosts) + pairs_on_one_host(b, hosts) < before) return true;
            std::swap(a[i], b[j]);
        }
    }
    return false;
}

}  // namespace

std::vector<Shard> lay_out_shards(const std::vector<std::string>& hosts, std::size_t replicas) {
    std::vector<Shard> shards(hosts.size() / (replicas + 1));
    const std::vector<std::size_t> order = interleave_hosts(hosts);
    for (std::size_t i = 0; i < order.size(); ++i) shards[i % shards.size()].push_back(order[i]);
    for (bool improved = true; improved;) {
        improved = false;
        for (std::size_t i = 0; i < shards.size(); ++i) {
            for (std::size_t j = 0; j < i; ++j) improved = exchange_replicas(shards[i], shards[j], hosts) || improved;
        }
    }
    return shards;
}

}  // namespace keel::cluster_tool
