// SPDX-License-Identifier: BSD-3-Clause
//
// The CLUSTER subcommands of atomic slot migration: Valkey's MIGRATESLOTS, GETSLOTMIGRATIONS, CANCELSLOTMIGRATIONS and
// SYNCSLOTS, and Redis' MIGRATION.
#pragma once

#include "datatypes/command/context.h"

namespace keel {

struct ClusterDependencies;
class SlotTransfers;
namespace cluster {
class MigrationJob;
}

class MigrationCommands {
  public:
    explicit MigrationCommands(const ClusterDependencies& deps) : deps_(deps) {}

    Status migrateslots(Context& cx);
    Status getslotmigrations(Context& cx);
    Status cancelslotmigrations(Context& cx);
    Status migration(Context& cx);
    Status syncslots(Context& cx);

  private:
    // An error without cluster mode.
    [[nodiscard]] Result<SlotTransfers*> transfers() const;
    void reply_status(Reply& out, const cluster::MigrationJob& job) const;

    const ClusterDependencies& deps_;
};

}  // namespace keel
