// SPDX-License-Identifier: BSD-3-Clause
//
// Courses of events in which a rule decides whether a confirmed write is lost, and which chance brings once in thousands of
// groups. What happens in between, and how fast, still follows from the seed.
#include <algorithm>

#include "replication/voter_wire.h"
#include "tests/sim/availability.h"
#include "tests/sim/group.h"
#include "tests/sim/peer_scenarios.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

bool Group::play(const std::string& rule) {
    static const std::map<std::string, void (Group::*)()> scenarios{
        {"own-record", &Group::play_own_record},
        {"old-primary-cut", &Group::play_old_primary_cut},
        {"one-change", &Group::play_one_change},
        {"list-on-disk", &Group::play_list_on_disk},
        {"stale-disk", &Group::play_stale_disk},
        {"rolling-restart", &Group::play_rolling_restart},
        {"resync-grace", &Group::play_resync_grace},
        {"abandoned-election", &Group::play_abandoned_election},
        {"primary-vote", &Group::play_aborted_failover},
        {"expired-handover", &Group::play_expired_handover},
        {"dead-substitute", &Group::play_dead_substitute},
        {"forwarded-address", &Group::play_forwarded_address},
        {"relayed-request", &Group::play_relayed_request},
        {"crashed-replacement", &Group::play_crashed_replacement},
        {"foreign-disk", &Group::play_foreign_disk},
        {"unlisted-primary", &Group::play_unlisted_primary},
        {"unsaved-voter", &Group::play_unsaved_voter},
        {"lone-addition", &Group::play_lone_addition},
        {"short-list", &Group::play_short_list},
        {"hung-pre-vote", &Group::play_hung_pre_vote},
        {"departure", &Group::play_departure},
        {"departure-epoch", &Group::play_departure_epoch}};
    if (levels_ && levels_->play(rule)) return true;
    if (plan_.peers) return PeerScenarios{*this}.play(rule);
    const auto found = scenarios.find(rule);
    if (found == scenarios.end()) return false;
    mode_ = Mode::scripted;
    // The script decides which server is a candidate, and when.
    for (const auto& one : servers_) one->settings().replication.election_timeout_ms = 0;
    (this->*found->second)();
    return true;
}

bool Group::reach(const char* stage, const std::function<bool()>& is_reached) {
    if (!run_until(is_reached) && error_.empty()) {
        fail(std::string{"the scenario did not reach this stage: "} + stage);
        for (const auto& one : servers_) trace(one->state());
    }
    return error_.empty();
}

bool Group::write_and_confirm(int primary) {
    const std::size_t before = confirmed_.writes();
    server(primary).write_and_wait();
    return reach("a write is acknowledged", [&] { return confirmed_.writes() > before; });
}

bool Group::run_until(const std::function<bool()>& is_so, int most_steps) {
    for (int i = 0; i < most_steps && error_.empty(); ++i) {
        if (is_so()) return true;
        step();
    }
    return false;
}

void Group::run_for_ms(std::int64_t ms) {
    const std::int64_t until_us = clock_.steady_us() + ms * 1000;
    while (error_.empty() && clock_.steady_us() < until_us) step();
}

std::vector<int> Group::other_voters() {
    const auto& voters = server(0).node().voters().record().voters;
    std::vector<int> out;
    for (std::size_t i = 1; i < servers_.size(); ++i) {
        if (voters.find(servers_[i]->node().voters().record().id) != nullptr) out.push_back(static_cast<int>(i));
    }
    return out;
}

// While 0 is partitioned, another voter is elected by the third. The third then reaches only 0, which has a new write.
void Group::play_old_primary_cut() {
    const int rival = other_voters()[0];
    const int third = other_voters()[1];
    cut_[static_cast<std::size_t>(rival)] = cut_[static_cast<std::size_t>(third)] = 1;
    server(rival).lead();
    if (!reach("the rival is elected", [&] { return server(rival).leads(); })) return;
    cut_[static_cast<std::size_t>(third)] = 0;
    server(0).write_and_wait();
    run_for_ms(2000);
}

