// SPDX-License-Identifier: BSD-3-Clause
//
// Key migration in a simulated cluster (keel_cluster_sim --migration 1), in rounds:
//
//     1. Tools migrate some slots at the same time, often in opposite directions. Some are abandoned, or assign the slot too early.
//        In most rounds nodes crash, stall, are partitioned or fail over meanwhile. No disk is lost.
//     2. The faults end, and the nodes must agree on an owner for each slot. Without faults, a finished migration needs no repair.
//        A failover in its last step can leave the slot without an owner, as in Redis; the operator then assigns it.
//     3. The operator moves all keys to the owner of their slot, and closes open slots.
//
// Clients write all the time; cluster_migration_keys.h lists what must hold for their keys. In half of the seeds one shard owns
// only the slots that migrate, so that it can lose its last one.
//
// With queries, a first round has neither faults nor abandoned migrations. Slots often move on or back as soon as they have
// arrived, and more MIGRATEs fail.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "tests/sim/cluster_migration_tool.h"
#include "tests/sim/cluster_queries.h"

namespace keel::sim {

class MigrationScenario {
  public:
    explicit MigrationScenario(ClusterWorld& world);

    void run(int rounds);

  private:
    [[nodiscard]] static std::vector<ClusterMember*> members_of(ClusterWorld& world);
    [[nodiscard]] ClusterMember* owner_of(unsigned slot) const;
    [[nodiscard]] bool has_split_shard() const;
    void set_up();
    void shrink(ClusterMember& small, ClusterMember& large);
    void start_queries();
    void run_round(bool is_orderly = false);
    void start_tools(bool is_orderly);
    void move_slots_again();
    void step();
    void apply_replicated(ClusterMember& replica);
    void interrupt(const ReshardTool& tool);
    void inject_fault();
    bool settle(bool may_assign);
    void assign_to_holder(unsigned slot);
    void check_ownership(bool had_faults);
    void repair(unsigned slot);

    ClusterWorld& world_;
    std::vector<ClusterMember*> members_;
    MigrationKeys keys_;
    std::vector<unsigned> slots_;
    std::list<ReshardTool> tools_;
    ReplicatedSetSlots replicated_;
    struct Applied {
        std::string shard;
        std::uint64_t id = 0;  // of the last log entry that was checked for a SETSLOT
    };
    std::vector<Applied> applied_;
    std::unique_ptr<ClusterQueries> queries_;
    bool clients_write_ = false;
};

}  // namespace keel::sim
