// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/level_scenarios.h"

#include <fmt/core.h>

#include <algorithm>

#include "tests/sim/sim_server.h"

namespace keel::sim {

namespace {
constexpr auto kQuorumIndex = static_cast<std::size_t>(ConsistencyLevel::quorum);
constexpr auto kStrongIndex = static_cast<std::size_t>(ConsistencyLevel::strong);
constexpr std::int32_t kShortElectionTimeoutMs = 1000;
}  // namespace

LevelScenarios::LevelScenarios(Group& group)
    : group_(group), workload_{{group.clock(), group.plan().disks, [&group](const std::string& what) {
                                    group.fail(what);
                                }}} {}

void LevelScenarios::set_leases(Leases leases) {
    leases_ = leases;
    for (const auto& server : group_.servers_) server->settings().replication.lease_reads = leases != Leases::off;
}

void LevelScenarios::configure() {
    Random& random = group_.random();
    set_leases(static_cast<Leases>(random.below(3)));
    request_odds_ = std::uint64_t{2} << (2 * random.below(3));
    for (const auto& server : group_.servers_) {
        if (leases_ != Leases::off) server->clock().set_rate(90 + 5 * static_cast<std::int64_t>(random.below(3)));
        if (random.below(2) == 0) server->fsync_only_on_request();
    }
    group_.trace(fmt::format("lease mode {}", static_cast<int>(leases_)));
}

void LevelScenarios::disturb() {
    Random& random = group_.random();
    workload_.one_in = request_odds_;
    SimServer& server = group_.server(group_.pick());
    if (leases_ == Leases::switched && random.below(server.alive() ? 40 : 10) == 0) {
        bool& lease_reads = server.settings().replication.lease_reads;
        lease_reads = !lease_reads;
    }
    if (random.below(20) == 0) server.clients().set_read_only(random.below(3) == 0);
    // Only a server that does not vote stays in a chain.
    if (random.below(100) != 0 || !server.alive() || server.leads() || server.node().voters().is_voter()) return;
    if (SimServer& other = group_.server(group_.pick()); &other != &server) server.follow(other.address());
}

LevelCounts LevelScenarios::counts() const {
    LevelCounts sum;
    for (const auto& server : group_.servers_) sum.add(server->clients().counts());
    return sum;
}

void LevelScenarios::check_liveness() {
    std::vector<LevelCounts> before;
    for (const auto& server : group_.servers_) {
        server->clients().set_read_only(false);
        before.push_back(server->clients().counts());
    }
    const auto serves_all = [&](int number) {
        SimServer& server = group_.server(number);
        const LevelCounts& old = before[static_cast<std::size_t>(number)];
        const LevelCounts& now = server.clients().counts();
        if (now.token_reads == old.token_reads || now.max_age_reads == old.max_age_reads) return false;
        if (!server.leads()) return true;
        const repl::VoterList& list = server.node().voters().record().voters;
        const auto with_aof = std::count_if(group_.servers_.begin(), group_.servers_.end(), [&list](const auto& one) {
            return one->has_aof() && list.find(one->node().voters().record().id) != nullptr;
        });
        const auto works = [&](std::size_t level) {
            return now.writes[level] > old.writes[level] && now.reads[level] > old.reads[level];
        };
        return works(kQuorumIndex) && (works(kStrongIndex) || static_cast<std::size_t>(with_aof) < list.majority());
    };
    workload_.one_in = 2;
    for (int number = 0; number < std::ssize(group_.servers_); ++number)
        group_.reach("every level works after the last fault", [&] { return serves_all(number); });
}

// ---- Scripted scenarios

bool LevelScenarios::play(const std::string& name) {
    const bool has_leases = name == "lease-promise" || name == "lease-after-restart" || name == "clock-rate";
    if (!has_leases && name != "read-round-trip" && name != "confirmed-echo" && name != "failover-time") return false;
    group_.mode_ = Group::Mode::scripted;
    if (name == "failover-time") return play_failover_time(), true;
    set_leases(has_leases ? Leases::on : Leases::off);
    // The worst case for a lease is a slow primary.
    for (const auto& server : group_.servers_) server->clock().set_rate(100);
    group_.server(0).clock().set_rate(group_.plan().clocks_diverge ? 70 : 90);
    play_deposed_primary(name == "lease-after-restart");
    return true;
}

std::uint64_t LevelScenarios::quorum_writes(int except) const {
    return counts().writes[kQuorumIndex] - group_.server(except).clients().counts().writes[kQuorumIndex];
}

// The primary and the replicas that do not vote are partitioned, and their clients continue to read. Another voter is promoted
// at once, and confirms writes.
void LevelScenarios::play_deposed_primary(bool restarts_voters) {
    group_.use_fast_network();
    workload_.one_in = 4;
    group_.run_for_ms(300);
    group_.server(0).clients().set_read_only(true);
    group_.run_for_ms(100 + static_cast<std::int64_t>(group_.random().below(200)));
    const std::vector<int> voters = group_.other_voters();
    for (const int number : voters) group_.cut_[static_cast<std::size_t>(number)] = 1;
    for (const int number : restarts_voters ? voters : std::vector<int>{}) {
        group_.server(number).shut_down();
        group_.server(number).start();
    }
    group_.server(voters[0]).lead();
    group_.reach("the successor confirms a write", [this] { return quorum_writes(0) > 0; });
    group_.run_for_ms(500);
}

// With an election timeout of 1000 ms and at least the default `hz`, QUORUM writes resume within 2.5 s after the primary has crashed or paused.
void LevelScenarios::play_failover_time() {
    constexpr std::int64_t kLimitUs = 2'500'000;
    for (const auto& server : group_.servers_) {
        server->settings().replication.election_timeout_ms = kShortElectionTimeoutMs;
        server->settings().process.hz = std::max(server->settings().process.hz, Process{}.hz);
        server->clock().set_rate(100);
    }
    group_.use_fast_network();
    workload_.one_in = 4;
    if (!group_.reach("the group is ready", [this] { return group_.is_ready(); })) return;
    group_.run_for_ms(500 + static_cast<std::int64_t>(group_.random().below(500)));
    group_.trace("0 fails");
    if (group_.random().below(2) == 0)
        group_.server(0).crash();
    else
        group_.server(0).pause(1'000'000);
    const std::int64_t failed_us = group_.clock().steady_us();
    if (!group_.reach("QUORUM writes resume", [this] { return quorum_writes(0) > 0; })) return;
    const std::int64_t outage_us = group_.clock().steady_us() - failed_us;
    group_.figures_.longest_outage_ms = static_cast<std::uint64_t>(outage_us / 1000);
    if (outage_us > kLimitUs) group_.fail(fmt::format("QUORUM writes resumed only after {} ms", outage_us / 1000));
}

}  // namespace keel::sim
