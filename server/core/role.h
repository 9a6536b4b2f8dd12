// SPDX-License-Identifier: BSD-3-Clause
//
// The server's replication role, for the layers below server/replication. Only the Replicator writes it.
#pragma once

namespace keel {

struct Role {
    bool is_replica = false;
    bool is_applying = false;  // the running command comes from the primary
    // False after the primary's snapshot failed to load: the data in memory must not replace the data on disk.
    bool has_data = true;
    bool feeds_replicas = false;  // this server's own commands go to the replication stream
};

}  // namespace keel
