// SPDX-License-Identifier: BSD-3-Clause
//
// Adding to a t-digest. Replicas must compute the same bits, so this file uses no libm approximation and never adds to
// a floating-point product, which a compiler may turn into a fused multiply-add.
#include "datatypes/tdigest/tdigest.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <unordered_map>

namespace keel::tdigest {

namespace {

// A merge of many sources compresses whenever it has gathered this many centroids, to bound its memory.
constexpr std::size_t kMaxGatheredCentroids = std::size_t{1} << 20;

// The paper's scale function k2(q) = compression / Z * ln(q / (1 - q)), of which a centroid may span at most 1. That
// is, the odds q / (1 - q) may grow by a factor of exp(Z / compression) across it. With Z = 2 log2(total), k2 has a
// range of about 0.7 * compression. Any two neighbors span more than 1 after compression, which gives invariant 3.
class SizeLimit {
  public:
    SizeLimit(std::uint64_t compression, std::uint64_t total) {
        constexpr unsigned kSquarings = 10;  // exp(x) is close to (1 + x / 1024) ^ 1024
        const auto normalizer = static_cast<double>(2 * std::bit_width(total));
        growth_ = 1 + normalizer / static_cast<double>(std::min(compression, kMaxCompression) << kSquarings);
        for (unsigned i = 0; i < kSquarings; ++i) growth_ *= growth_;
    }

    // `before` and `after` are the weights on either side. The smallest and largest observations are never merged.
    [[nodiscard]] bool allows(std::uint64_t before, std::uint64_t weight, std::uint64_t after) const {
        return real(before + weight) * real(after + weight) <= growth_ * real(before) * real(after);
    }

  private:
    // The signed conversion is a single instruction.
    static double real(std::uint64_t weight) { return static_cast<double>(static_cast<std::int64_t>(weight)); }

    double growth_;
};

void absorb(Centroid& into, Centroid other) {
    into.weight += other.weight;
    into.mean = interpolate(into.mean, other.mean, static_cast<double>(other.weight), static_cast<double>(into.weight));
}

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

double interpolate(double from, double to, double part, double whole) {
    if (part == 0) return from;
    const double divisor = whole / part;
    const double distance = to - from;
    const double point = std::isfinite(distance) ? from + distance / divisor : from - from / divisor + to / divisor;
    return std::clamp(point, std::min(from, to), std::max(from, to));
}

bool TDigest::is_exact() const {
    // Leaves free slots, so that Redis can add to the saved value before it compresses.
    return weight_ == centroids_.size() && weight_ + 1 < capacity_for(std::min(compression_, kMaxCompression));
}

void TDigest::add(std::span<double> values) {
    KEEL_CHECK(!values.empty());
    // Turns -0 into 0: their order would depend on the sorting algorithm.
    for (double& value : values) value += 0.0;
    std::sort(values.begin(), values.end());
    min_ = std::min(min_, values.front());
    max_ = std::max(max_, values.back());
    insert(is_exact() ? values : absorb_into_nearest(values));
    compress();
}

// Gives each centroid the values that are nearest to it, if all of them fit, and returns the remaining values.
// compress() alone would always give a value to its left neighbor, and so bias the means upwards.
std::span<double> TDigest::absorb_into_nearest(std::span<double> sorted) {
    const SizeLimit limit{compression_, weight_};
    std::uint64_t before = 0;
    std::size_t next = 0;
    std::size_t remaining = 0;
    for (std::size_t i = 0; next < sorted.size(); before += centroids_[i++].weight) {
        Centroid& centroid = centroids_[i];
        const auto is_nearest = [&](double value) {
            return i + 1 == centroids_.size() ||
                   (value < centroids_[i + 1].mean && value - centroid.mean <= centroids_[i + 1].mean - value);
        };
        const std::size_t first = next;
        while (next < sorted.size() && is_nearest(sorted[next])) ++next;
        const std::span<const double> run = sorted.subspan(first, next - first);
        if (run.empty()) continue;
        if (limit.allows(before, centroid.weight + run.size(), weight_ - before - centroid.weight)) {
            for (const double value : run) absorb(centroid, {value, 1});
            weight_ += run.size();
        } else {
            for (const double value : run) sorted[remaining++] = value;
        }
    }
    return sorted.first(remaining);
}

// Merges from the back, so that each centroid moves once.
void TDigest::insert(std::span<const double> sorted) {
    centroids_.resize(centroids_.size() + sorted.size());
    auto unmoved_end = centroids_.end() - std::ssize(sorted);
    auto moved = centroids_.end();
    for (auto value = sorted.rbegin(); value != sorted.rend(); ++value) {
        const auto greater = std::partition_point(centroids_.begin(), unmoved_end,
                                                  [&](const Centroid& centroid) { return centroid.mean <= *value; });
        moved = std::move_backward(greater, unmoved_end, moved);
        *--moved = {*value, 1};
        unmoved_end = greater;
    }
    weight_ += sorted.size();
}

void TDigest::sort_centroids() {
    std::stable_sort(centroids_.begin(), centroids_.end(),
                     [](const Centroid& a, const Centroid& b) { return a.mean < b.mean; });
}

void TDigest::compress() {
    if (is_exact()) return;
    const SizeLimit limit{compression_, weight_};
    std::uint64_t before = 0;
    Centroid* last = centroids_.data();
    for (const Centroid next : centroids().subspan(1)) {
        const std::uint64_t joined = last->weight + next.weight;
        if (limit.allows(before, joined, weight_ - before - joined)) {
            absorb(*last, next);
        } else {
            before += last->weight;
            *++last = next;
        }
    }
    centroids_.resize(static_cast<std::size_t>(last - centroids_.data()) + 1);
    constexpr std::size_t kMaxOverallocation = 3;
    if (centroids_.capacity() > kMaxOverallocation * centroids_.size()) centroids_.shrink_to_fit();
    ++compressions_;
}

TDigest TDigest::merge(std::span<const TDigest* const> sources, std::uint64_t compression) {
    TDigest merged{compression};
    const std::vector<RepeatedSource> groups = group_repeats(sources);
    for (const RepeatedSource& group : groups) {
        const TDigest& source = *group.digest;
        for (const auto& [mean, weight] : source.centroids_) merged.centroids_.push_back({mean, weight * group.times});
        merged.weight_ += source.weight_ * group.times;
        merged.min_ = std::min(merged.min_, source.min_);
        merged.max_ = std::max(merged.max_, source.max_);
        if (&group == &groups.back() || merged.count() >= kMaxGatheredCentroids) {
            merged.sort_centroids();
            merged.compress();
        }
    }
    return merged;
}

}  // namespace keel::tdigest
