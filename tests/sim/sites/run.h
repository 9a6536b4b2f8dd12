// SPDX-License-Identifier: BSD-3-Clause
//
// What all parts of one simulated run share: the seed's random numbers, the time, the disabled rule and the counts.
#pragma once

#include <fmt/core.h>

#include <array>
#include <stdexcept>
#include <string>
#include <vector>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"

namespace keel::sites::sim {

// The harness breaks these, so the product has no switches for them. main.cpp describes each.
enum class Rule : std::uint8_t {
    none,
    hybrid_clock,
    durable,
    relay,
    restarts,
    current_report,
    stable_journal,
    stable_history,
    stamp_order,
    late_clear,
    wrapping,
    lasting_ttl,
    creation_ttl,
    expiry_record,
    expiry_wait,
    expiry_place,
    merge_expiry,
    repeated_forget,
    own_join,
    unsent_list,
    all_answers,
};

// The invariants in world.h.
enum class Check : std::uint8_t {
    sorted_run,
    causality,
    extension,
    expiry,
    revival,
    conflict,
    link,
    equality,
    cleanup,
    load,
    unsent,
    rejoin,
    prefixes
};

struct Violation : std::runtime_error {
    Violation(Check failed, const std::string& text) : std::runtime_error(text), check(failed) {}
    Check check;
};

// A range of seeds must reach each of these.
inline constexpr auto kEvents = std::to_array<Bytes>({"groups of 2",
                                                      "groups of 8",
                                                      "keys before the group",
                                                      "string changes",
                                                      "hash changes",
                                                      "set changes",
                                                      "sorted set changes",
                                                      "increments",
                                                      "deletions",
                                                      "TTL changes",
                                                      "transactions",
                                                      "comparisons",
                                                      "late changes",
                                                      "merges over another type",
                                                      "overflows",
                                                      "conflicts",
                                                      "writes lost to a TTL",
                                                      "background expiries",
                                                      "expiries before a write",
                                                      "expiries before a merge",
                                                      "keys withdrawn for memory",
                                                      "writes listed as unsent",
                                                      "sites told to rejoin",
                                                      "keys back after an extension",
                                                      "relayed records",
                                                      "duplicates",
                                                      "clock jumps",
                                                      "links paused by skew",
                                                      "partitions",
                                                      "reconnects",
                                                      "failovers",
                                                      "power losses",
                                                      "lost records",
                                                      "rewrites",
                                                      "garbage collections",
                                                      "spilled chunks read",
                                                      "spilled chunks sent whole",
                                                      "writes refused by a full journal",
                                                      "joins",
                                                      "concurrent joins",
                                                      "joins with the same name",
                                                      "interrupted joins",
                                                      "joins learned from the joiner",
                                                      "removals",
                                                      "concurrent removals",
                                                      "mutual removals",
                                                      "prefixes added",
                                                      "objections to a prefix",
                                                      "restores",
                                                      "links stopped after a restore",
                                                      "equal pairs after the faults"});
using Counts = std::array<std::uint64_t, kEvents.size()>;

// An unknown name does not compile.
struct Event {
    consteval Event(const char* name) {
        while (kEvents.at(index) != name) ++index;
    }
    std::size_t index = 0;
};

struct Run {
    void count(Event event, std::uint64_t times = 1) { counts[event.index] += times; }
    int below(int bound) { return static_cast<int>(random.below(static_cast<std::uint64_t>(bound))); }
    bool one_in(int times) { return below(times) == 0; }
    auto& pick(auto& items) { return items[random.below(std::size(items))]; }
    template <typename... Args>
    void trace(fmt::format_string<Args...> format, Args&&... args) const {
        if (is_traced) fmt::print("{} {}\n", now_ms, fmt::format(format, std::forward<Args>(args)...));
    }

    Random random;
    Counts& counts;
    Rule without = Rule::none;
    bool uses_sorted_run = true;
    bool is_short_of_memory = false;
    bool adds_prefixes = false;
    bool is_traced = false;
    std::vector<std::string> restored{};  // names of sites
    UnixMs now_ms = 1'000'000;
};

}  // namespace keel::sites::sim
