// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/group_problems.h"

#include <fmt/core.h>

#include "replication/group_search.h"
#include "server/relay/primary_port.h"
#include "server/server.h"

namespace keel {

void add_group_problems(const Server& server, std::vector<Problem>& out) {
    const repl::GroupSearch& search = server.replicator.group_search();
    if (const std::string obstacle = search.obstacle(); !obstacle.empty()) {
        const bool is_copy = server.replicator.node().voters().peers().is_taken_for_copy();
        out.push_back({"voters_peers", search.refusal_of_writes() != nullptr ? "critical" : "warning",
                       fmt::format("This server is not part of its group: {}.", obstacle),
                       is_copy
                           ? "Stop the server whose directory is a copy, and delete its voter file and any nodes.conf."
                           : "Give all servers the same consistency-peers and passwords, and start all of them."});
    }
    if (const std::string obstacle = server.primary_port->obstacle(); !obstacle.empty()) {
        out.push_back({"primary_port_unusable", "critical",
                       fmt::format("Clients of primary-port do not reach the primary: {}.", obstacle),
                       "Set primary-port on all servers, let them connect to each other on that port, and give "
                       "masteruser the permission +replconf|keel-voter."});
    }
    if (server.primary_port->is_draining()) {
        out.push_back({"draining", "warning", "This server is not ready, because it has received CLIENT DRAIN.",
                       "Restart it, or run CLIENT DRAIN CANCEL."});
    }
}

}  // namespace keel
