// SPDX-License-Identifier: BSD-3-Clause
//
// keel_cluster_sim [--seeds N] [--from SEED] [--steps N] [--seed SEED]: runs clusters with faults (cluster_world.h), one for each
// seed. --seed runs a single one and prints what happens in it; the letter in a log line is the number of the node.
//   --nodes N        so many nodes
//   --replicas N     replicas per primary
//   --timeout MS     `cluster-node-timeout`; by default the seed chooses it
//   --replay 1       with --atomic: the fixed settings and the faults that the regression seeds were recorded with
//   --voters 1       shards with `consistency-voters`
//   --busy 1         a busy machine
//   --mass 1         a third of the primaries die at once; --steps counts the rounds
//   --single 1       one fault at a time, and the cluster recovers in between; --steps counts the faults
//   --migration 1    key migration under faults (cluster_migration.h); --steps counts the rounds
//   --atomic 1       atomic slot migration under faults (cluster_atomic.h); --steps counts the rounds
//   --queries 1      with --migration or --atomic: also queries over all shards (cluster_queries.h)
//   --without RULE   clusters that lack a rule: it ends well as soon as one of them fails
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "protocol/base/log.h"
#include "tests/sim/cluster_atomic.h"
#include "tests/sim/cluster_migration.h"
#include "tests/sim/cluster_world.h"

namespace {

using keel::sim::Rule;

struct NamedRule {
    const char* name;
    Rule rule;
    const char* failure;  // that its lack leads to; empty: any
};
constexpr std::array<NamedRule, 18> kRules{{{"votes-on-disk", Rule::votes_on_disk, "after it did for another node"},
                                            {"whole-data", Rule::whole_data, "without the data"},
                                            {"pauses-forgiven", Rule::pauses_forgiven, "which had no trouble"},
                                            {"target-commit", Rule::target_commit, "lost key"},
                                            {"source-commit", Rule::source_commit, "lost update"},
                                            {"handover-acks", Rule::handover_acks, "acknowledged"},
                                            {"replicated-ledger", Rule::replicated_ledger, "shows a key"},
                                            {"slot-fence", Rule::slot_fence, "two shards"},
                                            {"shard-of-copy", Rule::shard_of_copy, "without the data"},
                                            {"handover-wait", Rule::handover_wait, " committed "},
                                            {"nomination", Rule::nomination, "disk"},
                                            {"excluded-keys", Rule::excluded_keys, "twice"},
                                            {"departures", Rule::departures, "misses key"},
                                            {"migration-target", Rule::migration_target, "misses key"},
                                            {"assigned-slots", Rule::assigned_slots, "twice"},
                                            {"reported-slots", Rule::reported_slots, "misses key"},
                                            {"steady-clock", Rule::steady_clock, ""},
                                            {"greater-epoch", Rule::greater_epoch, ""}}};

}  // namespace

