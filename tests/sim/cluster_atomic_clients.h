// SPDX-License-Identifier: BSD-3-Clause
//
// The clients of the atomic migration simulation. They increment the counter of a slot on every node that serves it.
//
// With voters, an increment is acknowledged once a majority has it. Without voters, only those count as acknowledged that all
// replicas had before a round began: asynchronous replication can lose later ones in any failover.
//
// After each step:
//   1. A node that serves a slot has all its acknowledged increments, and does not hide the key.
//   2. The log of some node has them: the key is never deleted on both sides.
//   3. With voters, no two shards serve a slot, and a primary hides the keys of slots that its shard does not own.
// After the faults have ended:
//   4. One node serves each slot, no increment is applied twice, and only the nodes of its shard have the key.
//   5. No ledger has a record, no slot is fenced or hidden, and no job is active.
// Checks 1 and 3 skip a primary that its voters have replaced. It cannot acknowledge a write.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster_atomic_host.h"

namespace keel::sim {

// By the number of the node; null while it is down.
using AtomicHosts = std::vector<std::unique_ptr<AtomicHost>>;

class AtomicClients {
  public:
    AtomicClients(ClusterWorld& world, const AtomicHosts& hosts) : world_(world), hosts_(hosts) {}

    void add_slot(unsigned slot) { acknowledged_[slot]; }
    void increment(unsigned slot);
    // Receives acknowledgements, and runs checks 1 to 3.
    void step();
    // Null: the slot is not served.
    [[nodiscard]] AtomicHost* server_of(unsigned slot) const;
    // Empty if checks 4 and 5 pass and the replicas are in sync.
    [[nodiscard]] std::string find_unsettled() const;
    // The cluster has settled: all increments count as acknowledged.
    void acknowledge_all();

  private:
    struct Pending {
        AtomicMember* member;
        std::uint64_t role_changes;
        std::uint64_t offset;
        unsigned slot;
        Counter value;
    };

    struct Acknowledged {
        Counter value;
        const AtomicMember* holder = nullptr;  // it had `value` at that count of deletions; null: none is known
        std::uint64_t deletions = 0;

        [[nodiscard]] bool has_holder() const { return holder != nullptr && holder->deletions() == deletions; }
    };

    [[nodiscard]] static bool has_acknowledged(const AtomicMember& member, unsigned slot, Acknowledged& known);
    void acknowledge(unsigned slot, const Counter& value);
    void check(unsigned slot, Acknowledged& known);

    ClusterWorld& world_;
    const AtomicHosts& hosts_;
    std::map<unsigned, Acknowledged> acknowledged_;
    std::vector<AtomicHost*> primaries_;  // that run in this step
    std::list<Pending> pending_;
};

}  // namespace keel::sim
