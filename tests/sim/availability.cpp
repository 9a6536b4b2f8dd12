// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/availability.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "tests/sim/group.h"
#include "tests/sim/sentinel_set.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

namespace {

constexpr std::int64_t kRequestPeriodUs = 500'000;
// Service is uninterrupted if it lasts for kSteadyUs, with at most kMaxGapUs between two confirmed writes.
constexpr std::int64_t kSteadyUs = 8'000'000;
constexpr std::int64_t kMaxGapUs = 2'000'000;

ConsistencyLevel required_level(const Plan& plan) {
    return plan.disks ? ConsistencyLevel::strong : ConsistencyLevel::quorum;
}

}  // namespace

OutageLimits::OutageLimits(const Group& group) {
    const Replication& settings = group.settings.replication;
    const std::int64_t election_ms = settings.election_timeout_ms;
    closed_ms = (election_ms == 0 ? 15'000 : election_ms) * 4 / 3;
    silent_ms = closed_ms + (election_ms == 0 ? settings.timeout_s * 1000 : 0);
    full_disk_ms = 0;
    hung_disk_ms = std::max<std::int64_t>(election_ms == 0 ? 15'000 : election_ms, 5000);
    recovery_ms = 8000 + 20'000 / group.settings.process.hz + settings.diskless_sync_delay_s * 1000;
    if (group.plan().sentinels == 0) return;
    const std::int64_t down_ms = group.sentinel_settings.down_after_ms;
    if (group.plan().voters == 0) closed_ms = silent_ms = full_disk_ms = down_ms;
    // Sentinel follows an election of the voters, or begins one earlier.
    closed_ms = std::min(closed_ms, down_ms);
    recovery_ms += 2 * sentinel::Times{}.info_ms;
}

void Availability::send_requests() {
    for (const auto& server : group_.servers_) {
        if (!server->accepts_writes() || server->is_paused() || server->node().voters().lacks_majority()) continue;
        server->write();
        if (group_.plan().levels)
            server->clients().try_write(required_level(group_.plan()));
        else
            server->write_and_wait();
    }
}

bool Availability::has_confirmed_write(int number) {
    SimServer& server = group_.server(number);
    const Plan& plan = group_.plan();
    const std::uint64_t count = plan.levels
                                    ? server.clients().counts().writes[static_cast<std::size_t>(required_level(plan))]
                                    : server.confirmed_writes();
    const bool is_new = std::exchange(confirmed_[static_cast<std::size_t>(number)], count) != count;
    // Sentinel keeps a primary that accepts writes, even if no replica can reach it.
    const bool needs_no_replica =
        plan.voters == 0 && faulty_.contains(number) && server.accepts_writes() && !server.is_paused();
    return (is_new || needs_no_replica) && (!group_.sentinels_ || group_.sentinels_->majority_names(number));
}

void Availability::step() {
    if (group_.clock().steady_us() >= next_request_us_) {
        next_request_us_ = group_.clock().steady_us() + kRequestPeriodUs;
        send_requests();
    }
    group_.step();
    confirmed_.resize(group_.servers_.size());
    for (int number = 0; number < std::ssize(confirmed_); ++number) {
        if (has_confirmed_write(number)) served_us_ = group_.clock().steady_us();
    }
}

void Availability::run_clients_for_ms(std::int64_t ms) {
    const std::int64_t until_us = group_.clock().steady_us() + ms * 1000;
    while (group_.error().empty() && group_.clock().steady_us() < until_us) step();
}

// BGSAVE may delay the resynchronization of a replica, but not an election.
bool Availability::primary_waits_for_bgsave() const {
    const auto waits = [](const repl::Replica* replica) { return replica->state == repl::Replica::State::waiting; };
    return std::any_of(group_.servers_.begin(), group_.servers_.end(), [&](const auto& server) {
        return server->leads() && server->runs_bgsave() && std::ranges::any_of(server->node().replicas().all(), waits);
    });
}

std::string Availability::find_violation() const {
    const Plan& plan = group_.plan();
    for (int number = 0; number < std::ssize(group_.servers_); ++number) {
        SimServer& server = group_.server(number);
        if (!server.alive() || server.is_paused()) continue;
        // With levels, WAITAOF may rightly wait for a server that fsyncs only on request.
        if (!faulty_.contains(number) && server.longest_wait_us(!plan.levels || !plan.disks) > kSteadyUs)
            return fmt::format("a request to {} has no reply", number);
        const repl::VoterGroup& voters = server.node().voters();
        if (!voters.has_list() || !server.accepts_writes() || voters.lacks_majority()) continue;
        if (number != group_.current_primary()) return fmt::format("the replaced primary {} accepts writes", number);
        if (std::ssize(voters.record().voters.all) < plan.voters - group_.departures_)
            return fmt::format("{} has shortened the voter list", number);
    }
    return {};
}

bool Availability::expect_service(const std::string& fault, std::int64_t limit_ms) {
    const Clock& clock = group_.clock();
    std::int64_t deadline_us = clock.steady_us() + limit_ms * 1000;
    std::int64_t steady_since_us = clock.steady_us();
    std::string violation;
    std::uint64_t epochs = group_.figures().epochs;
    int extensions = 0;
    while (group_.error().empty() && steady_since_us <= deadline_us) {
        const std::int64_t before_us = clock.steady_us();
        step();
        const std::int64_t now_us = clock.steady_us();
        if (primary_waits_for_bgsave()) deadline_us += now_us - before_us;
        // A server that only opens connections can win an election, and must then be replaced.
        const bool has_elected = std::exchange(epochs, group_.figures().epochs) != group_.figures().epochs;
        if (has_elected && faulty_.contains(group_.current_primary()) && extensions++ == 0)
            deadline_us += limit_ms * 1000;
        if (now_us - served_us_ > kMaxGapUs) {
            steady_since_us = now_us;
            violation = "writes are not confirmed";
        } else if (served_us_ - steady_since_us >= kSteadyUs) {
            violation = find_violation();
            if (violation.empty()) return group_.error().empty();
            steady_since_us += kRequestPeriodUs;
        }
    }
    group_.fail(fmt::format("unavailable after {} ms of {}: {}", limit_ms, fault, violation));
    for (const auto& server : group_.servers_) group_.trace(server->state());
    return false;
}

bool Availability::stays_ready() {
    const auto is_reported = [this] {
        for (int number = 0; number < std::ssize(group_.servers_); ++number) {
            SimServer& server = group_.server(number);
            if (faulty_.contains(number) || !server.alive()) continue;
            if (server.node().voters().is_voter() && server.node().voters().state() == "ready") return true;
        }
        return false;
    };
    // expect_service() has taken kSteadyUs already.
    for (int seconds = 0; seconds < 5 && is_reported(); ++seconds) run_clients_for_ms(1000);
    return is_reported();
}

}  // namespace keel::sim
