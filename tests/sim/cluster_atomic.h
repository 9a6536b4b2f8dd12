// SPDX-License-Identifier: BSD-3-Clause
//
// Atomic slot migration in a simulated cluster of four shards (keel_cluster_sim --atomic 1). The last shard owns only slots
// that migrate, so it loses its last slot, and imports without having one. Each round has three phases:
//
//     1. Operators start migrations on sources and targets, several at once and back again, while clients write.
//     2. Faults hit the shards involved, mostly within a few steps of a ledger record: cancels, broken channels, partitions
//        (also one-way, or of the bus alone), stalls, lagging replicas, manual failovers, and kills with and without
//        persistence, also of most primaries at once.
//        With --single 1 a round has one fault. If that is a kill, all slots must be served again while the node is down.
//     3. The faults end, and the cluster must settle without an operator.
//
// cluster_atomic_clients.h lists the checks. Without voters they hold only for single faults.
// With queries, a first round has no faults.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster_atomic_clients.h"
#include "tests/sim/cluster_queries.h"

namespace keel::sim {

class AtomicScenario {
  public:
    explicit AtomicScenario(ClusterWorld& world);

    void run(int rounds);

  private:
    [[nodiscard]] AtomicMember& member(int number) const;
    template <typename Item>
    [[nodiscard]] const Item& choose(const std::vector<Item>& items);
    void set_up();
    void start_queries();
    void run_round(int faults);
    void start_migration();
    void step();
    void check_epochs(const AtomicMember& one, const cluster::MigrationJob& job);
    [[nodiscard]] bool has_new_record();
    void inject_fault();
    void fail_over(AtomicMember& replica);
    void slow_replication();
    void kill(AtomicMember& victim);
    void kill_primaries();
    void isolate(AtomicMember& victim, bool is_bus_only);
    void restart(AtomicMember& victim);
    void heal();
    void await_service();
    void end_faults();
    void note_stranded_keys();
    void flush_unrecorded_copies();
    void settle();

    ClusterWorld& world_;
    ListenQueues queues_;
    AtomicHosts hosts_;
    AtomicClients clients_;
    std::unique_ptr<ClusterQueries> queries_;
    std::vector<unsigned> slots_;
    std::vector<int> involved_;                // sources and targets of this round
    std::set<int> disturbed_;                  // nodes that had a fault in this round
    std::map<int, std::int64_t> restarts_us_;  // of killed nodes
    std::int64_t heals_us_ = 0;
    std::uint64_t ledger_versions_ = 0;
    std::set<std::string> succeeded_;                    // names of migrations
    std::map<std::string, std::uint64_t> claim_epochs_;  // by migration: the epoch of the source's last claim
    bool clients_write_ = false;
    bool can_be_replaced_ = false;  // the last killed node had a replica, or no slots
};

}  // namespace keel::sim
