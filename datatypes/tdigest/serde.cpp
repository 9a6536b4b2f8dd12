// SPDX-License-Identifier: BSD-3-Clause
//
// The RDB format of a t-digest, `TDIS-TYPE` version 0 (u: number, d: double):
//
//     d compression, min, max | u capacity, n, 0, compressions | d weight, 0 | n d means | n d weights
//
// The zeros are the count and the weight of unmerged observations: Redis compresses before it saves.
#include <algorithm>
#include <bit>
#include <cmath>

#include "datatypes/extension/extension.h"
#include "datatypes/tdigest/families.h"
#include "datatypes/tdigest/tdigest.h"

namespace keel::tdigest {

namespace {

constexpr Bytes kModuleNames[] = {"TDIS-TYPE"};
constexpr unsigned kFormatVersion = 0;
constexpr ErrorText kCorrupt{"a t-digest is corrupt"};
constexpr ErrorText kTooLarge{"a weight or the compression of a t-digest exceeds 2^53"};

Result<std::uint64_t> load_whole_double(ModuleLoader& in) {
    KEEL_TRY(const double value, in.real());
    if (value < 0 || value != std::floor(value)) return kCorrupt;
    if (value > static_cast<double>(kMaxStoredInteger)) return kTooLarge;
    return static_cast<std::uint64_t>(value);
}

}  // namespace

constinit const TypeOps kOps = extension::default_ops<TDigest>(kModuleNames);

Steps TDigest::hash_content(HashChain& chain) const {
    chain.add(compression_).add(std::bit_cast<std::uint64_t>(min_)).add(std::bit_cast<std::uint64_t>(max_));
    StepMeter meter;
    for (const Centroid& centroid : centroids_) {
        chain.add(std::bit_cast<std::uint64_t>(centroid.mean)).add(centroid.weight);
        if (meter.add(sizeof(centroid))) co_await kEndOfStep;
    }
}

Steps TDigest::save(Saver& saver) const {
    ModuleSaver out{saver, kModuleNames[0], kFormatVersion};
    out.real(static_cast<double>(compression_));
    out.real(min_);
    out.real(max_);
    out.number(capacity());
    out.number(count());
    out.number(0);
    out.number(is_exact() && !empty() ? 1 : compressions_);  // Redis counts the one before saving
    out.real(static_cast<double>(weight_));
    out.real(0);
    StepMeter meter;
    for (std::size_t i = 0; i < 2 * count(); ++i) {
        out.real(i < count() ? centroids_[i].mean : static_cast<double>(centroids_[i - count()].weight));
        if (meter.add(sizeof(double))) co_await kEndOfStep;
    }
    out.end();
}

Result<std::unique_ptr<TDigest>> TDigest::load(ModuleLoader& in) {
    if (in.version() != kFormatVersion) return in.unsupported_version();
    KEEL_TRY(const std::uint64_t compression, load_whole_double(in));
    KEEL_TRY(const double min, in.real());
    KEEL_TRY(const double max, in.real());
    KEEL_TRY(const std::uint64_t capacity, in.number());
    KEEL_TRY(const std::uint64_t count, in.count(2 * sizeof(double)));
    KEEL_TRY(const std::uint64_t unmerged_count, in.number());
    KEEL_TRY(const std::uint64_t compressions, in.number());
    KEEL_TRY(const std::uint64_t weight, load_whole_double(in));
    KEEL_TRY(const double unmerged_weight, in.real());
    if (compression == 0 || count > std::min(capacity, capacity_for(compression))) return kCorrupt;
    if (unmerged_count != 0 || unmerged_weight != 0) return kCorrupt;

    auto digest = std::make_unique<TDigest>(compression);
    if (count > 0) {
        if (!std::isfinite(min) || !std::isfinite(max) || min > max) return kCorrupt;
        digest->min_ = min;
        digest->max_ = max;
        KEEL_TRY(digest->load_centroids(in, count));
    }
    if (digest->weight_ != weight) return kCorrupt;
    if (!digest->is_exact()) digest->compressions_ = compressions;
    return digest;
}

// Another server's rounding or overflow may leave a mean out of order or out of range. That is repaired, not refused.
Status TDigest::load_centroids(ModuleLoader& in, std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i) {
        KEEL_TRY(const double mean, in.real());
        if (std::isnan(mean)) return kCorrupt;
        centroids_.push_back({std::clamp(mean, min_, max_), 0});
    }
    for (Centroid& centroid : centroids_) {
        KEEL_TRY(centroid.weight, load_whole_double(in));
        weight_ += centroid.weight;
        if (centroid.weight == 0 || weight_ > kMaxWeight) return kCorrupt;
    }
    sort_centroids();
    return {};
}

}  // namespace keel::tdigest
