// SPDX-License-Identifier: BSD-3-Clause
//
// The sorted centroids of a t-digest, in pages, so that adding a value moves and examines only a few of them.
//
// compress() gives the result of one greedy pass over all centroids. It skips the pages in which that pass would merge
// nothing: two neighbors become mergeable only when the weights on either side of them grow, and each page records how
// far those can grow. The pairs of a page include that of its first centroid and the previous one.
//
//     | page 0 | page 1 | page 2 | page 3 |
//     |<------- through ------->|                 for page 2
//                       |<---- onward --->|
//
// Invariants:
//   1. A page has 1 to kMaxPageCentroids centroids.
//   2. A page has no mergeable pair while its weights through and onward are within its recorded maxima.
//   3. The division into pages affects no result. It is not saved, and can differ on a replica.
#pragma once

#include <boost/container/vector.hpp>
#include <cstdint>
#include <span>
#include <vector>

#include "datatypes/tdigest/size_limit.h"

namespace keel::tdigest {

struct Centroid {
    double mean;
    std::uint64_t weight;
};

// The point at `part` / `whole` of the way from `from` to `to`. Does not overflow.
[[nodiscard]] double interpolate(double from, double to, double part, double whole);

class CentroidList {
  public:
    static constexpr std::size_t kMaxPageCentroids = 128;
    static constexpr std::size_t kMaxSize = std::size_t{1} << 30;

    struct Page {
        std::vector<Centroid> centroids;
        std::uint64_t weight = 0;
        std::uint64_t max_through = 0;  // 0 makes the next compress() examine the page
        std::uint64_t max_onward = 0;
    };

    CentroidList() = default;
    explicit CentroidList(std::span<const Centroid> sorted);
    CentroidList(const CentroidList& other);
    CentroidList(CentroidList&&) = default;
    CentroidList& operator=(CentroidList&&) = default;

    // Gives each centroid the values that are nearest to it, if all of them fit, and returns the remaining values.
    // The list must not be empty.
    std::span<double> absorb_into_nearest(std::span<double> sorted, std::uint64_t compression);
    // Each value becomes a centroid, after those with an equal mean.
    void insert(std::span<const double> sorted);
    // The compression must be the same in every call.
    void compress(std::uint64_t compression);

    [[nodiscard]] std::span<const Page> pages() const { return {pages_.data(), pages_.size()}; }
    [[nodiscard]] std::vector<Centroid> to_vector() const;
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::uint64_t weight() const { return weight_; }
    // O(1).
    [[nodiscard]] std::size_t memory() const;
    // See TypeOps::compact. The cursor is a page.
    std::uint64_t compact(std::uint64_t cursor);

  private:
    // 8 bytes smaller than a std::vector, which keeps a TDigest in a smaller size class.
    using Pages =
        boost::container::vector<Page, void,
                                 boost::container::vector_options_t<boost::container::stored_size<std::uint32_t>>>;

    void add_weight(std::uint64_t weight);
    void insert_into(Page& page, std::span<const double> sorted);
    void compress_page(Page& page, Page* previous, std::uint64_t before, const SizeLimit& limit);
    void release_unused(Page& page, Page* previous);
    void set_capacity(Page& page, std::size_t capacity);
    void append_pages(std::span<const Centroid> sorted);
    void split_large_pages();

    Pages pages_;
    std::uint64_t weight_ = 0;
    std::uint32_t size_ = 0;
    std::uint32_t capacity_ = 0;  // of all pages
};

}  // namespace keel::tdigest
