// SPDX-License-Identifier: BSD-3-Clause
//
// keel_cluster_scale [--nodes N] [--timeout MS] [--freeze 1] [--seeds N] [--max-idle-bytes N] [--max-recovery-ms N]
//
// Forms a simulated cluster, and fails a fifth of its primaries (cluster_scale.h). Prints simulated times and the traffic
// that a node sends, as means of the seeds. Fails if the cluster does not recover, or a mean is above its limit.
#include <fmt/core.h>

#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>

#include "protocol/base/log.h"
#include "tests/sim/scale/cluster_scale.h"

int main(int argc, char** argv) {
    using keel::sim::ScalePhase;
    std::map<std::string, std::int64_t> options{{"--nodes", 1000}, {"--timeout", 15'000},   {"--freeze", 0},
                                                {"--seeds", 1},    {"--max-idle-bytes", 0}, {"--max-recovery-ms", 0}};
    for (int i = 1; i < argc; i += 2) {
        const auto option = options.find(argv[i]);
        if (option == options.end() || i + 1 == argc) {
            fmt::print(stderr, "unknown option or missing value: {}\n", argv[i]);
            return 2;
        }
        option->second = std::strtoll(argv[i + 1], nullptr, 10);
    }
    if (options["--nodes"] < 6 || options["--nodes"] > 16'384 || options["--timeout"] < 1 || options["--seeds"] < 1) {
        fmt::print(stderr, "--nodes must be from 6 to 16384, and --timeout and --seeds at least 1\n");
        return 2;
    }
    keel::log_level(keel::LogLevel::nothing);
    const keel::sim::ScalePlan plan{.nodes = static_cast<int>(options["--nodes"]),
                                    .node_timeout_ms = options["--timeout"],
                                    .freezes = options["--freeze"] != 0};
    const auto add = [seeds = static_cast<double>(options["--seeds"])](ScalePhase& mean, const ScalePhase& one) {
        mean.seconds += one.seconds / seeds;
        mean.bytes_per_node += one.bytes_per_node / seeds;
        mean.messages_per_node += one.messages_per_node / seeds;
    };
    keel::sim::ScaleResult mean;
    for (std::int64_t seed = 1; seed <= options["--seeds"]; ++seed) {
        const keel::sim::ScaleResult result = keel::sim::run_at_scale(static_cast<std::uint64_t>(seed), plan);
        if (!result.error.empty()) {
            fmt::print("seed {}: {}\n", seed, result.error);
            return 1;
        }
        add(mean.formation, result.formation);
        add(mean.idle, result.idle);
        add(mean.recovery, result.recovery);
    }
    const auto print = [](const char* name, const ScalePhase& phase) {
        fmt::print("{:<10}{:7.2f} s {:12.0f} bytes/node {:10.0f} bytes/node/s {:8.1f} messages/node/s\n", name,
                   phase.seconds, phase.bytes_per_node, phase.bytes_per_node / phase.seconds,
                   phase.messages_per_node / phase.seconds);
    };
    print("formation", mean.formation);
    print("idle", mean.idle);
    print("recovery", mean.recovery);
    const auto exceeds = [&](const char* option, double value) {
        const bool is_above = options[option] != 0 && value > static_cast<double>(options[option]);
        if (is_above) fmt::print("{:.0f} is above {}\n", value, option);
        return is_above;
    };
    return exceeds("--max-idle-bytes", mean.idle.bytes_per_node / mean.idle.seconds) ||
                   exceeds("--max-recovery-ms", mean.recovery.seconds * 1000)
               ? 1
               : 0;
}
