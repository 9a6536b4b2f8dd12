// SPDX-License-Identifier: BSD-3-Clause
//
// Queries on a t-digest. The sorted observations are laid out on an axis of ranks, where number i covers [i, i + 1).
// The estimate is the polyline from (0, min) to (weight, max) through two points for each centroid:
//
//     value                  ____/     a single observation is known exactly: a flat step of length 1
//       |          __..--o--'          a heavier centroid has both points at its middle
//       |  ____.--'
//       +------------------------ rank
#pragma once

#include <absl/container/inlined_vector.h>

#include "datatypes/tdigest/tdigest.h"

namespace keel::tdigest {

// Construction takes one addition per page, and a query reads one page. Queries need a non-empty digest.
class Estimator {
  public:
    explicit Estimator(const TDigest& digest);

    [[nodiscard]] const TDigest& digest() const { return digest_; }
    [[nodiscard]] double weight() const { return static_cast<double>(digest_.weight()); }
    [[nodiscard]] double value_at(double rank) const;
    // The number of smaller observations, plus half the number of equal ones.
    [[nodiscard]] double rank_of(double value) const;

  private:
    struct Point {
        double rank;
        double value;
    };

    struct Segment {
        Point left;
        Point right;
    };

    // Both points of the centroid that starts at this rank.
    [[nodiscard]] static Segment points_of(const Centroid& centroid, std::uint64_t start);
    // The first point that satisfies a monotonic predicate, and the one before it. Past the ends, the end points repeat.
    template <typename Predicate>
    [[nodiscard]] Segment find_segment(Predicate predicate) const;

    const TDigest& digest_;
    absl::InlinedVector<std::uint64_t, 16> page_starts_;  // ranks
};

// The mean of the observations that lie at least partly between two quantiles. The digest must not be empty.
[[nodiscard]] double trimmed_mean(const TDigest& digest, double low, double high);

}  // namespace keel::tdigest
