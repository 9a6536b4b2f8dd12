// SPDX-License-Identifier: BSD-3-Clause
//
// keel_sim [--seeds N] [--from SEED] [--steps N] [--seed SEED]: runs groups of servers with faults (group.h), one for each
// seed. --seed runs a single one and prints what happens in it.
//   --voters N     groups with so many voters
//   --sentinels N  so many Sentinels replace primaries
//   --disks 1      what is confirmed is on disks, and any number of servers may crash
//   --operators 1  servers are also moved, emptied, restored, reset, removed and added
//   --levels 1     with voters: clients also use QUORUM, STRONG, tokens and MAXAGE
//   --peers 1      with voters: they have `consistency-peers`; needs a rule of peer_scenarios.h
//   --fault NAME   with voters or Sentinels: the fault that is held after the random ones (held_faults.cpp)
//   --rule RULE    plays what makes this rule necessary, if chance rarely does (scenarios.cpp)
//   --without RULE the same with groups that lack it: it ends well as soon as one of them breaks the guarantee.
//                  Only the fault that --fault names is held then
#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "protocol/base/log.h"
#include "tests/sim/group.h"
#include "tests/sim/held_faults.h"

namespace {

using keel::repl::VoterRules;
using keel::sim::Plan;

constexpr int kHeldFaults = 2;  // per seed

// A run without one rule, and part of the error that it must end with.
struct Control {
    std::string_view name;
    bool VoterRules::*rule;  // is cleared; null: `fault` is set
    bool Plan::*fault = nullptr;
    std::string_view error = "confirmed in epoch";
};

constexpr Control kControls[] = {
    {"epochs-compared", &VoterRules::compares_epochs},
    {"old-primary-cut", &VoterRules::cuts_old_primary},
    {"own-record", &VoterRules::needs_own_record},
    {"one-change", &VoterRules::changes_one_voter},
    {"list-on-disk", &VoterRules::changes_on_disk},
    {"stale-disk", &VoterRules::detects_stale_disk},
    {"foreign-disk", &VoterRules::detects_foreign_disk},
    {"unsaved-voter", &VoterRules::saves_new_voter},
    {"recovering", nullptr, &Plan::votes_after_restart},
    {"promise-on-disk", nullptr, &Plan::forgets_promises},
    {"only-keel", nullptr, &Plan::has_redis},
    {"forwarded-address", &VoterRules::forwards_addresses},
    {"relayed-request", &VoterRules::relays_vote_request},
    {"departure", &VoterRules::removes_departed, nullptr, "the reset voters have left the list"},
    {"departure-epoch", &VoterRules::checks_departure_epoch},
    {"read-round-trip", &VoterRules::confirms_reads, nullptr, "stale read"},
    {"read-waits-for-write", &VoterRules::reads_wait_for_writes, nullptr, "early reply"},
    {"strong-on-disk", &VoterRules::strong_needs_disk, nullptr, "early reply"},
    {"lease-promise", &VoterRules::keeps_lease_promise, nullptr, "stale read"},
    {"lease-after-restart", &VoterRules::remembers_lease, nullptr, "stale read"},
    {"clock-rate", nullptr, &Plan::clocks_diverge, "stale read"},
    {"confirmed-echo", &VoterRules::confirms_echo, nullptr, "a read with MAXAGE lacks"},
    {"token-history", &VoterRules::checks_token_history, nullptr, "is satisfied by"},
    {"primary-vote", &VoterRules::awaits_primary_vote, nullptr, "lacks a write"},
    {"expired-handover", &VoterRules::expires_handover, nullptr, "deposed the primary"},
    {"modified-data", &VoterRules::reports_modified},
    {"yield", &VoterRules::yields, nullptr, "unavailable after"},
    {"dead-substitute", &VoterRules::skips_silent_voter, nullptr, "unavailable after"},
    {"unreachable-voter", &VoterRules::avoids_unreachable, nullptr, "unavailable after"},
    {"handover", &VoterRules::hands_over, nullptr, "unavailable after"},
    {"lone-primary", &VoterRules::ignores_lone_primary, nullptr, "unavailable after"},
    {"abandoned-election", &VoterRules::resumes_own_election, nullptr, "unavailable after"},
    {"resync-grace", &VoterRules::waits_after_resync, nullptr, "deposed the primary"},
    {"all-peers", &VoterRules::waits_for_all_peers, nullptr, "founds a second group"},
    {"founder-writes", &VoterRules::founder_refuses_writes, nullptr, "accept writes for different groups"},
    {"peer-data", &VoterRules::protects_peer_data, nullptr, "has lost the data"},
    {"planned-move", nullptr, &Plan::closes_before_replying, "has run twice"},
};

// Null: there is no rule of that name.
const Control* leave_out(std::string_view name, Plan& plan) {
    for (const Control& control : kControls) {
        if (control.name != name) continue;
        if (control.rule != nullptr)
            plan.rules.*control.rule = false;
        else
            plan.*control.fault = true;
        return &control;
    }
    return nullptr;
}

void print_counts(const keel::sim::LevelCounts& counts) {
    fmt::print("QUORUM: {} writes, {} reads; STRONG: {} writes, {} reads; {} lease reads, {} UNCERTAIN\n",
               counts.writes[1], counts.reads[1], counts.writes[2], counts.reads[2], counts.lease_reads,
               counts.uncertain);
    fmt::print("{} reads with a token, {} SESSIONLOST, {} with MAXAGE ({} on chained replicas)\n", counts.token_reads,
               counts.sessions_lost, counts.max_age_reads, counts.chained_max_age_reads);
}

}  // namespace

