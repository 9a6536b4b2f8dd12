// SPDX-License-Identifier: BSD-3-Clause
//
// DEBUG: what disturbs the cluster bus, for tests.
#include "server/cluster/cluster_node.h"
#include "server/commands/debug_commands.h"
#include "server/server.h"

namespace keel {

// DEBUG DROP-CLUSTER-PACKET-FILTER kind
Status DebugCommands::drop_packets(Context& cx) {
    if (!server_.cluster) return errors::kClusterDisabled;
    const auto kind = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    server_.cluster->links().faults.dropped_kind = static_cast<int>(kind);
    cx.reply().ok();
    return {};
}

// DEBUG CLOSE-CLUSTER-LINK-ON-PACKET-DROP 0|1
Status DebugCommands::close_on_drop(Context& cx) {
    if (!server_.cluster) return errors::kClusterDisabled;
    const auto on = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    server_.cluster->links().faults.closes_on_drop = on != 0;
    cx.reply().ok();
    return {};
}

// DEBUG CLUSTERLINK KILL to|from|all node-id
Status DebugCommands::kill_link(Context& cx) {
    if (!server_.cluster) return errors::kClusterDisabled;
    if (!cx.args.accept("KILL")) return errors::kSyntax;
    const Bytes which = cx.args.next<Bytes>();
    const Bytes id = cx.args.next<Bytes>();
    const cluster::Node* const node = server_.cluster->rules().nodes().find(id);
    if (node == nullptr) return Error{"ERR Unknown node " + std::string{id}};
    const bool all = equal_nocase(which, "all");
    const cluster::LinkId to = node->link;
    const cluster::LinkId from = node->inbound;
    if (all || equal_nocase(which, "to")) server_.cluster->links().lose(to);
    if (all || equal_nocase(which, "from")) server_.cluster->links().lose(from);
    cx.reply().ok();
    return {};
}

// DEBUG SLOTMIGRATION PREVENT-PAUSE|PREVENT-FAILOVER 0|1
Status DebugCommands::hold_migrations(Context& cx) {
    if (!server_.cluster) return errors::kClusterDisabled;
    const bool is_pause = cx.args.accept("PREVENT-PAUSE");
    if (!is_pause && !cx.args.accept("PREVENT-FAILOVER")) return errors::kSyntax;
    const auto on = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    cluster::MigrationHolds& holds = server_.cluster->transfers().migrations().holds();
    (is_pause ? holds.prevents_pause : holds.prevents_failover) = on != 0;
    cx.reply().ok();
    return {};
}

}  // namespace keel