// 0 leads epoch 1 and writes. Another voter, `rival`, leads epoch 2, and nobody gets to know its record. 0 leads again, and the
// third confirms that write, but not yet the record of the new epoch. Then the rival leads with the third, and its epoch is the
// later one of the two.
void Group::play_own_record() {
    const int rival = other_voters()[0];
    const int third = other_voters()[1];
    const auto epoch_of = [this](int number) {
        return server(number).leads() ? server(number).node().history().epoch() : 0;
    };
    const auto part = [this](int alone) {
        std::fill(cut_.begin(), cut_.end(), 0);
        cut_[static_cast<std::size_t>(alone)] = 1;
    };
    // A snapshot would have the record.
    for (const auto& one : servers_) one->settings().replication.backlog_bytes = 1'000'000;
    part(0);
    server(0).write_and_wait();
    for (int i = 0; i < 300; ++i) server(0).write();
    server(rival).lead();
    if (!reach("the rival is elected", [&] { return epoch_of(rival) > 1; })) return;
    part(rival);
    const std::uint64_t epoch = epoch_of(rival);
    if (!reach("0 has lost its majority", [&] { return server(0).node().voters().lacks_majority(); })) return;
    server(0).lead();
    if (!reach("0 is elected again", [&] { return epoch_of(0) > epoch; })) return;
    const std::size_t before = confirmed_.writes();
    const std::uint64_t begins = server(0).node().history().first();
    const auto is_replicated = [&] {
        return confirmed_.writes() > before || server(third).node().history().offset() > begins;
    };
    if (!reach("the third voter has the write", is_replicated)) return;
    part(0);
    // REPLICAOF NO ONE does nothing on a primary that has not yet noticed the loss of its majority.
    if (server(rival).leads()) server(rival).node().voters().election().begin(repl::Election::Reason::requested);
    server(rival).lead();
    reach("the rival is elected again", [&] { return epoch_of(rival) > epoch; });
}

// A voter is away for so long that another server takes its place. Just before that the primary and that server are cut off
// from the other two, which are a majority of the list that they know.
void Group::play_one_change() {
    if (servers_.size() == 3) return;
    const int away = other_voters()[0];
    const int other = other_voters()[1];
    const std::int64_t since_us = clock_.steady_us();
    const std::int64_t replace_us = settings.replication.voter_replace_s * 1'000'000;
    cut_[static_cast<std::size_t>(away)] = 1;
    run_until([&] { return clock_.steady_us() - since_us > replace_us - 500'000; });
    cut_[static_cast<std::size_t>(other)] = 1;
    run_until([&] { return clock_.steady_us() - since_us > replace_us + 1'000'000; });
    server(0).write_and_wait();
    run_until([&] { return clock_.steady_us() - since_us > replace_us + 3'000'000; });
    server(away).lead();
    run_until([&] { return server(away).leads(); }, 1000);
}

// A write is on the disks of the primary and of one voter, which is then replaced. Its successor and the third voter have the
// write in memory only, lose power, and are a majority of the new list.
void Group::play_list_on_disk() {
    if (servers_.size() == 3 || !reach("the group is ready", [this] { return is_ready(); })) return;
    const int replaced = other_voters()[0];
    for (int number = 1; number < std::ssize(servers_); ++number) {
        if (number != replaced) server(number).stall_disk();
    }
    if (!write_and_confirm(0)) return;
    server(replaced).crash();
    const std::int64_t until_us = clock_.steady_us() + (settings.replication.voter_replace_s + 3) * 1'000'000;
    run_until([&] { return clock_.steady_us() > until_us; });
    for (const auto& one : servers_) {
        if (one->alive()) one->crash();
    }
    for (int number = 1; number < std::ssize(servers_); ++number) {
        if (number != replaced) server(number).start();
    }
    run_until([this] { return current_primary() >= 0; }, 3000);
}

// A write is on the disks of the primary and of one voter, which is then restored from a backup while the primary is down.
void Group::play_stale_disk() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int restored = other_voters()[0];
    const int third = other_voters()[1];
    server(restored).shut_down();
    back_up(restored);
    server(restored).start();
    if (!reach("the voter is back", [this] { return is_ready(); }) || !write_and_confirm(0)) return;
    const std::int64_t until_us = clock_.steady_us() + 4'000'000;
    run_until([&] { return clock_.steady_us() > until_us; });
    std::fill(cut_.begin(), cut_.end(), 1);
    cut_[0] = cut_[static_cast<std::size_t>(restored)] = 0;
    if (!write_and_confirm(0)) return;
    server(0).crash();
    restart_from_backup(restored);
    std::fill(cut_.begin(), cut_.end(), 0);
    server(third).lead();
    run_until([this] { return current_primary() >= 0; }, 2000);
}

// Each server in turn restarts at a new address, with its volume or an empty one, as soon as the primary reports `ready`. No
// voter is replaced for its absence alone. Then the primary crashes, and the others elect a new one.
void Group::play_rolling_restart() {
    for (const auto& one : servers_) one->settings().replication.voter_replace_s = 3600;
    const auto ready = [this] { return reach("the group is ready", [this] { return is_ready(); }); };
    for (int number = 0; number < std::ssize(servers_); ++number) {
        if (!ready() || !write_and_confirm(current_primary())) return;
        if (random_.below(2) == 0) {
            restart_at_new_address(number);
        } else {
            stop_server(number);
            if (!reach("there is a primary", [this] { return current_primary() >= 0; })) return;
            restart_empty(number, unused_address(), current_primary());
        }
        run_until([] { return false; }, 20);  // the primary sees the closed connection
    }
    if (!ready() || !write_and_confirm(current_primary())) return;
    server(current_primary()).crash();
    reach("a new primary is elected", [this] { return current_primary() >= 0; });
}

// A FAILOVER is aborted when its target has left the primary. The primary accepts a write that no other voter receives.
void Group::play_aborted_failover() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    SimServer& target = server(voters[0]);
    stop_spares();
    use_fast_network();
    if (!server(0).fail_over(target.address())) return fail("FAILOVER is refused");
    if (!reach("the target is a candidate", [&] { return target.node().voters().election().is_candidate(); })) return;
    link_faults_.add(LinkFaults::Kind::outbound_packets, 0, std::uint64_t{1} << voters[1]);
    static_cast<void>(server(0).failover().abort());
    const bool is_written = server(0).accepts_writes();
    if (is_written) server(0).set("late", 1);
    if (reach("the target is elected", [&] { return target.leads(); }) && is_written && target.value_of("late") != 1)
        fail("the target of the FAILOVER lacks a write");
    link_faults_.clear();
}

