// SPDX-License-Identifier: BSD-3-Clause
//
// Compaction rules, as their source series stores them.
//
//     raw --direct rule--> hours --chained rule--> days --chained rule--> months
//
// A direct rule reads the samples of its source. A chained rule keeps its own inputs, one for each bucket of the rule
// before it, so it does not depend on the retention of its source.
//
// Invariants:
//   1. A link is valid only while both ends name each other. Removing a key therefore needs no hook.
//   2. The state of a rule does not depend on whether its link is valid, so the two ends can be restored in any order.
//   3. The destinations of a series are distinct.
//   4. No result depends on a RuleCache, which is not saved.
//
// Not here: the algorithms (rules/).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/timeseries/aggregation/bucketing.h"
#include "datatypes/timeseries/aggregation/summary.h"
#include "datatypes/timeseries/samples.h"
#include "protocol/base/size_class.h"

namespace keel::timeseries {

inline constexpr std::size_t kMaxChainRules = 8;
inline constexpr std::size_t kMaxRulesPerSeries = 256;

struct RuleCache {
    struct Part {
        Timestamp start;
        Summary summary;
    };
    // Parts of recently corrected buckets, by their last timestamp (rules/summarize.h).
    std::map<Timestamp, Part> parts;
    struct Prefix {
        Timestamp last;
        Summary summary;
    };
    // The samples from `prefix_start` up to some recent ones, in order of time.
    Timestamp prefix_start = 0;
    std::vector<Prefix> prefixes;
    // The oldest bucket that can still change, and the oldest timestamp needed to correct it.
    Bucket oldest{0, -1};
    Timestamp needed_from = 0;

    [[nodiscard]] std::size_t memory() const {
        return parts.size() * map_node_size<decltype(parts)>() + vector_allocation_size(prefixes);
    }

    // The inputs in this range have changed.
    void invalidate(Timestamp from, Timestamp to) {
        for (auto part = parts.lower_bound(from); part != parts.end() && part->second.start <= to;)
            part = parts.erase(part);
        while (!prefixes.empty() && prefix_start <= to && from <= prefixes.back().last) prefixes.pop_back();
    }
};

struct Rule {
    std::string destination;
    Aggregator aggregator = Aggregator::avg;
    Bucketing bucketing{};
    // The newest bucket, which the destination does not have yet.
    std::optional<Bucket> open{};
    Summary state{};
    // Chained rules: a column for each number of a PackedState. All have the same timestamps.
    std::vector<Samples> inputs{};
    // Chained rules: changes of earlier inputs are ignored.
    Timestamp settled_before = 0;
    RuleCache cache{};

    [[nodiscard]] bool is_chained() const { return !inputs.empty(); }
    [[nodiscard]] bool is_open(const Bucket& bucket) const { return open && open->start == bucket.start; }
};

struct Links {
    std::optional<std::string> source;
    std::vector<Rule> rules;
};

}  // namespace keel::timeseries
