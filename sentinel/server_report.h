// SPDX-License-Identifier: BSD-3-Clause
//
// The fields of a server's INFO reply that Sentinel uses.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "replication/position.h"

namespace keel::sentinel {

// Whether the text is a host name or IP address that is safe in a request, a hello message and sentinel.conf.
[[nodiscard]] bool is_host(Bytes text);

struct ServerReport {
    std::string run_id;
    bool is_primary = false;
    bool is_loading = false;              // the ids and `has_keys` do not describe its data yet
    std::vector<repl::Address> replicas;  // of a primary
    repl::Address primary;                // of a replica
    bool link_up = false;
    std::int64_t link_down_s = 0;
    std::int32_t priority = 100;  // 0: never promoted. Only replicas report it
    bool announced = true;
    std::uint64_t offset = 0;
    std::string replid;
    std::string replid2;
    std::uint64_t replid2_offset = 0;  // where `replid2` ends
    std::vector<std::string> replids;  // all that it reports, newest first
    bool has_keys = false;
    bool began_empty = false;  // it has no keys, or only keys written since it started without any
    bool has_voters = false;   // `consistency-voters` is in effect
    bool is_voter = false;
    bool has_majority = false;  // it is a primary, and a majority of its voters responds
    std::int64_t voter_epoch = 0;
    bool is_failing_over = false;    // FAILOVER is in progress
    std::int64_t pause_left_ms = 0;  // of CLIENT PAUSE; Redis does not report it

    // Ignores unknown and malformed lines.
    [[nodiscard]] static ServerReport read(Bytes info);
};

}  // namespace keel::sentinel
