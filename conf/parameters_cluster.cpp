// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: the cluster.
#include "conf/checks.h"
#include "conf/parameters.h"
#include "conf/settings.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto clu = field<&Settings::cluster, Member>;

constexpr Named<Cluster::SaveBehavior> kSaveBehavior[] = {{"sync", Cluster::SaveBehavior::sync},
                                                          {"best-effort", Cluster::SaveBehavior::best_effort}};

constexpr Named<Cluster::Endpoint> kEndpoints[] = {{"ip", Cluster::Endpoint::ip},
                                                   {"hostname", Cluster::Endpoint::hostname},
                                                   {"unknown-endpoint", Cluster::Endpoint::unknown}};

constexpr Named<std::uint8_t> kSlotStats[] = {{"no", 0},
                                              {"yes", kSlotStatsCpu | kSlotStatsNet | kSlotStatsMemory},
                                              {"cpu", kSlotStatsCpu},
                                              {"net", kSlotStatsNet},
                                              {"mem", kSlotStatsMemory}};

void add_membership(Rows& rows) {
    rows.push_back(
        yes_no("cluster-enabled", clu<&Cluster::enabled>, {kPublic, kLocal, kAtStartup}, "Run in cluster mode."));
    rows.push_back(string("cluster-config-file", clu<&Cluster::config_file>, {kPublic, kLocal, kAtStartup},
                          "File in which the node stores the cluster state. The node rewrites it; do not edit it. "
                          "Nodes that share a directory need different names.")
                       .checked(checks::cluster_file));
    rows.push_back(choice("cluster-config-save-behavior", clu<&Cluster::config_save>, kSaveBehavior,
                          {kPublic, kLocal, kIgnored},
                          "If nodes.conf cannot be written, the node keeps running and retries."));
    rows.push_back(integer("cluster-databases", clu<&Cluster::databases>, {1, kMaxInt}, {kPublic, kLocal, kAtStartup},
                           "Number of databases in cluster mode."));
    rows.push_back(integer("cluster-port", clu<&Cluster::bus_port>, kPort, {kPublic, kLocal, kAtStartup},
                           "Port of the cluster bus. 0 uses the client port plus 10000."));
    rows.push_back(yes_no("cluster-bus-port-protected-mode", clu<&Cluster::bus_protected_mode>,
                          {kPublic, kLocal, kLive},
                          "Refuse to run in cluster mode unless tls-cluster authenticates the cluster bus."));
    rows.push_back(
        integer("cluster-node-timeout", clu<&Cluster::node_timeout_ms>, {0, kMaxLong}, {kPublic, kLocal, kLive},
                "Milliseconds for which a node must be unreachable to be flagged as possibly failing (PFAIL)."));
    rows.push_back(integer("cluster-ping-interval", clu<&Cluster::ping_interval_ms>, {0, kMaxLong},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: milliseconds between cluster bus pings."));
    rows.push_back(integer("cluster-message-gossip-perc", clu<&Cluster::gossip_percent>, {1, 100},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "Percentage of the known nodes in the gossip section of a ping. In clusters of more than 16 "
                           "nodes, a keel node that knows the same nodes gets three entries."));
    rows.push_back(integer("cluster-blacklist-ttl", clu<&Cluster::blacklist_ttl_s>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Seconds for which gossip cannot add a node again after CLUSTER FORGET."));
    rows.push_back(memory("cluster-link-sendbuf-limit", clu<&Cluster::link_send_limit_bytes>, {0, kMaxUlong},
                          {kPublic, kLocal, kLive},
                          "Send buffer size of a cluster bus link above which Pub/Sub messages for that link are "
                          "dropped. The link stays open. 0 means 64mb."));
}

void add_failover(Rows& rows) {
    rows.push_back(integer("cluster-replica-validity-factor", clu<&Cluster::replica_validity_factor>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "A replica does not start an automatic failover if its link to the primary has been down "
                           "for more than about this many node timeouts. 0 disables the check.")
                       .also("cluster-slave-validity-factor"));
    rows.push_back(yes_no("cluster-replica-no-failover", clu<&Cluster::replica_no_failover>, {kPublic, kLocal, kLive},
                          "Prevent automatic failover to this replica. CLUSTER FAILOVER still works.")
                       .also("cluster-slave-no-failover"));
    rows.push_back(integer("cluster-manual-failover-timeout", clu<&Cluster::manual_failover_timeout_ms>, {1, kMaxInt},
                           {kPublic, kLocal, kLive}, "Milliseconds after which a manual failover is aborted."));
    rows.push_back(integer("cluster-migration-barrier", clu<&Cluster::migration_barrier>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Number of working replicas that a primary must keep when one of them migrates to a primary "
                           "without replicas."));
    rows.push_back(yes_no("cluster-allow-replica-migration", clu<&Cluster::allow_replica_migration>,
                          {kPublic, kLocal, kLive}, "Let replicas migrate automatically to primaries that have none."));
    rows.push_back(yes_no("cluster-require-full-coverage", clu<&Cluster::require_full_coverage>,
                          {kPublic, kLocal, kLive},
                          "Return CLUSTERDOWN for all keys while any hash slot is not served."));
    rows.push_back(yes_no("cluster-allow-reads-when-down", clu<&Cluster::allow_reads_when_down>,
                          {kPublic, kLocal, kLive}, "Serve reads for this node's slots while the cluster is down."));
    rows.push_back(yes_no("cluster-allow-pubsubshard-when-down", clu<&Cluster::allow_pubsubshard_when_down>,
                          {kPublic, kLocal, kLive},
                          "Serve sharded Pub/Sub for this node's slots while the cluster is down."));
    rows.push_back(yes_no("cluster-fanout-queries", clu<&Cluster::fanout_queries>, {kPublic, kLocal, kLive},
                          "Answer time series queries by label for all shards, instead of this node's alone."));
    rows.push_back(integer("cluster-fanout-timeout", clu<&Cluster::fanout_timeout_ms>, {1, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Milliseconds that a command over all shards waits for them. Search queries have their own "
                           "timeouts."));
}

void add_announcement(Rows& rows) {
    rows.push_back(string("cluster-announce-ip", clu<&Cluster::announce_ip>,
                          {kPublic, kLocal, kLive, ParameterFlag::lenient},
                          "Address announced to other nodes and to clients, for use behind NAT.")
                       .checked(checks::announced_address));
    rows.push_back(integer("cluster-announce-port", clu<&Cluster::announce_port>, kPort, {kPublic, kLocal, kLive},
                           "Client port announced to other nodes and to clients. 0 announces port."));
    rows.push_back(integer("cluster-announce-tls-port", clu<&Cluster::announce_tls_port>, kPort,
                           {kPublic, kLocal, kLive},
                           "TLS port announced to other nodes and to clients. 0 announces tls-port."));
    rows.push_back(integer("cluster-announce-bus-port", clu<&Cluster::announce_bus_port>, kPort,
                           {kPublic, kLocal, kLive},
                           "Cluster bus port announced to other nodes. 0 announces the listening port."));
    rows.push_back(string("cluster-announce-hostname", clu<&Cluster::announce_hostname>, {kPublic, kLocal, kLive},
                          "Host name announced to clients; see cluster-preferred-endpoint-type.")
                       .checked(checks::host_name));
    rows.push_back(string("cluster-announce-human-nodename", clu<&Cluster::announce_nodename>, {kPublic, kLocal, kLive},
                          "Readable name of this node in the logs of the cluster.")
                       .checked(checks::node_name));
    rows.push_back(string("cluster-announce-client-ipv4", clu<&Cluster::announce_client_ipv4>, {kPublic, kLocal, kLive},
                          "Address announced to IPv4 clients, if it differs from the one that nodes use.")
                       .checked(checks::ipv4));
    rows.push_back(string("cluster-announce-client-ipv6", clu<&Cluster::announce_client_ipv6>, {kPublic, kLocal, kLive},
                          "Address announced to IPv6 clients, if it differs from the one that nodes use.")
                       .checked(checks::ipv6));
    rows.push_back(integer("cluster-announce-client-port", clu<&Cluster::announce_client_port>, kPort,
                           {kPublic, kLocal, kLive}, "Port announced to clients. 0 uses the port announced to nodes."));
    rows.push_back(integer("cluster-announce-client-tls-port", clu<&Cluster::announce_client_tls_port>, kPort,
                           {kPublic, kLocal, kLive},
                           "TLS port announced to clients. 0 uses the TLS port announced to nodes."));
    rows.push_back(choice("cluster-preferred-endpoint-type", clu<&Cluster::preferred_endpoint>, kEndpoints,
                          {kPublic, kLocal, kLive},
                          "Endpoint in MOVED and ASK redirections and in CLUSTER SLOTS. With unknown-endpoint, clients "
                          "reuse the host that they connected to."));
}

void add_slots(Rows& rows) {
    rows.push_back(any_of("cluster-slot-stats-enabled", clu<&Cluster::slot_stats>, kSlotStats,
                          {kPublic, kLocal, kLive, ParameterFlag::multi_word},
                          "Metrics that CLUSTER SLOT-STATS collects besides the key count. yes means all. mem is "
                          "estimated from a sample."));
    rows.push_back(
        yes_no("cluster-slot-import-evicts", clu<&Cluster::slot_import_evicts>, {kPublic, kLocal, kLive},
               "Whether an atomic slot migration may exceed maxmemory on its target, which then evicts its own keys."));
    rows.push_back(integer("cluster-slot-migration-log-max-len", clu<&Cluster::slot_migration_log_entries>,
                           {0, kMaxLong}, {kPublic, kLocal, kLive},
                           "Number of atomic slot migrations that CLUSTER GETSLOTMIGRATIONS keeps."));
    rows.push_back(memory(
        "slot-migration-max-failover-repl-bytes", clu<&Cluster::slot_migration_failover_bytes>, {-1, kMaxLong},
        {kPublic, kLocal, kLive},
        "The source of an atomic slot migration pauses its slots once at most this much is unsent. -1: any amount."));
}

}  // namespace

void add_cluster_rows(Rows& rows) {
    add_membership(rows);
    add_failover(rows);
    add_announcement(rows);
    add_slots(rows);
}

}  // namespace keel
