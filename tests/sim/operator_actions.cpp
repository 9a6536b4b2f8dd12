// SPDX-License-Identifier: BSD-3-Clause
//
// What operators and orchestrators do to the servers of a simulated group. Faults continue meanwhile.
//
// With voters an action begins only when the primary reports `ready`, as the manual requires. Without them it begins at any time.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "tests/sim/group.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

struct Group::Backup {
    SimServer::Volume volume;
};

int Group::current_primary() const {
    int primary = -1;
    std::uint64_t latest = 0;
    for (std::size_t i = 0; i < servers_.size(); ++i) {
        if (!servers_[i]->leads()) continue;
        const repl::Node& node = servers_[i]->node();
        if ((plan_.voters > 0 && !node.voters().has_list()) || node.history().epoch() < latest) continue;
        primary = static_cast<int>(i);
        latest = node.history().epoch();
    }
    return primary;
}

int Group::count_lost_voters() const {
    return static_cast<int>(std::count_if(lost_voters_.begin(), lost_voters_.end(), [this](const std::string& id) {
        return std::any_of(servers_.begin(), servers_.end(), [&id](const auto& one) {
            if (!one->alive()) return false;
            const repl::VoterGroup& voters = one->node().voters();
            return voters.is_voter() && voters.record().voters.find(id) != nullptr;
        });
    }));
}

bool Group::is_ready() const {
    if (plan_.voters == 0) return true;
    const int primary = current_primary();
    if (primary < 0 || count_lost_voters() > 0) return false;
    const repl::VoterGroup& voters = servers_[static_cast<std::size_t>(primary)]->node().voters();
    // The primary learns of a restart with a delay.
    const auto is_running = [this](const repl::Voter& voter) {
        const int number = number_at(voter.address);
        if (number < 0 || !servers_[static_cast<std::size_t>(number)]->alive()) return false;
        const repl::VoterGroup& there = servers_[static_cast<std::size_t>(number)]->node().voters();
        return there.record().id == voter.id && !there.is_recovering();
    };
    const std::vector<repl::Voter>& all = voters.record().voters.all;
    return voters.state() == "ready" && std::all_of(all.begin(), all.end(), is_running);
}

repl::Address Group::unused_address() {
    if (released_addresses_.empty() || random_.below(2) == 0) return {"sim", next_port_++};
    std::swap(released_addresses_[random_.below(released_addresses_.size())], released_addresses_.back());
    repl::Address address = std::move(released_addresses_.back());
    released_addresses_.pop_back();
    return address;
}

void Group::stop_server(int number) {
    if (!server(number).alive()) return;
    if (random_.below(2) == 0)
        server(number).shut_down();
    else
        server(number).crash();
}

void Group::forget_voter(int number) {
    if (const auto record = repl::VoterRecord::parse(server(number).volume().voter_file))
        lost_voters_.insert(record->id);
    backups_.erase(number);
}

void Group::restart_at_new_address(int number) {
    stop_server(number);
    const repl::Address address = unused_address();
    trace(fmt::format("{} moves to port {}", number, address.port));
    released_addresses_.push_back(address_of(number));
    server(number).set_address(address);
    server(number).start();
}

void Group::swap_addresses(int one, int other) {
    trace(fmt::format("{} and {} swap addresses", one, other));
    const repl::Address first = address_of(one);
    const repl::Address second = address_of(other);
    for (const auto& [number, address] : {std::pair{one, second}, std::pair{other, first}}) {
        if (server(number).alive()) server(number).shut_down();
        server(number).set_address(address);
    }
    server(one).start();
    server(other).start();
}

void Group::restart_empty(int number, const repl::Address& address, int primary) {
    trace(fmt::format("{} restarts at port {} with an empty volume", number, address.port));
    stop_server(number);
    forget_voter(number);
    if (!removed_.erase(number) && address != address_of(number)) released_addresses_.push_back(address_of(number));
    server(number).set_address(address);
    server(number).set_volume({});
    if (primary >= 0) server(number).set_initial_primary(address_of(primary));
    server(number).start();
}

void Group::back_up(int number) { backups_[number] = std::make_shared<Backup>(Backup{server(number).volume()}); }

void Group::restart_from_backup(int number) {
    if (!backups_.contains(number)) return;
    trace(fmt::format("{} restarts from a backup", number));
    if (server(number).alive()) restored_[number] = server(number).node().history().offset();
    stop_server(number);
    server(number).set_volume(backups_[number]->volume);
    server(number).start();
}

void Group::remove_server(int number) {
    trace(fmt::format("{} is removed", number));
    stop_server(number);
    forget_voter(number);
    released_addresses_.push_back(address_of(number));
    removed_.insert(number);
}

void Group::add_server(int number, int primary) { restart_empty(number, unused_address(), primary); }

void Group::reset_server(int number) {
    if (!server(number).can_reset()) return;
    trace(fmt::format("{} is reset", number));
    forget_voter(number);
    server(number).reset();
    if (const int primary = current_primary(); plan_.voters > 0 && primary >= 0)
        server(number).set_initial_primary(address_of(primary));
}

// Voters find each other. A server that is not a voter cannot find a primary that has moved.
void Group::repoint_lost_servers() {
    const int primary = current_primary();
    if (primary < 0 || plan_.voters == 0) return;
    const repl::VoterList& voters = server(primary).node().voters().record().voters;
    for (int number = 0; number < std::ssize(servers_); ++number) {
        if (number == primary || !server(number).alive() || server(number).node().link().up()) continue;
        if (voters.find(server(number).node().voters().record().id) == nullptr) server(number).follow(primary);
    }
}

void Group::run_operator_action() {
    if (random_.below(plan_.voters > 0 ? 8 : 150) != 0) return;
    const int number = pick();
    const int other = pick();
    const int primary = current_primary();
    if (removed_.contains(number)) {
        if (primary < 0) return;
        maybe_crash_soon(number);
        return add_server(number, primary);
    }
    if (random_.below(4) == 0) return repoint_lost_servers();
    if (random_.below(4) == 0) return back_up(number);
    // Two servers without a voter list could form a group of their own.
    const bool all_have_list = plan_.voters == 0 || std::all_of(servers_.begin(), servers_.end(), [](const auto& one) {
                                   return one->alive() && one->node().voters().has_list();
                               });
    if (!is_ready() || !all_have_list || !removed_.empty() || number == other) return;
    ++figures_.operator_actions;
    maybe_crash_soon(number);
    switch (random_.below(7)) {
        case 0: return restart_at_new_address(number);
        case 1: return swap_addresses(number, other);
        case 2: {
            const repl::Address address = random_.below(2) == 0 ? address_of(number) : unused_address();
            return restart_empty(number, address, plan_.voters == 0 ? -1 : primary == number ? other : primary);
        }
        case 3: return restart_from_backup(number);
        case 4: return remove_server(number);
        case 5: return reset_server(number);
        default:
            if (primary >= 0) static_cast<void>(server(primary).fail_over(address_of(number)));
    }
}

}  // namespace keel::sim
