// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/tdigest/tdigest.h"

#include <algorithm>
#include <unordered_map>

namespace keel::tdigest {

namespace {

// A merge of many sources compresses whenever it has gathered this many centroids, to bound its memory.
constexpr std::size_t kMaxGatheredCentroids = std::size_t{1} << 20;

struct RepeatedSource {
    const TDigest* digest;
    std::uint64_t times;
};

// A large merge reads a repeated source once, so that its work is bounded by the stored data. A small one keeps the
// copies apart, because its result may be exact.
std::vector<RepeatedSource> group_repeats(std::span<const TDigest* const> sources) {
    std::size_t centroids = 0;
    for (const TDigest* source : sources) centroids += source->count();
    std::vector<RepeatedSource> groups;
    std::unordered_map<const TDigest*, std::size_t> positions;
    for (const TDigest* source : sources) {
        std::size_t position = groups.size();
        if (centroids > kMaxGatheredCentroids) position = positions.try_emplace(source, position).first->second;
        if (position == groups.size()) groups.push_back({source, 0});
        ++groups[position].times;
    }
    return groups;
}

}  // namespace

bool TDigest::is_exact() const {
    // Leaves free slots, so that Redis can add to the saved value before it compresses.
    return weight() == count() && weight() + 1 < capacity_for(effective_compression());
}

void TDigest::add(std::span<double> values) {
    KEEL_CHECK(!values.empty());
    // Turns -0 into 0: their order would depend on the sorting algorithm.
    for (double& value : values) value += 0.0;
    std::sort(values.begin(), values.end());
    min_ = std::min(min_, values.front());
    max_ = std::max(max_, values.back());
    // compress() alone would always give a value to its left neighbor, and so bias the means upwards.
    centroids_.insert(is_exact() ? values : centroids_.absorb_into_nearest(values, effective_compression()));
    compress();
}

void TDigest::sort_and_assign(std::vector<Centroid> centroids) {
    std::stable_sort(centroids.begin(), centroids.end(),
                     [](const Centroid& a, const Centroid& b) { return a.mean < b.mean; });
    centroids_ = CentroidList{centroids};
}

void TDigest::compress() {
    if (is_exact()) return;
    centroids_.compress(effective_compression());
    ++compressions_;
}

TDigest TDigest::merge(std::span<const TDigest* const> sources, std::uint64_t compression) {
    TDigest merged{compression};
    std::vector<Centroid> gathered;
    const std::vector<RepeatedSource> groups = group_repeats(sources);
    for (const RepeatedSource& group : groups) {
        const TDigest& source = *group.digest;
        for (const CentroidList::Page& page : source.centroids_.pages()) {
            for (const auto& [mean, weight] : page.centroids) gathered.push_back({mean, weight * group.times});
        }
        merged.min_ = std::min(merged.min_, source.min_);
        merged.max_ = std::max(merged.max_, source.max_);
        const bool is_last = &group == &groups.back();
        if (!is_last && gathered.size() < kMaxGatheredCentroids) continue;
        merged.sort_and_assign(std::exchange(gathered, {}));
        merged.compress();
        if (!is_last) gathered = merged.centroids_.to_vector();
    }
    return merged;
}

}  // namespace keel::tdigest
