// SPDX-License-Identifier: BSD-3-Clause
//
// Checks that a cluster serves writes while a fault lasts. Each scenario starts from a healthy cluster, and ends its fault
// only after the check. T is the node timeout, and P the longest promotion.
//
//     fault                                              every slot accepts writes within
//     a primary's disk is full or hung                   4 s + P; without voters, the slots of the other shards
//     a primary cannot send, or cannot receive           2.5 T + 4 s + P
//     voters: a primary is cut from its replicas only    T + 4 s + P
//     voters: most primaries die, or all                 T + 4 s, and P + 2 s for each
//     all nodes lose power                               10 s after the restart
//     ... and with voters, one primary stays down        T + 10 s + P
//     either node dies during CLUSTER FAILOVER           the pause, or T; + 4 s + 2 P
//     a shard is drained, and then its target dies       T + 4 s + P
//
// With voters, a write needs a majority of the shard, so each limit grows by one full resync. A shard must also keep what all
// of its replicas had before the fault, and still accept writes three seconds later. A primary that was left in a
// minority waits up to 5 s longer, for configuration updates.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/sim/cluster_world.h"

namespace keel::sim {

class AvailabilityScenario {
  public:
    explicit AvailabilityScenario(ClusterWorld& world) : world_(world) {}

    // `primary` has a replica.
    void run_fault(ClusterMember& primary);
    // The cluster has one shard less afterwards.
    void drain_shard();

  private:
    // The last write that a whole shard has.
    struct Replicated {
        cluster::SlotSet slots;
        std::size_t index = 0;
        std::uint64_t id = 0;
    };

    void fail_disk(ClusterMember& primary);
    void cut_from_replicas(ClusterMember& primary);
    void kill_most_primaries();
    void lose_power(const ClusterMember& primary);
    void crash_during_failover(ClusterMember& primary);
    void move_all_slots(ClusterMember& source, ClusterMember& target);

    // False: a shard lacks replicas, so it need not survive a fault.
    [[nodiscard]] bool record_data();
    [[nodiscard]] bool accepts_writes(ClusterMember& one) const;
    [[nodiscard]] ClusterMember* server_of(const Replicated& shard) const;
    // The limit is `us` + 4 s + P.
    void expect_service(const char* fault, std::int64_t us);

    ClusterWorld& world_;
    std::vector<Replicated> shards_;
    const ClusterMember* isolated_ = nullptr;  // clients cannot use it
};

}  // namespace keel::sim
