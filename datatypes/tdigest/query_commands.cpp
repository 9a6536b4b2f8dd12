// SPDX-License-Identifier: BSD-3-Clause
//
// The TDIGEST commands that read. Six of them map each argument to an estimate, and share estimate_each().
#include <cmath>

#include "datatypes/extension/sketch_commands.h"
#include "datatypes/tdigest/commands.h"
#include "datatypes/tdigest/estimator.h"

namespace keel::tdigest {

namespace {

constexpr ErrorText kBadQuantile{"ERR T-Digest: error parsing quantile"};
constexpr ErrorText kQuantileOutOfRange{"ERR T-Digest: quantile should be in [0,1]"};
constexpr ErrorText kBadCdf{"ERR T-Digest: error parsing cdf"};
constexpr ErrorText kBadValue{"ERR T-Digest: error parsing value"};
constexpr ErrorText kBadRank{"ERR T-Digest: error parsing rank"};
constexpr ErrorText kNegativeRank{"ERR T-Digest: rank needs to be non negative"};
constexpr ErrorText kBadLowCut{"ERR T-Digest: error parsing low_cut_percentile"};
constexpr ErrorText kBadHighCut{"ERR T-Digest: error parsing high_cut_percentile"};
constexpr ErrorText kCutOutOfRange{"ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]"};
constexpr ErrorText kCutsOutOfOrder{"ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile"};

constexpr double kNoEstimate = std::numeric_limits<double>::quiet_NaN();
constexpr double kPastLastRank = std::numeric_limits<double>::infinity();
constexpr std::int64_t kBeforeFirstRank = -1;
constexpr std::int64_t kRankInEmptyDigest = -2;

Result<const TDigest*> read_digest(Context& cx) {
    return sketch::require(extension::read<TDigest>(cx, cx.next_key()), kMissingKey);
}

bool is_fraction(double value) { return value >= 0 && value <= 1; }

template <const ErrorText& kIfInvalid>
Result<double> parse_value(Bytes text) {
    const std::optional<double> value = parse_double(text);
    if (!value) return kIfInvalid;
    return *value;
}

Result<double> parse_quantile(Bytes text) {
    KEEL_TRY(const double quantile, parse_value<kBadQuantile>(text));
    if (!is_fraction(quantile)) return kQuantileOutOfRange;
    return quantile;
}

// Returns the middle of the observation on the estimator's axis.
Result<double> parse_rank(Bytes text) {
    const std::optional<std::int64_t> rank = parse_integer(text);
    if (!rank) return kBadRank;
    if (*rank < 0) return kNegativeRank;
    return static_cast<double>(*rank) + 0.5;
}

// Rounds halves down, so that the middle of an observation gives its own rank.
std::int64_t whole_rank(double rank) { return static_cast<std::int64_t>(std::ceil(rank - 0.5)); }

// `estimate` returns a double or an integer rank.
template <typename Estimate>
Status estimate_each(Context& cx, NumberParser parse, Estimate estimate) {
    KEEL_TRY(const TDigest* const digest, read_digest(cx));
    KEEL_TRY(const Numbers arguments, parse_numbers(cx.args.rest(), parse));
    const Estimator estimator{*digest};
    cx.reply().array(arguments.size());
    for (const double argument : arguments) {
        if constexpr (std::is_integral_v<decltype(estimate(estimator, argument))>) {
            cx.reply().integer(digest->empty() ? kRankInEmptyDigest : estimate(estimator, argument));
        } else {
            cx.reply().number(digest->empty() ? kNoEstimate : estimate(estimator, argument));
        }
    }
    return {};
}

// TDIGEST.QUANTILE key quantile [quantile ...]
Status tdigest_quantile(Context& cx) {
    return estimate_each(cx, parse_quantile, [](const Estimator& estimator, double quantile) {
        return estimator.value_at(quantile * estimator.weight());
    });
}

// TDIGEST.CDF key value [value ...]
Status tdigest_cdf(Context& cx) {
    return estimate_each(cx, parse_value<kBadCdf>, [](const Estimator& estimator, double value) {
        return estimator.rank_of(value) / estimator.weight();
    });
}

// TDIGEST.RANK key value [value ...]
Status tdigest_rank(Context& cx) {
    return estimate_each(cx, parse_value<kBadValue>, [](const Estimator& estimator, double value) {
        return value < estimator.digest().min() ? kBeforeFirstRank : whole_rank(estimator.rank_of(value));
    });
}

// TDIGEST.REVRANK key value [value ...]
Status tdigest_revrank(Context& cx) {
    return estimate_each(cx, parse_value<kBadValue>, [](const Estimator& estimator, double value) {
        if (value > estimator.digest().max()) return kBeforeFirstRank;
        return whole_rank(estimator.weight() - estimator.rank_of(value));
    });
}

// TDIGEST.BYRANK key rank [rank ...]
Status tdigest_byrank(Context& cx) {
    return estimate_each(cx, parse_rank, [](const Estimator& estimator, double rank) {
        return rank > estimator.weight() ? kPastLastRank : estimator.value_at(rank);
    });
}

// TDIGEST.BYREVRANK key rank [rank ...]
Status tdigest_byrevrank(Context& cx) {
    return estimate_each(cx, parse_rank, [](const Estimator& estimator, double rank) {
        return rank > estimator.weight() ? -kPastLastRank : estimator.value_at(estimator.weight() - rank);
    });
}

// TDIGEST.MIN key, TDIGEST.MAX key
template <double (TDigest::*kExtreme)() const>
Status tdigest_extreme(Context& cx) {
    KEEL_TRY(const TDigest* const digest, read_digest(cx));
    cx.reply().number(digest->empty() ? kNoEstimate : (digest->*kExtreme)());
    return {};
}

// TDIGEST.TRIMMED_MEAN key low high
Status tdigest_trimmed_mean(Context& cx) {
    KEEL_TRY(const TDigest* const digest, read_digest(cx));
    KEEL_TRY(const double low, parse_value<kBadLowCut>(cx.args.next<Bytes>()));
    KEEL_TRY(const double high, parse_value<kBadHighCut>(cx.args.next<Bytes>()));
    if (!is_fraction(low) || !is_fraction(high)) return kCutOutOfRange;
    if (low >= high) return kCutsOutOfOrder;
    cx.reply().number(digest->empty() ? kNoEstimate : trimmed_mean(*digest, low, high));
    return {};
}

// TDIGEST.INFO key
Status tdigest_info(Context& cx) {
    KEEL_TRY(const TDigest* const digest, read_digest(cx));
    const std::uint64_t unmerged = digest->is_exact() ? digest->weight() : 0;
    sketch::reply_info(cx.reply(), {{"Compression", digest->compression()},
                                    {"Capacity", digest->capacity()},
                                    {"Merged nodes", digest->count() - unmerged},
                                    {"Unmerged nodes", unmerged},
                                    {"Merged weight", digest->weight() - unmerged},
                                    {"Unmerged weight", unmerged},
                                    {"Observations", digest->weight()},
                                    {"Total compressions", digest->compressions()},
                                    {"Memory usage", digest->memory()}});
    return {};
}

constexpr Bytes kEstimateComplexity = "O(C + N log C) for compression C and N arguments";

constexpr CommandSpec kQueryRows[] = {
    {.name = "tdigest.quantile",
     .run = tdigest_quantile,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the values at quantiles of a t-digest.",
     .syntax = "key quantile:double [quantile:double ...]"},
    {.name = "tdigest.cdf",
     .run = tdigest_cdf,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the fraction of observations below each value.",
     .syntax = "key value:double [value:double ...]"},
    {.name = "tdigest.rank",
     .run = tdigest_rank,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the number of observations below each value.",
     .syntax = "key value:double [value:double ...]"},
    {.name = "tdigest.revrank",
     .run = tdigest_revrank,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the number of observations above each value.",
     .syntax = "key value:double [value:double ...]"},
    {.name = "tdigest.byrank",
     .run = tdigest_byrank,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the values at ranks, counted from the smallest observation.",
     .syntax = "key rank:integer [rank:integer ...]"},
    {.name = "tdigest.byrevrank",
     .run = tdigest_byrevrank,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = kEstimateComplexity,
     .summary = "Estimates the values at ranks, counted from the largest observation.",
     .syntax = "key rank:integer [rank:integer ...]"},
    {.name = "tdigest.min",
     .run = tdigest_extreme<&TDigest::min>,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the smallest observation of a t-digest.",
     .syntax = "key"},
    {.name = "tdigest.max",
     .run = tdigest_extreme<&TDigest::max>,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the largest observation of a t-digest.",
     .syntax = "key"},
    {.name = "tdigest.trimmed_mean",
     .run = tdigest_trimmed_mean,
     .arity = exactly(4),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = "O(C) for compression C",
     .summary = "Estimates the mean of the observations between two quantiles.",
     .syntax = "key low-quantile:double high-quantile:double"},
    {.name = "tdigest.info",
     .run = tdigest_info,
     .arity = exactly(2),
     .flags = Flag::readonly,
     .categories = Category::tdigest,
     .keys = one_key(Use::read),
     .group = Group::tdigest,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the parameters and statistics of a t-digest.",
     .syntax = "key"},
};

}  // namespace

void add_query_commands(Registry& registry) { registry.add(kQueryRows); }

}  // namespace keel::tdigest