// The request to take over arrives after the primary's timeout, as if the target had been stopped.
void Group::play_expired_handover() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    SimServer& target = server(other_voters()[0]);
    const std::uint64_t epochs = figures_.epochs;
    const auto ask = [&](repl::VoterRequest::Kind kind) {
        const repl::VoterRecord& primary = server(0).node().voters().record();
        const repl::Voter sender{primary.id, address_of(0)};
        const std::string& addressee = target.node().voters().record().id;
        target.on_letter(0, false,
                         repl::wire::format_request({kind, primary.epoch, addressee, sender, primary.voters}));
    };
    ask(repl::VoterRequest::Kind::transfer_probe);
    run_for_ms(repl::kHandoverTimeoutUs / 1000 + 1000);
    ask(repl::VoterRequest::Kind::transfer);
    run_for_ms(3000);
    if (figures_.epochs != epochs) fail("the request has deposed the primary");
}

// Both replicas need a full resync. The first takes longer than the election timeout, so the voter that waits for the second
// is in a pre-vote when it ends.
void Group::play_resync_grace() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    const std::uint64_t epochs = figures_.epochs;
    stop_spares();
    for (const int number : voters) {
        server(number).crash();
        server(number).set_volume({{}, server(number).volume().voter_file});
    }
    for (int i = 0; i < 100; ++i) server(0).write();
    server(0).throttle_snapshots(25'000);
    for (const int number : voters) {
        server(number).start();
        run_for_ms(2000);
    }
    if (!reach("the second voter starts a pre-vote",
               [&] { return server(voters[1]).node().voters().election().active(); }))
        return;
    reach("the group is ready again", [this] { return is_ready(); });
    if (figures_.epochs != epochs) fail("a voter that waited for its snapshot deposed the primary");
}

// The primary starts an election, as when a voter reports a higher epoch, but cannot record its vote. The voters stay
// connected to it.
void Group::play_abandoned_election() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    repl::Election& election = server(0).node().voters().election();
    const bool hangs = random_.below(4) == 0;
    server(0).set_disk(hangs ? SimServer::Disk::hung : SimServer::Disk::full);
    election.begin(repl::Election::Reason::requested);
    if (!reach("the primary gives up", [&] { return hangs || !election.is_candidate(); })) return;
    if (random_.below(2) == 0) server(0).set_disk(SimServer::Disk::healthy);
    const std::set<int> faulty{0};
    Availability{*this, faulty}.expect_service("an abandoned election", OutageLimits{*this}.recovery_ms);
}

// A candidate that is behind the backlog waits for a snapshot. The primary crashes after its vote, which may have arrived too
// late to make it the source.
void Group::play_dead_substitute() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int candidate = other_voters()[0];
    stop_spares();
    server(candidate).shut_down();
    for (int i = 0; i < 200; ++i) server(0).write();
    if (!write_and_confirm(0)) return;
    for (const auto& one : servers_) one->begin_bgsave(60'000);
    server(candidate).start();
    server(candidate).lead();
    const repl::Election& election = server(candidate).node().voters().election();
    if (!reach("all have voted", [&] { return election.vote_count() == 3 || server(candidate).leads(); })) return;
    server(0).crash();
    const std::set<int> faulty{0};
    Availability{*this, faulty}.expect_service("a crash after a vote",
                                               OutageLimits{*this}.recovery_ms + OutageLimits::kLostCandidateMs);
}

}  // namespace keel::sim
