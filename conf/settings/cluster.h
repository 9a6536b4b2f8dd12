// SPDX-License-Identifier: BSD-3-Clause
//
// Cluster mode.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

enum SlotStatsFlag : std::uint8_t { kSlotStatsCpu = 1, kSlotStatsNet = 2, kSlotStatsMemory = 4 };

struct Cluster {
    bool enabled = false;
    std::string config_file = "nodes.conf";
    enum class SaveBehavior : std::uint8_t { sync, best_effort } config_save = SaveBehavior::sync;
    std::int32_t databases = 1;
    std::int64_t node_timeout_ms = 15000;
    std::int64_t ping_interval_ms = 0;  // tests; 0: derived from the timeout
    std::int32_t gossip_percent = 10;
    std::int32_t bus_port = 0;  // 0: port + 10000
    bool bus_protected_mode = false;
    std::int32_t replica_validity_factor = 10;
    std::int32_t migration_barrier = 1;
    bool allow_replica_migration = true;
    bool require_full_coverage = true;
    bool replica_no_failover = false;
    bool allow_reads_when_down = false;
    bool allow_pubsubshard_when_down = true;
    std::uint64_t link_send_limit_bytes = 0;  // 0: no limit
    std::string announce_ip, announce_hostname, announce_nodename;
    std::string announce_client_ipv4, announce_client_ipv6;
    std::int32_t announce_port = 0, announce_tls_port = 0, announce_bus_port = 0;
    std::int32_t announce_client_port = 0, announce_client_tls_port = 0;
    enum class Endpoint : std::uint8_t { ip, hostname, unknown } preferred_endpoint = Endpoint::ip;
    std::uint64_t blacklist_ttl_s = 60;
    std::int64_t manual_failover_timeout_ms = 5000;
    std::uint8_t slot_stats = 0;  // SlotStatsFlag bits
    bool slot_import_evicts = false;
    std::uint64_t slot_migration_log_entries = 1000;
    std::int64_t slot_migration_failover_bytes = 0;  // pause when this much is still to send; -1: any amount
    bool fanout_queries = false;
    std::int32_t fanout_timeout_ms = 30'000;
};

}  // namespace keel
