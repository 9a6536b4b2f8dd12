// SPDX-License-Identifier: BSD-3-Clause
#include "conf/compaction_policy.h"

#include <algorithm>

#include "protocol/base/number.h"

namespace keel {

namespace {

constexpr std::size_t kMaxDefaultRules = 256;
constexpr ErrorText kBadDefaultRule{
    "argument must be up to 256 rules aggregator:bucket:retention[:alignment], such as max:1M:1h;avg:1h:30d"};

// Must agree with datatypes/timeseries/aggregation/summary.h.
constexpr Bytes kPolicyAggregators[] = {"MIN",   "MAX",   "SUM",   "AVG",   "COUNT", "FIRST",    "LAST",    "RANGE",
                                        "STD.P", "STD.S", "VAR.P", "VAR.S", "TWA",   "COUNTNAN", "COUNTALL"};

struct PolicyUnit {
    Bytes letters;
    std::int64_t ms;
};
constexpr PolicyUnit kPolicyUnits[] = {{"m", 1}, {"sS", 1000}, {"M", 60'000}, {"hH", 3'600'000}, {"dD", 86'400'000}};

Bytes take_policy_field(Bytes& text, char separator) {
    const Bytes taken = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(taken.size() + 1, text.size()));
    return taken;
}

Result<std::int64_t> parse_policy_duration(Bytes text) {
    const auto count = parse_integer(text.substr(0, text.size() - 1));
    if (!count || *count < 0) return kBadDefaultRule;
    for (const PolicyUnit& unit : kPolicyUnits) {
        if (unit.letters.find(text.back()) == Bytes::npos) continue;
        if (const auto ms = mul_checked(*count, unit.ms)) return *ms;
    }
    return kBadDefaultRule;
}

Result<DefaultRule> parse_default_rule(Bytes text) {
    DefaultRule rule{upper(take_policy_field(text, ':'))};
    KEEL_TRY(rule.bucket_ms, parse_policy_duration(take_policy_field(text, ':')));
    KEEL_TRY(rule.retention_ms, parse_policy_duration(take_policy_field(text, ':')));
    if (!text.empty()) {
        KEEL_TRY(rule.alignment_ms, parse_policy_duration(text));
    }
    if (rule.bucket_ms == 0 || std::ranges::count(kPolicyAggregators, Bytes{rule.aggregator}) == 0)
        return kBadDefaultRule;
    return rule;
}

}  // namespace

Result<std::vector<DefaultRule>> parse_compaction_policy(Bytes text) {
    std::vector<DefaultRule> rules;
    while (!text.empty()) {
        if (rules.size() == kMaxDefaultRules) return kBadDefaultRule;
        KEEL_TRY(DefaultRule rule, parse_default_rule(take_policy_field(text, ';')));
        rules.push_back(std::move(rule));
    }
    return rules;
}

}  // namespace keel
