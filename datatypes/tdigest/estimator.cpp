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

Estimator::Estimator(const TDigest& digest) : digest_(digest), page_starts_(digest.centroids().pages().size()) {
    const CentroidList::Page* page = digest.centroids().pages().data();
    std::uint64_t rank = 0;
    for (std::uint64_t& start : page_starts_) {
        start = rank;
        rank += page++->weight;
    }
}

Estimator::Segment Estimator::points_of(const Centroid& centroid, std::uint64_t start) {
    if (centroid.weight == 1) {
        return {{static_cast<double>(start), centroid.mean}, {static_cast<double>(start + 1), centroid.mean}};
    }
    const Point middle{static_cast<double>(2 * start + centroid.weight) / 2, centroid.mean};
    return {middle, middle};
}

template <typename Predicate>
Estimator::Segment Estimator::find_segment(Predicate predicate) const {
    const std::span<const CentroidList::Page> pages = digest_.centroids().pages();
    const auto start_of = [&](const CentroidList::Page& page) {
        return page_starts_[static_cast<std::size_t>(&page - pages.data())];
    };
    const auto starts_before = [&](const CentroidList::Page& page) {
        return !predicate(points_of(page.centroids.front(), start_of(page)).left);
    };

    Point previous{0, digest_.min()};
    if (predicate(previous)) return {previous, previous};
    for (auto page = std::partition_point(pages.begin() + 1, pages.end(), starts_before) - 1; page != pages.end();
         ++page) {
        std::uint64_t start = start_of(*page);
        for (const Centroid& centroid : page->centroids) {
            const Segment points = points_of(centroid, start);
            if (predicate(points.right)) return predicate(points.left) ? Segment{previous, points.left} : points;
            previous = points.right;
            start += centroid.weight;
        }
    }
    const Point last{weight(), digest_.max()};
    return {predicate(last) ? previous : last, last};
}

double Estimator::value_at(double rank) const {
    if (rank < 1) return digest_.min();
    if (rank >= weight() - 1) return digest_.max();
    const auto [left, right] = find_segment([&](Point candidate) { return candidate.rank > rank; });
    return interpolate(left.value, right.value, rank - left.rank, right.rank - left.rank);
}

double Estimator::rank_of(double value) const {
    if (value < digest_.min()) return 0;
    if (value > digest_.max()) return weight();
    const auto [left, right] = find_segment([&](Point candidate) { return candidate.value > value; });
    if (left.value == value) {
        const Point first = find_segment([&](Point candidate) { return candidate.value >= value; }).right;
        return (first.rank + left.rank) / 2;
    }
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
    for (const CentroidList::Page& page : digest.centroids().pages()) {
        for (const Centroid& centroid : page.centroids) {
            const double end = start + static_cast<double>(centroid.weight);
            const double included = std::min(end, to) - std::max(start, from);
            // An explicit fma rounds the same on every platform.
            if (included > 0) sum = std::fma(centroid.mean * scale, included, sum);
            start = end;
        }
    }
    return std::clamp(sum / (to - from) / scale, digest.min(), digest.max());
}

}  // namespace keel::tdigest
