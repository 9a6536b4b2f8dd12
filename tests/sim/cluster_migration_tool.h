// SPDX-License-Identifier: BSD-3-Clause
//
// One run of a resharding tool for one slot, with the server's side of SETSLOT and MIGRATE.
//
//     IMPORTING ─> MIGRATING ─> MIGRATE, key by key ─> NODE on the target ─> NODE on the source
//
//     SETSLOT:  check ─> the online replicas have it ─> apply ─> nodes.conf is saved
//     MIGRATE:  lock ─> RESTORE ─> committed on the target ─> delete ─> committed on the source ─> unlock
//
// The tool stops at the first error or timeout, and leaves everything as it is.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "tests/sim/cluster_migration_keys.h"

namespace keel::sim {

// SETSLOT commands in the replication streams, by the id of their log entry.
using ReplicatedSetSlots = std::map<std::uint64_t, cluster::SetSlot>;

class ReshardTool {
  public:
    // What the operator does when about half of the keys have moved.
    enum class Plan : std::uint8_t { finish, stop, stable_on_target, stable_on_both, assign_early };

    ReshardTool(ClusterWorld& world, MigrationKeys& keys, ReplicatedSetSlots& replicated, unsigned slot,
                ClusterMember& source, ClusterMember& target, Plan plan);

    void step();
    // If a key is on both nodes now, it stays there.
    void fail_migrate() {
        if (!is_done() && phase_ == Phase::restored) stop("the reply to RESTORE is lost");
    }
    [[nodiscard]] bool is_done() const { return steps_.empty(); }
    // Both nodes have acknowledged SETSLOT NODE.
    [[nodiscard]] bool has_finished() const { return is_done() && !has_stopped_ && plan_ == Plan::finish; }
    [[nodiscard]] unsigned slot() const { return slot_; }
    [[nodiscard]] ClusterMember& source() const { return source_; }
    [[nodiscard]] ClusterMember& target() const { return target_; }
    [[nodiscard]] const std::string& target_shard() const { return target_shard_; }

  private:
    struct Step {
        ClusterMember* member;
        std::optional<cluster::SetSlot> command;  // none: MIGRATE
    };
    enum class Phase : std::uint8_t { idle, replicating, saving, restored, deleted };

    void set_slot(ClusterMember& member, const cluster::SetSlot& command);
    [[nodiscard]] bool online_replicas_have_entry(ClusterMember& primary) const;
    void migrate();
    void restore_next_key();
    void enter(Phase phase);
    void next_step();
    void stop(const std::string& reason);

    ClusterWorld& world_;
    MigrationKeys& keys_;
    ReplicatedSetSlots& replicated_;
    const unsigned slot_;
    ClusterMember& source_;
    ClusterMember& target_;
    const Plan plan_;
    const std::uint64_t source_life_;
    const std::uint64_t target_life_;
    const std::string target_shard_;
    std::size_t keys_to_leave_;
    std::deque<Step> steps_;
    Phase phase_ = Phase::idle;
    std::int64_t not_before_us_ = 0;
    std::int64_t deadline_us_ = 0;
    MigrationKeys::LogEntry entry_;  // what the phase waits for
    MigrationKeys::Key key_ = 0;
    std::uint64_t save_ = 0;
    bool has_stopped_ = false;
};

}  // namespace keel::sim
