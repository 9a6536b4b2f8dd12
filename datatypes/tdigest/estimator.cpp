// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/tdigest/estimator.h"

#include <algorithm>
#include <cmath>

namespace keel::tdigest {

namespace {

// A power of two that keeps the sum of all observations from overflowing.
double overflow_scale(const TDigest& digest) {
    constexpr double kScale = 0.25 / static_cast<double>(kMaxWeight);
    return std::max(-digest.min(), digest.max()) > std::numeric_limits<double>::max() * kScale ? kScale : 1;
}

}  // namespace

Estimator::Estimator(const TDigest& digest) : digest_(digest), starts_(digest.is_exact() ? 0 : digest.count()) {
    const Centroid* centroid = digest.centroids().data();
    std::uint64_t rank = 0;
    for (std::uint64_t& start : starts_) {
        start = rank;
        rank += centroid++->weight;
    }
}

Estimator::Point Estimator::point(std::size_t index) const {
    if (index == 0) return {0, digest_.min()};
    if (index == point_count() - 1) return {weight(), digest_.max()};
    const std::size_t position = (index - 1) / 2;
    const Centroid& centroid = digest_.centroids()[position];
    const std::uint64_t start = starts_.empty() ? position : starts_[position];
    if (centroid.weight == 1) return {static_cast<double>(start + (index - 1) % 2), centroid.mean};
    return {static_cast<double>(2 * start + centroid.weight) / 2, centroid.mean};
}

std::size_t Estimator::find_point(absl::FunctionRef<bool(Point)> predicate) const {
    std::size_t low = 0;
    for (std::size_t high = point_count(); low < high;) {
        const std::size_t middle = (low + high) / 2;
        if (predicate(point(middle))) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

double Estimator::value_at(double rank) const {
    if (rank < 1) return digest_.min();
    if (rank >= weight() - 1) return digest_.max();
    const std::size_t above = find_point([&](Point candidate) { return candidate.rank > rank; });
    const Point left = point(above - 1);
    const Point right = point(above);
    return interpolate(left.value, right.value, rank - left.rank, right.rank - left.rank);
}

double Estimator::rank_of(double value) const {
    if (value < digest_.min()) return 0;
    if (value > digest_.max()) return weight();
    const std::size_t above = find_point([&](Point candidate) { return candidate.value > value; });
    const Point left = point(above - 1);
    if (left.value == value) {
        const Point first = point(find_point([&](Point candidate) { return candidate.value >= value; }));
        return (first.rank + left.rank) / 2;
    }
    const Point right = point(above);
    const double divisor = std::isfinite(right.value - left.value) ? 1 : 2;
    const double origin = left.value / divisor;
    return interpolate(left.rank, right.rank, value / divisor - origin, right.value / divisor - origin);
}

double trimmed_mean(const TDigest& digest, double low, double high) {
    const auto total = static_cast<double>(digest.weight());
    const double from = std::min(std::floor(low * total), total - 1);
    const double to = std::max(std::ceil(high * total), from + 1);
    const double scale = overflow_scale(digest);
    double sum = 0;
    double start = 0;
    for (const Centroid& centroid : digest.centroids()) {
        const double end = start + static_cast<double>(centroid.weight);
        const double included = std::min(end, to) - std::max(start, from);
        // An explicit fma rounds the same on every platform.
        if (included > 0) sum = std::fma(centroid.mean * scale, included, sum);
        start = end;
    }
    return std::clamp(sum / (to - from) / scale, digest.min(), digest.max());
}

}  // namespace keel::tdigest
