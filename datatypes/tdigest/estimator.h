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

// Construction takes one addition per centroid, and a query is a binary search. Queries need a non-empty digest.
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

    [[nodiscard]] std::size_t point_count() const { return 2 * digest_.count() + 2; }
    [[nodiscard]] Point point(std::size_t index) const;
    // The index of the first point that satisfies a monotonic predicate, or point_count().
    [[nodiscard]] std::size_t find_point(absl::FunctionRef<bool(Point)> predicate) const;

    const TDigest& digest_;
    // The rank at which each centroid starts. Empty for an exact digest, where it equals the index.
    absl::InlinedVector<std::uint64_t, 2 * kDefaultCompression> starts_;
};

// The mean of the observations that lie at least partly between two quantiles. The digest must not be empty.
[[nodiscard]] double trimmed_mean(const TDigest& digest, double low, double high);

}  // namespace keel::tdigest
