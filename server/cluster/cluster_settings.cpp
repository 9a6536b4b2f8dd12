// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/cluster_settings.h"

#include <fmt/core.h>

#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/sites.h"
#include "conf/settings/tls.h"

namespace keel {

namespace {
constexpr int kBusPortDistance = 10000;
}

int cluster_bus_port(const SettingsView& settings) {
    if (settings.cluster.bus_port != 0) return settings.cluster.bus_port;
    const int port = settings.network.port;
    return (settings.tls.cluster || port == 0 ? settings.tls.port : port) + kBusPortDistance;
}

Status check_cluster_settings(const SettingsView& settings) {
    if (!settings.cluster_enabled) return {};
    if (!settings.sites.name.empty() || !settings.sites.peers.empty())
        return Error{"site-name and site-peer are not allowed in cluster mode"};
    if (settings.replication.election_timeout_ms != 0 || !settings.replication.group_name.empty()) {
        return Error{
            "consistency-election-timeout and consistency-group-name do not apply in cluster mode, where "
            "cluster-node-timeout starts a failover and clients follow MOVED"};
    }
    const int port = cluster_bus_port(settings);
    if (port == settings.network.metrics_port)
        return Error{
            fmt::format("The cluster bus port would be {}, which is `metrics-port`. Change one of them", port)};
    if (port > UINT16_MAX) {
        return Error{
            fmt::format("The cluster bus port would be {} (the client port + {}), which is above 65535. Choose a lower "
                        "`port`, or set `cluster-port`",
                        port, kBusPortDistance)};
    }
    return {};
}

}  // namespace keel
