// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/timing.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>

namespace keel::sim {

void choose_timing(std::uint64_t seed, Random& random, Settings& server, sentinel::GroupSettings& sentinel) {
    if (seed % 3 == 0) return;
    const auto one_of = [&random](std::initializer_list<std::int32_t> values) {
        return values.begin()[random.below(values.size())];
    };
    // Short times are more frequent, because more happens in a run with them.
    Replication& replication = server.replication;
    replication.diskless_sync_delay_s = one_of({0, 0, 0, 1, 5, 12});
    replication.timeout_s = one_of({5, 10, 30, 60});
    replication.ping_period_s = std::min(one_of({1, 2, 10}), replication.timeout_s / 2);  // or idle links time out
    replication.election_timeout_ms = one_of({0, 0, 500, 1000, 2000, 8000});
    replication.consistency_timeout_ms = one_of({500, 1000, 5000});
    replication.voter_replace_s = one_of({10, 20, 30, 60});
    replication.backlog_ttl_s = one_of({5, 60, 3600});
    server.process.hz = one_of({2, 10, 10, 100, 100});
    sentinel.down_after_ms = one_of({1000, 1000, 1000, 5000, 30'000});
    sentinel.failover_timeout_ms = one_of({10'000, 20'000, 60'000, 180'000});
}

std::string describe_timing(const Settings& server, const sentinel::GroupSettings& sentinel) {
    const Replication& replication = server.replication;
    return fmt::format(
        "sync delay {} s, repl-timeout {} s, ping period {} s, election timeout {} ms, consistency-timeout {} ms, "
        "voter replacement {} s, backlog {} bytes for {} s, hz {}, down-after {} ms, failover-timeout {} ms",
        replication.diskless_sync_delay_s, replication.timeout_s, replication.ping_period_s,
        replication.election_timeout_ms, replication.consistency_timeout_ms, replication.voter_replace_s,
        replication.backlog_bytes, replication.backlog_ttl_s, server.process.hz, sentinel.down_after_ms,
        sentinel.failover_timeout_ms);
}

}  // namespace keel::sim
