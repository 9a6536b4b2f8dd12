// SPDX-License-Identifier: BSD-3-Clause
//
// The faults of Group::run(). They overlap freely, so only safety is checked while they last.
#include <fmt/core.h>

#include <algorithm>

#include "tests/sim/availability.h"
#include "tests/sim/group.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

// With voters, what is confirmed in memory outlasts the crash of a minority.
bool Group::may_crash() const {
    if (plan_.voters == 0 || plan_.disks) return true;
    const auto away = std::count_if(servers_.begin(), servers_.end(), [](const auto& server) {
        return !server->alive() || server->node().voters().is_recovering();
    });
    return away - std::ssize(removed_) + count_lost_voters() < (plan_.voters - 1) / 2;
}

// ... unless an election includes a crashed voter, and gives up waiting for an unreachable one. With disks, only a
// restore destroys a copy. The voters cannot detect that if none of them has kept the offset that was fsynced.
void Group::limit_double_faults() {
    std::erase_if(restored_, [this](const auto& entry) {
        const repl::Node::Host& host = server(entry.first);
        return server(entry.first).alive() && is_ready() && host.on_disk().value_or(entry.second) >= entry.second;
    });
    if (plan_.voters == 0 || (plan_.disks && restored_.empty())) return;
    bool has_candidate = false;
    bool has_recovering = false;
    for (const auto& one : servers_) {
        if (!one->alive()) continue;
        has_candidate = has_candidate || one->node().voters().election().is_candidate();
        has_recovering = has_recovering || one->node().voters().is_recovering();
    }
    if (!has_candidate || !has_recovering) vote_wait_since_us_ = clock_.steady_us();
    if (clock_.steady_us() - vote_wait_since_us_ <= OutageLimits::kMissingVoteMs * 1000 / 2) return;
    end_transient_faults();
    for (int number = 0; plan_.disks && number < std::ssize(servers_); ++number) {
        if (!server(number).alive() && !removed_.contains(number)) server(number).start();
    }
}

void Group::end_transient_faults() {
    std::fill(cut_.begin(), cut_.end(), 0);
    link_faults_.clear();
    for (const auto& one : servers_) {
        one->pause(0);
        one->set_disk(SimServer::Disk::healthy);
    }
}

void Group::crash_server(int number) {
    if (!server(number).alive()) return;
    ++figures_.crashes;
    figures_.full += server(number).node().replicas().figures().full;
    figures_.partial += server(number).node().replicas().figures().partial;
    server(number).crash();
}

void Group::crash_all_servers() {
    trace("power loss");
    for (int number = 0; number < std::ssize(servers_); ++number) crash_server(number);
}

void Group::maybe_crash_soon(int target) {
    if (random_.below(4) != 0) return;
    const int primary = current_primary();
    planned_crash_ = {primary >= 0 && random_.below(2) == 0 ? primary : target, 1 + random_.below(40)};
}

void Group::disturb_network() {
    if (!wires_.empty() && random_.below(150) == 0) wires_[random_.below(wires_.size())]->open = false;
    if (random_.below(300) == 0) {
        for (int& side : cut_) side = static_cast<int>(random_.below(2));
    }
    if (random_.below(100) == 0) std::fill(cut_.begin(), cut_.end(), 0);
    if (random_.below(600) == 0) {
        const auto kind = static_cast<LinkFaults::Kind>(random_.below(LinkFaults::kKinds));
        const int number = pick();
        link_faults_.add(kind, number, random_.below(2) == 0 ? LinkFaults::kAllPeers : random_.next());
    }
    if (random_.below(150) == 0) link_faults_.clear();
}

void Group::disturb_server(int number) {
    SimServer& one = server(number);
    if (!one.alive()) {
        if (random_.below(30) == 0) one.start();
    } else if (random_.below(plan_.voters > 0 ? 200 : 400) == 0 && may_crash()) {
        crash_server(number);
        if (random_.below(4) == 0) one.start();
    } else if (random_.below(200) == 0) {
        one.pause(static_cast<int>(random_.below(200)));
    } else if (random_.below(600) == 0) {
        one.set_disk(random_.below(2) == 0 ? SimServer::Disk::full : SimServer::Disk::hung);
    } else if (random_.below(40) == 0) {
        one.set_disk(SimServer::Disk::healthy);
    } else if (random_.below(1500) == 0) {
        one.begin_bgsave(static_cast<std::int64_t>(random_.below(20'000)));
    }
}

void Group::disturb() {
    disturb_network();
    if (const int number = pick(); !removed_.contains(number)) disturb_server(number);
    if (planned_crash_.steps > 0 && --planned_crash_.steps == 0 && may_crash()) crash_server(planned_crash_.server);
    if ((plan_.voters == 0 || plan_.disks) && random_.below(3000) == 0) crash_all_servers();
    limit_double_faults();
}

// Most faults are shorter than the default timeouts. Here the current ones last, without new faults or writes.
void Group::prolong_faults() {
    const std::int64_t max_ms = OutageLimits{*this}.closed_ms + settings.replication.diskless_sync_delay_s * 1000;
    const std::int64_t until_us = clock_.steady_us() + random_delay_us(static_cast<std::uint64_t>(max_ms) * 1500);
    mode_ = Mode::scripted;
    if (levels_) levels_->workload().one_in = 0;
    while (error_.empty() && clock_.steady_us() < until_us) {
        step();
        limit_double_faults();
    }
    mode_ = Mode::wild;
}

}  // namespace keel::sim