int main(int argc, char** argv) {
    keel::sim::Plan plan;
    std::string without;
    const Control* control = nullptr;
    std::string rule;
    std::string fault;
    std::uint64_t first = 1;
    std::uint64_t count = 300;
    int steps = 3000;
    bool traced = false;
    for (int i = 1; i + 1 < argc; i += 2) {
        const std::string name = argv[i];
        const std::uint64_t value = std::strtoull(argv[i + 1], nullptr, 10);
        if (name == "--seeds") count = value;
        if (name == "--from") first = value;
        if (name == "--voters") plan.voters = static_cast<int>(value);
        if (name == "--sentinels") plan.sentinels = static_cast<int>(value);
        if (name == "--disks") plan.disks = value != 0;
        if (name == "--operators") plan.operators = value != 0;
        if (name == "--levels") plan.levels = value != 0;
        if (name == "--peers") plan.peers = value != 0;
        if (name == "--rule") rule = argv[i + 1];
        if (name == "--without") control = leave_out(rule = without = argv[i + 1], plan);
        if (name == "--without" && control == nullptr) {
            std::printf("there is no rule %s\n", argv[i + 1]);
            return 2;
        }
        if (name == "--fault") fault = argv[i + 1];
        if (name == "--fault" && !keel::sim::is_held_fault(fault)) {
            std::printf("there is no fault %s\n", argv[i + 1]);
            return 2;
        }
        if (name == "--steps") steps = static_cast<int>(value);
        if (name == "--seed") {
            first = value;
            count = 1;
            traced = true;
        }
    }
    if (traced)
        std::setvbuf(stdout, nullptr, _IONBF, 0);  // the log goes the same way
    else
        keel::log_level(keel::LogLevel::nothing);
    keel::sim::Group::Figures sum;
    keel::sim::LevelCounts counts;
    int failed = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        keel::sim::Group group{seed, plan, traced};
        const bool is_scripted = group.play(rule);
        if (!is_scripted && rule != without) group.fail("there is no scenario " + rule);
        if (!is_scripted) group.run(steps);
        if (group.error().empty() && (without.empty() || !fault.empty())) {
            group.settle();
            const bool holds_faults = !is_scripted && (plan.voters > 0 || plan.sentinels > 0);
            for (int i = 0; holds_faults && i < kHeldFaults && group.error().empty(); ++i)
                keel::sim::run_held_fault(group, fault);
        }
        const auto& figures = group.figures();
        sum.full += figures.full;
        sum.partial += figures.partial;
        sum.writes += figures.writes;
        sum.promotions += figures.promotions;
        sum.crashes += figures.crashes;
        sum.confirmed += figures.confirmed;
        sum.epochs += figures.epochs;
        sum.failovers += figures.failovers;
        sum.operator_actions += figures.operator_actions;
        sum.held_faults += figures.held_faults;
        sum.takeovers += figures.takeovers;
        sum.longest_outage_ms = std::max(sum.longest_outage_ms, figures.longest_outage_ms);
        if (plan.levels) counts.add(group.levels()->counts());
        if (group.error().empty()) continue;
        // A group without a rule may also fail in other ways.
        if (control != nullptr && group.error().find(control->error) == std::string::npos) continue;
        std::printf("%s\n", group.error().c_str());
        if (!without.empty()) {
            std::printf("without %s the guarantee is broken after %llu seeds\n", without.c_str(),
                        static_cast<unsigned long long>(seed) - first + 1);
            return 0;
        }
        if (++failed == 10) break;
    }
    std::printf(
        "%llu seeds: %llu writes, %llu crashes, %llu promotions, %llu full and %llu partial synchronisations, %d "
        "failed\n",
        static_cast<unsigned long long>(count), static_cast<unsigned long long>(sum.writes),
        static_cast<unsigned long long>(sum.crashes), static_cast<unsigned long long>(sum.promotions),
        static_cast<unsigned long long>(sum.full), static_cast<unsigned long long>(sum.partial), failed);
    if (plan.voters > 0)
        std::printf("%llu confirmed writes, %llu epochs\n", static_cast<unsigned long long>(sum.confirmed),
                    static_cast<unsigned long long>(sum.epochs));
    if (sum.held_faults > 0) fmt::print("{} faults were held\n", sum.held_faults);
    if (plan.levels) print_counts(counts);
    if (sum.longest_outage_ms > 0) fmt::print("QUORUM writes resumed within {} ms\n", sum.longest_outage_ms);
    if (plan.operators)
        std::printf("%llu operator actions, %llu takeovers by PSYNC FAILOVER\n",
                    static_cast<unsigned long long>(sum.operator_actions),
                    static_cast<unsigned long long>(sum.takeovers));
    if (plan.sentinels > 0) std::printf("%llu failovers were tried\n", static_cast<unsigned long long>(sum.failovers));
    return failed == 0 && without.empty() ? 0 : 1;
}
