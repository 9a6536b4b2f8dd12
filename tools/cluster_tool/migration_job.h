// SPDX-License-Identifier: BSD-3-Clause
//
// The atomic slot migrations of one node, as CLUSTER GETSLOTMIGRATIONS reports them.
#pragma once

#include <string>
#include <vector>

#include "tools/cluster_tool/peer.h"

namespace keel::cluster_tool {

struct MigrationJob {
    std::string name;
    bool is_export = false;
    std::string target;
    client::Slots slots;
    std::string state;
    std::string message;
    // Only keel reports these.
    std::int64_t keys_sent = 0;
    std::int64_t keys_total = 0;
    std::int64_t pause_ms = -1;
    std::int64_t write_delay_ms = 0;

    [[nodiscard]] bool is_running() const { return state != "success" && state != "failed" && state != "cancelled"; }
};

struct MigrationJobs {
    bool is_supported = false;      // the node has the command
    std::vector<MigrationJob> all;  // newest first
};

[[nodiscard]] Result<MigrationJobs> read_migration_jobs(Peer& peer);

}  // namespace keel::cluster_tool
