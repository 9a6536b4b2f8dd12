// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTER, READONLY, READWRITE and ASKING. What CLUSTER shows is in cluster_replies.h.
#pragma once

#include "datatypes/command/context.h"
#include "server/cluster/migration_commands.h"

namespace keel {

class ClusterNode;
struct ClusterDependencies;

class ClusterCommands {
  public:
    explicit ClusterCommands(const ClusterDependencies& deps) : deps_(deps) {}
    static std::span<const CommandSpec> rows();

    // ---- For clients
    Status asking(Context& cx);
    Status readonly(Context& cx);
    Status readwrite(Context& cx);
    Status keyslot(Context& cx);
    Status fanout(Context& cx);
    Status slots(Context& cx);
    Status shards(Context& cx);
    Status nodes(Context& cx);
    Status info(Context& cx);
    Status links(Context& cx);
    Status myid(Context& cx);
    Status myshardid(Context& cx);
    Status replicas(Context& cx);
    Status count_failure_reports(Context& cx);

    // ---- Slots (slot_commands.cpp)
    Status countkeysinslot(Context& cx);
    Status getkeysinslot(Context& cx);
    Status flushslot(Context& cx);
    Status trimslots(Context& cx);
    Status slot_stats(Context& cx);
    Status addslots(Context& cx);
    Status delslots(Context& cx);
    Status addslotsrange(Context& cx);
    Status delslotsrange(Context& cx);
    Status flushslots(Context& cx);
    Status setslot(Context& cx);

    // ---- Atomic slot migration
    Status migrateslots(Context& cx) { return migration_.migrateslots(cx); }
    Status getslotmigrations(Context& cx) { return migration_.getslotmigrations(cx); }
    Status cancelslotmigrations(Context& cx) { return migration_.cancelslotmigrations(cx); }
    Status migration(Context& cx) { return migration_.migration(cx); }
    Status syncslots(Context& cx) { return migration_.syncslots(cx); }

    // ---- Members
    Status meet(Context& cx);
    Status forget(Context& cx);
    Status replicate(Context& cx);
    Status failover(Context& cx);
    Status reset(Context& cx);
    Status bumpepoch(Context& cx);
    Status set_config_epoch(Context& cx);
    Status saveconfig(Context& cx);

  private:
    // An error where this server is no node of a cluster.
    [[nodiscard]] Result<ClusterNode*> node() const;
    // The node has become an empty primary: deletes the data of its former shard.
    void flush_replicated_data();
    Status leave_voter_group();
    Status replicate_no_one(Context& cx, ClusterNode& cluster);
    Status change_slots(Context& cx, bool adds, bool ranges);

    const ClusterDependencies& deps_;
    MigrationCommands migration_{deps_};
};

}  // namespace keel