int main(int argc, char** argv) {
    keel::sim::ClusterPlan plan;
    std::uint64_t first = 1;
    std::uint64_t count = 100;
    int steps = 6000;
    bool traced = false;
    std::string expected;
    for (int i = 1; i + 1 < argc; i += 2) {
        const std::string name = argv[i];
        const std::uint64_t value = std::strtoull(argv[i + 1], nullptr, 10);
        if (name == "--seeds") count = value;
        if (name == "--from") first = value;
        if (name == "--nodes") plan.nodes = static_cast<int>(value);
        if (name == "--single") plan.single_faults = value != 0;
        if (name == "--replicas") plan.replicas = static_cast<int>(value);
        if (name == "--timeout") plan.node_timeout_ms = static_cast<std::int64_t>(value);
        if (name == "--voters") plan.has_voters = value != 0;
        if (name == "--replay") plan.is_replay = value != 0;
        if (name == "--busy") plan.is_busy = value != 0;
        if (name == "--mass") plan.single_faults = plan.mass_failure = value != 0;
        if (name == "--migration") plan.migration = value != 0;
        if (name == "--atomic") plan.atomic = value != 0;
        if (name == "--queries") plan.queries = value != 0;
        if (name == "--steps") steps = static_cast<int>(value);
        if (name == "--without") {
            const auto* const rule = std::find_if(
                kRules.begin(), kRules.end(), [&](const auto& one) { return std::string{argv[i + 1]} == one.name; });
            if (rule == kRules.end()) {
                std::printf("there is no rule %s\n", argv[i + 1]);
                return 2;
            }
            plan.without = rule->rule;
            expected = rule->failure;
        }
        if (name == "--seed") {
            first = value;
            count = 1;
            traced = true;
        }
    }
    if (plan.atomic) plan.nodes = keel::sim::AtomicMember::kShards * (plan.replicas + 1);
    std::setvbuf(stdout, nullptr, _IONBF, 0);  // the log goes the same way
    if (!traced) keel::log_level(keel::LogLevel::nothing);
    keel::sim::ClusterWorld::Figures sum;
    int failed = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        keel::sim::ClusterWorld world{seed, plan, traced};
        if (plan.migration)
            keel::sim::MigrationScenario{world}.run(steps);
        else if (plan.atomic)
            keel::sim::AtomicScenario{world}.run(steps);
        else if (plan.single_faults)
            world.run_single_faults(steps);
        else
            world.run(steps);
        if (world.error().empty()) world.settle();
        const auto& figures = world.figures();
        sum.messages += figures.messages;
        sum.crashes += figures.crashes;
        sum.elections += figures.elections;
        sum.orders += figures.orders;
        sum.moves += figures.moves;
        sum.queries += figures.queries;
        sum.answered_queries += figures.answered_queries;
        sum.queries_with_stranded_keys += figures.queries_with_stranded_keys;
        sum.slowest_failover_us = std::max(sum.slowest_failover_us, figures.slowest_failover_us);
        sum.slowest_handover_us = std::max(sum.slowest_handover_us, figures.slowest_handover_us);
        sum.slowest_settling_us = std::max(sum.slowest_settling_us, figures.slowest_settling_us);
        sum.slowest_mass_failover_us = std::max(sum.slowest_mass_failover_us, figures.slowest_mass_failover_us);
        if (world.error().find(expected) == std::string::npos || world.error().empty()) continue;
        std::printf("%s\n", world.error().c_str());
        if (plan.without != Rule::none) {
            std::printf("without this rule a cluster fails after %llu seeds\n",
                        static_cast<unsigned long long>(seed) - first + 1);
            return 0;
        }
        if (++failed == 10) break;
    }
    std::printf("%llu seeds: %llu messages, %llu crashes, %llu elections, %llu orders, %llu slots moved, %d failed\n",
                static_cast<unsigned long long>(count), static_cast<unsigned long long>(sum.messages),
                static_cast<unsigned long long>(sum.crashes), static_cast<unsigned long long>(sum.elections),
                static_cast<unsigned long long>(sum.orders), static_cast<unsigned long long>(sum.moves), failed);
    std::printf("slowest failover %.3f s, on order %.3f s, slowest agreement after the last fault %.3f s\n",
                static_cast<double>(sum.slowest_failover_us) / 1e6, static_cast<double>(sum.slowest_handover_us) / 1e6,
                static_cast<double>(sum.slowest_settling_us) / 1e6);
    if (sum.slowest_mass_failover_us != 0)
        std::printf("slowest mass failover %.3f s\n", static_cast<double>(sum.slowest_mass_failover_us) / 1e6);
    if (plan.queries)
        fmt::print("{} queries, {} succeeded, {} of those while a key was stranded\n", sum.queries,
                   sum.answered_queries, sum.queries_with_stranded_keys);
    return failed == 0 && plan.without == Rule::none ? 0 : 1;
}
