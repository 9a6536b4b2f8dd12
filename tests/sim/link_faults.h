// SPDX-License-Identifier: BSD-3-Clause
//
// Network faults that affect one direction. Servers and Sentinels are identified by their numbers in the group.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace keel::sim {

class LinkFaults {
  public:
    enum class Kind : std::uint8_t {
        inbound_connections,   // connections to the node stall, as behind a firewall
        outbound_connections,  // connections that the node opens stall
        inbound_packets,       // no handshake completes, and open connections deliver in the other direction only
        outbound_packets,
        refusal,  // the node closes new connections, and keeps open ones
    };
    static constexpr std::uint64_t kKinds = 5;
    static constexpr std::uint64_t kAllPeers = ~std::uint64_t{0};

    // `peers`: a bit for each node at the other end.
    void add(Kind kind, int node, std::uint64_t peers) { faults_.push_back({kind, node, peers}); }
    void clear() { faults_.clear(); }

    [[nodiscard]] bool stalls(int client, int server) const {
        return has(Kind::inbound_connections, server, client) || has(Kind::outbound_connections, client, server);
    }
    [[nodiscard]] bool drops(int from, int to) const {
        return has(Kind::inbound_packets, to, from) || has(Kind::outbound_packets, from, to);
    }
    [[nodiscard]] bool refuses(int client, int server) const { return has(Kind::refusal, server, client); }
    [[nodiscard]] bool empty() const { return faults_.empty(); }

  private:
    struct Fault {
        Kind kind;
        int node;
        std::uint64_t peers;
    };

    [[nodiscard]] bool has(Kind kind, int node, int peer) const {
        return std::any_of(faults_.begin(), faults_.end(), [&](const Fault& fault) {
            return fault.kind == kind && fault.node == node && (fault.peers >> peer & 1U) != 0;
        });
    }

    std::vector<Fault> faults_;
};

}  // namespace keel::sim
