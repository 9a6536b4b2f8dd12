// SPDX-License-Identifier: BSD-3-Clause
//
// A merging t-digest (Dunning and Ertl, "Computing Extremely Accurate Quantiles Using t-Digests"): a distribution
// summarized by centroids, which are heavy near the median and light in the tails.
//
// Invariants:
//   1. Centroids are sorted by mean. Means are finite and lie between min() and max().
//   2. Weights are positive, and their sum is weight(), at most kMaxWeight.
//   3. There are at most capacity() centroids, which is what Redis allocates when it loads the value.
//   4. Nothing is buffered between calls, so the RDB format holds the whole state.
//
// Not here: the merging of centroids (centroid_list.h); quantiles and ranks (estimator.h).
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <vector>

#include "datatypes/core/type.h"
#include "datatypes/tdigest/centroid_list.h"
#include "protocol/base/size_class.h"

namespace keel::tdigest {

inline constexpr std::uint64_t kDefaultCompression = 100;
// The limit for clients. A higher compression from a primary or a file is kept, but gives the accuracy of this one.
inline constexpr std::uint64_t kMaxCompression = 100'000;
// The RDB format stores the compression and the weights as doubles.
inline constexpr std::uint64_t kMaxStoredInteger = std::uint64_t{1} << std::numeric_limits<double>::digits;
inline constexpr std::uint64_t kMaxWeight = kMaxStoredInteger;

class TDigest {
  public:
    static constexpr Type kType = Type::tdigest;

    explicit TDigest(std::uint64_t compression) : compression_(compression) {}

    // The values must be finite, and are overwritten. For both calls, the caller checks kMaxWeight.
    void add(std::span<double> values);
    [[nodiscard]] static TDigest merge(std::span<const TDigest* const> sources, std::uint64_t compression);

    [[nodiscard]] const CentroidList& centroids() const { return centroids_; }
    [[nodiscard]] std::uint64_t compression() const { return compression_; }
    [[nodiscard]] std::uint64_t capacity() const { return capacity_for(compression_); }
    [[nodiscard]] std::uint64_t weight() const { return centroids_.weight(); }
    [[nodiscard]] std::uint64_t compressions() const { return compressions_; }
    [[nodiscard]] bool empty() const { return weight() == 0; }
    // Meaningless if empty().
    [[nodiscard]] double min() const { return min_; }
    [[nodiscard]] double max() const { return max_; }
    // Whether every observation is still stored. Compression starts when the capacity is reached.
    [[nodiscard]] bool is_exact() const;

    // See datatypes/extension/extension.h.
    [[nodiscard]] std::size_t memory() const { return allocation_size(sizeof(*this)) + centroids_.memory(); }
    [[nodiscard]] std::size_t allocations() const { return 2 + centroids_.pages().size(); }
    [[nodiscard]] std::size_t count() const { return centroids_.size(); }
    std::uint64_t compact(std::uint64_t cursor) { return centroids_.compact(cursor); }
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<TDigest>> load(ModuleLoader& in);

  private:
    static constexpr std::uint64_t capacity_for(std::uint64_t compression) { return 6 * compression + 10; }

    [[nodiscard]] std::uint64_t effective_compression() const { return std::min(compression_, kMaxCompression); }
    void sort_and_assign(std::vector<Centroid> centroids);
    void compress();
    Status load_centroids(ModuleLoader& in, std::uint64_t count);
    void restore_omitted(std::uint64_t weight);

    CentroidList centroids_;
    std::uint64_t compression_;
    std::uint64_t compressions_ = 0;
    double min_ = std::numeric_limits<double>::max();
    double max_ = std::numeric_limits<double>::lowest();
};

}  // namespace keel::tdigest
