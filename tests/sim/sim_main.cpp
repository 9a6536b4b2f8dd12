// SPDX-License-Identifier: BSD-3-Clause
//
// keel_sim [--seeds N] [--from SEED] [--steps N] [--seed SEED]: runs groups of servers with faults (group.h), one for each
// seed. --seed runs a single one and prints what happens in it.
//   --voters N     groups with so many voters
//   --sentinels N  so many Sentinels replace primaries
//   --disks 1      what is confirmed is on disks, and any number of servers may crash
//   --operators 1  servers are also moved, emptied, restored, reset, removed and added
//   --rule RULE    plays what makes this rule necessary, if chance rarely does (scenarios.cpp)
//   --without RULE the same with groups that lack it: it ends well as soon as one of them loses what was confirmed
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "protocol/base/log.h"
#include "tests/sim/group.h"

namespace {

// The rules by name. False: there is none of that name.
bool leave_out(const std::string& rule, keel::sim::Plan& plan) {
    if (rule == "epochs-compared")
        plan.rules.compares_epochs = false;
    else if (rule == "old-primary-cut")
        plan.rules.cuts_old_primary = false;
    else if (rule == "own-record")
        plan.rules.needs_own_record = false;
    else if (rule == "one-change")
        plan.rules.changes_one_voter = false;
    else if (rule == "list-on-disk")
        plan.rules.changes_on_disk = false;
    else if (rule == "stale-disk")
        plan.rules.detects_stale_disk = false;
    else if (rule == "recovering")
        plan.votes_after_restart = true;
    else if (rule == "promise-on-disk")
        plan.forgets_promises = true;
    else if (rule == "only-keel")
        plan.has_redis = true;
    else
        return false;
    return true;
}

}  // namespace

int main(int argc, char** argv) {
    keel::sim::Plan plan;
    std::string without;
    std::string rule;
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
        if (name == "--rule") rule = argv[i + 1];
        if (name == "--without" && !leave_out(rule = without = argv[i + 1], plan)) {
            std::printf("there is no rule %s\n", argv[i + 1]);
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
    int failed = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        keel::sim::Group group{seed, plan};
        group.set_tracing(traced);
        if (!group.play(rule)) group.run(steps);
        if (group.error().empty() && without.empty()) group.settle();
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
        sum.takeovers += figures.takeovers;
        if (group.error().empty()) continue;
        const bool is_loss = group.error().find("confirmed in epoch") != std::string::npos;
        if (!without.empty() && !is_loss) continue;  // such a group may also stand still
        std::printf("%s\n", group.error().c_str());
        if (!without.empty()) {
            std::printf("without %s a confirmed write is lost after %llu seeds\n", without.c_str(),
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
    if (plan.operators)
        std::printf("%llu operator actions, %llu takeovers by PSYNC FAILOVER\n",
                    static_cast<unsigned long long>(sum.operator_actions),
                    static_cast<unsigned long long>(sum.takeovers));
    if (plan.sentinels > 0) std::printf("%llu failovers were tried\n", static_cast<unsigned long long>(sum.failovers));
    return failed == 0 && without.empty() ? 0 : 1;
}
