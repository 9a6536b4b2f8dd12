// SPDX-License-Identifier: BSD-3-Clause
//
// The RDB format of a t-digest, `TDIS-TYPE` version 0 (u: number, d: double):
//
//     d compression, min, max | u capacity, n, 0, compressions | d weight, 0 | n d means | n d weights
//
// The zeros are the count and the weight of unmerged observations, whose values the format omits. Redis compresses
// before it saves, but leaves a single observation unmerged. Its value is then known only from min and max.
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
    for (const CentroidList::Page& page : centroids_.pages()) {
        for (const Centroid& centroid : page.centroids) {
            chain.add(std::bit_cast<std::uint64_t>(centroid.mean)).add(centroid.weight);
            if (meter.add(sizeof(centroid))) co_await kEndOfStep;
        }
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
    out.real(static_cast<double>(weight()));
    out.real(0);
    StepMeter meter;
    for (int column = 0; column < 2; ++column) {
        for (const CentroidList::Page& page : centroids_.pages()) {
            for (const Centroid& centroid : page.centroids) {
                out.real(column == 0 ? centroid.mean : static_cast<double>(centroid.weight));
                if (meter.add(sizeof(double))) co_await kEndOfStep;
            }
        }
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
    KEEL_TRY(const std::uint64_t unmerged_weight, load_whole_double(in));
    if (compression == 0 ||
        count > std::min<std::uint64_t>({capacity, capacity_for(compression), CentroidList::kMaxSize}))
        return kCorrupt;
    if ((unmerged_count == 0) != (unmerged_weight == 0)) return kCorrupt;
    const std::uint64_t total = weight + unmerged_weight;
    if (total > kMaxWeight) return kTooLarge;

    auto digest = std::make_unique<TDigest>(compression);
    if (count > 0 || total > 0) {
        if (total == 0 || std::isnan(min) || std::isnan(max) || min > max) return kCorrupt;
        constexpr double kLargest = std::numeric_limits<double>::max();
        digest->min_ = std::clamp(min, -kLargest, kLargest);
        digest->max_ = std::clamp(max, -kLargest, kLargest);
        KEEL_TRY(digest->load_centroids(in, count));
    }
    // A server that has loaded a single observation may keep counting it without having a centroid for it.
    if (digest->weight() != weight && digest->weight() + 1 != weight) return kCorrupt;
    digest->restore_omitted(total - digest->weight());
    if (!digest->is_exact()) digest->compressions_ = compressions;
    return digest;
}

// Another server's rounding or overflow may leave a mean out of order, out of range or NaN. That is repaired.
Status TDigest::load_centroids(ModuleLoader& in, std::uint64_t count) {
    std::vector<Centroid> centroids;
    for (std::uint64_t i = 0; i < count; ++i) {
        KEEL_TRY(const double mean, in.real());
        const double previous = centroids.empty() ? min_ : centroids.back().mean;
        centroids.push_back({std::isnan(mean) ? previous : std::clamp(mean, min_, max_), 0});
    }
    std::uint64_t total = 0;
    for (Centroid& centroid : centroids) {
        KEEL_TRY(centroid.weight, load_whole_double(in));
        total += centroid.weight;
        if (total > kMaxWeight) return kCorrupt;
    }
    std::erase_if(centroids, [](const Centroid& centroid) { return centroid.weight == 0; });
    sort_and_assign(std::move(centroids));
    return {};
}

// Adds observations that the file only counts. An extreme without a centroid is one of them. The values of any others
// are unknown: they join the middle centroid.
void TDigest::restore_omitted(std::uint64_t weight) {
    for (const double extreme : {min_, max_}) {
        const auto pages = centroids_.pages();
        const bool is_stored = !empty() && pages.front().centroids.front().mean <= extreme &&
                               extreme <= pages.back().centroids.back().mean;
        if (weight == 0 || is_stored || count() == capacity()) continue;
        centroids_.insert({&extreme, 1});
        --weight;
    }
    if (weight == 0) return;
    std::vector<Centroid> centroids = centroids_.to_vector();
    centroids[count() / 2].weight += weight;
    centroids_ = CentroidList{centroids};
}

}  // namespace keel::tdigest
