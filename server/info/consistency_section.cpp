// SPDX-License-Identifier: BSD-3-Clause
//
// INFO consistency: requests by level, the watermarks, and the lag of each replica.
#include <algorithm>
#include <array>

#include "replication/node.h"
#include "server/info/sections.h"
#include "server/server.h"

namespace keel::info {

namespace {

void write_level_stats(const Server& server, InfoText& out) {
    const ConsistencyStats& stats = server.stats.consistency;
    const Command* const replconf = server.registry.find("replconf");  // acknowledgements are no requests
    std::uint64_t not_eventual = replconf == nullptr ? 0 : replconf->stats.calls;
    std::uint64_t uncertain = 0;
    for (const ConsistencyStats::Level& level : stats.levels) {
        not_eventual += level.requests;
        uncertain += level.uncertain;
    }
    constexpr std::array<Bytes, 3> kFields{"consistency_eventual", "consistency_quorum", "consistency_strong"};
    for (std::size_t i = 0; i < stats.levels.size(); ++i) {
        const ConsistencyStats::Level& level = stats.levels[i];
        const std::uint64_t requests =
            i == 0 ? stats.requests - std::min(stats.requests, not_eventual) : level.requests;
        out.field(kFields[i],
                  fmt::format("requests={},wait_usec={},uncertain={}", requests, level.wait_us, level.uncertain));
    }
    out.field("consistency_uncertain_replies", uncertain);
    out.field("consistency_sessions_lost", stats.sessions_lost);
    out.field("consistency_stale_reads", stats.stale_reads);
    out.field("consistency_stale_reads_refused", stats.stale_reads_refused);
    out.field("consistency_lease_reads", stats.lease_reads);
}

}  // namespace

void consistency(const Server& server, InfoText& out) {
    write_level_stats(server, out);
    const repl::Watermark committed = server.replicator.committed();
    out.field("consistency_quorum_offset", committed.memory);
    out.field("consistency_strong_offset", committed.disk);
    const repl::Replicas& replicas = server.replicator.node().replicas();
    int number = 0;
    for (const auto& replica : replicas.all()) {
        if (!replica->is_online()) continue;
        out.field(fmt::format("consistency_replica{}", number++),
                  fmt::format("ip={},port={},lag_ms={}", one_line(replica->host), replica->port,
                              replicas.lag_us(*replica) / 1000));
    }
}

}  // namespace keel::info
