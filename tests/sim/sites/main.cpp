// SPDX-License-Identifier: BSD-3-Clause
//
// keel_sites_sim [--seeds N] [--from SEED] [--steps N] [--seed SEED] [--without RULE [--rate 1]]
//
// Runs a group of active-active sites for each seed (world.h), and prints how often each event occurred. --seed traces
// one run. --without succeeds at the first seed that fails in the expected way; with --rate it counts all such seeds.
#include <cstdlib>
#include <map>

#include "tests/sim/sites/world.h"

namespace keel::sites::sim {
namespace {

struct Control {
    Bytes name;
    Rule rule;
    Check fails;  // for equality the sorted run is off, so the sites must differ from each other
};

// With the numbers of the rules in docs/internals/active-active.md.
constexpr Control kControls[] = {
    {"hybrid-clock", Rule::hybrid_clock, Check::equality},        // 1: a write is stamped by the own clock alone
    {"durable", Rule::durable, Check::link},                      // 2: records are sent before their fsync
    {"relay", Rule::relay, Check::causality},                     // 3: records of third sites are not sent
    {"restarts", Rule::restarts, Check::causality},               // 3: only the hash chain exposes a restore
    {"current-report", Rule::current_report, Check::causality},   // 3: a sender trusts a report from before a restore
    {"stable-journal", Rule::stable_journal, Check::link},        // 4: records are dropped at the own frontier
    {"stable-history", Rule::stable_history, Check::sorted_run},  // 4: so are stamps and tombstones
    {"stamp-order", Rule::stamp_order, Check::equality},          // 5: changes apply in the order of arrival
    {"late-clear", Rule::late_clear, Check::equality},            // 5: a late clear spares the stable members
    {"wrapping", Rule::wrapping, Check::equality},                // 5: an increment that overflows is dropped
    {"lasting-ttl", Rule::lasting_ttl, Check::equality},          // 6: the TTL goes with the last member
    {"creation-ttl", Rule::creation_ttl, Check::equality},        // 6: creating a key does not set its TTL
    {"expiry-record", Rule::expiry_record, Check::equality},      // 7: each site expires keys silently
    {"expiry-wait", Rule::expiry_wait, Check::extension},         // 7: expiry does not wait for the frontier
    {"expiry-place", Rule::expiry_place, Check::expiry},          // 7: expiry is a plain DEL
    {"merge-expiry", Rule::merge_expiry, Check::revival},         // 7: a merge creates a key over an expired one
    {"own-join", Rule::own_join, Check::link},                    // 8: only known sites may deliver a join
    {"repeated-forget", Rule::repeated_forget, Check::link},      // 8: a forgotten site is removed at once
    {"unsent-list", Rule::unsent_list, Check::unsent},            // 4: SITE UNSENT begins at the own frontier
    {"all-answers", Rule::all_answers, Check::link},              // 9: a site uses a prefix once it has agreed
};

using Options = std::map<Bytes, std::uint64_t>;

std::uint64_t g_seed = 0;  // for a failed KEEL_CHECK

std::optional<Violation> run_seed(const Options& options, std::uint64_t seed, const Control* control, Counts& counts) {
    g_seed = seed;
    Run run{.random = Random{seed},
            .counts = counts,
            .without = control != nullptr ? control->rule : Rule::none,
            .uses_sorted_run = control == nullptr || control->fails != Check::equality,
            .is_short_of_memory = control == nullptr && seed % 4 == 3,
            .adds_prefixes = control == nullptr ? seed % 5 == 2 : control->rule == Rule::all_answers,
            .is_traced = options.at("--seed") != 0};
    try {
        World world{run};
        world.run_steps(static_cast<int>(options.at("--steps")));
        world.finish();
    } catch (const Violation& violation) {
        return violation;
    }
    return std::nullopt;
}

bool run_control(const Options& options, const Control& control) {
    Counts counts{};
    std::uint64_t runs = 0;
    std::uint64_t failed = 0;
    for (; runs < options.at("--seeds") && (failed == 0 || options.at("--rate") != 0); ++runs) {
        const auto violation = run_seed(options, options.at("--from") + runs, &control, counts);
        if (violation && violation->check == control.fails && failed++ == 0)
            fmt::print("seed {}: {}\n", g_seed, violation->what());
    }
    fmt::print("without {}, {} of {} seeds fail in the expected way\n", control.name, failed, runs);
    return failed != 0;
}

bool run_range(const Options& options) {
    constexpr std::uint64_t kSeedsForAllEvents = 500;
    Counts counts{};
    std::uint64_t failed = 0;
    for (std::uint64_t i = 0; i < options.at("--seeds"); ++i) {
        if (const auto violation = run_seed(options, options.at("--from") + i, nullptr, counts)) {
            fmt::print("seed {}: {}\n", g_seed, violation->what());
            ++failed;
        }
    }
    for (std::size_t i = 0; i < counts.size(); ++i) fmt::print("{:>10} {}\n", counts[i], kEvents[i]);
    const bool lacks_event = options.at("--seeds") >= kSeedsForAllEvents && std::ranges::count(counts, 0U) != 0;
    fmt::print("{} of {} seeds failed{}\n", failed, options.at("--seeds"),
               lacks_event ? ", and an event never occurred" : "");
    return failed == 0 && !lacks_event;
}

int run_program(int argc, char** argv) {
    Options options{{"--seeds", 500}, {"--from", 1}, {"--steps", 400}, {"--seed", 0}, {"--rate", 0}};
    const Control* control = nullptr;
    for (int i = 1; i < argc; i += 2) {
        const Bytes value = i + 1 < argc ? argv[i + 1] : "";
        const Control* const named = std::ranges::find(kControls, value, &Control::name);
        if (Bytes{argv[i]} == "--without" && named != std::end(kControls)) {
            control = named;
        } else if (options.contains(argv[i]) && !value.empty()) {
            options[argv[i]] = std::strtoull(argv[i + 1], nullptr, 10);
        } else {
            fmt::print(stderr, "unknown option or value: {} {}\n", argv[i], value);
            return 2;
        }
    }
    if (options["--seed"] != 0) {
        options["--from"] = options["--seed"];
        options["--seeds"] = 1;
    }
    set_check_hook([](const char* file, int line, const char* what) {
        fmt::print("seed {}: check failed at {}:{}: {}\n", g_seed, file, line, what);
        std::fflush(stdout);
    });
    return (control != nullptr ? run_control(options, *control) : run_range(options)) ? 0 : 1;
}

}  // namespace
}  // namespace keel::sites::sim

// NOLINTNEXTLINE(bugprone-exception-escape): an abort fails the test
int main(int argc, char** argv) { return keel::sites::sim::run_program(argc, argv); }
