// SPDX-License-Identifier: BSD-3-Clause
//
// A count-min sketch (Cormode and Muthukrishnan): an item increments one counter in each row, and its estimate is the
// lowest of them. Counters saturate at 2^32 - 1, and the total at 2^63 - 1.
//
// RDB format, `CMSk-TYPE` version 0: the numbers width, depth and total, then the counters as one string.
#pragma once

#include "datatypes/extension/sketch_grid.h"
#include "protocol/base/size_class.h"

namespace keel::count_min {

class CountMin {
  public:
    static constexpr Type kType = Type::count_min;
    using Counters = sketch::Grid<std::uint32_t>;

    struct Term {
        const CountMin* source;
        std::int64_t weight;
    };
    enum class MergeResult : std::uint8_t { changed, unchanged, overflow };

    explicit CountMin(Counters counters) : counters_(std::move(counters)) {}

    // Returns the new estimate. `increment` is below 2^63.
    std::uint32_t add(Bytes item, std::uint64_t increment);
    [[nodiscard]] std::uint32_t estimate(Bytes item) const;
    // Replaces the content by a weighted sum of sketches with the same dimensions, which may include this one.
    // Changes nothing if a sum is negative or too large.
    [[nodiscard]] MergeResult assign_sum(std::span<const Term> terms);

    [[nodiscard]] sketch::Dimensions dimensions() const { return counters_.dimensions(); }
    [[nodiscard]] std::uint64_t total() const { return total_; }

    // See datatypes/extension/extension.h.
    [[nodiscard]] std::size_t memory() const { return allocation_size(sizeof(*this)) + counters_.memory(); }
    [[nodiscard]] static std::size_t allocations() { return 2; }
    [[nodiscard]] std::size_t count() const { return counters_.width() * counters_.depth(); }
    std::uint64_t compact(std::uint64_t /*cursor*/) {
        counters_.relocate();
        return 0;
    }
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<CountMin>> load(ModuleLoader& in);

  private:
    Counters counters_;
    std::uint64_t total_ = 0;
};

}  // namespace keel::count_min
