// SPDX-License-Identifier: BSD-3-Clause
//
// A top-k sketch (Gong et al., "HeavyKeeper: An Accurate Algorithm for Finding Top-k Elephant Flows"). Each cell of a
// grid counts one fingerprint. Other items that map to the cell decay its counter, and take the cell when it reaches 0.
// An item's estimate is its highest counter, and a heap keeps the k items with the highest estimates.
//
// Invariant: the random draws of add() depend only on the item and on `collisions_`, which is saved.
#pragma once

#include "datatypes/extension/sketch_grid.h"
#include "datatypes/top_k/heap.h"
#include "protocol/base/size_class.h"

namespace keel::top_k {

// The limit for clients, and the one for a primary or a file.
inline constexpr std::uint64_t kMaxK = 1'000'000;
inline constexpr std::uint64_t kMaxStoredK = 100'000'000;

constexpr bool is_valid_decay(double decay) { return decay > 0 && decay <= 1; }

class TopK {
  public:
    static constexpr Type kType = Type::top_k;
    // The fingerprint in the low half, the counter in the high half.
    using Cells = sketch::Grid<std::uint64_t>;

    TopK(std::size_t k, Cells cells, double decay) : cells_(std::move(cells)), heap_(k), decay_(decay) {}

    // Returns the item that left the top k, if any. `increment` is positive.
    std::unique_ptr<Heap::Item> add(Bytes item, std::uint32_t increment);
    [[nodiscard]] std::uint32_t estimate(Bytes item) const;

    [[nodiscard]] const Heap& heap() const { return heap_; }
    [[nodiscard]] std::size_t k() const { return heap_.slots().size(); }
    [[nodiscard]] sketch::Dimensions dimensions() const { return cells_.dimensions(); }
    [[nodiscard]] double decay() const { return decay_; }

    // See datatypes/extension/extension.h.
    [[nodiscard]] std::size_t memory() const {
        return allocation_size(sizeof(*this)) + cells_.memory() + heap_.memory();
    }
    [[nodiscard]] std::size_t allocations() const { return 4 + 2 * count(); }
    [[nodiscard]] std::size_t count() const { return heap_.item_count(); }
    std::uint64_t compact(std::uint64_t cursor) {
        if (cursor == 0) cells_.relocate();
        return heap_.compact(cursor);
    }
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<TopK>> load(ModuleLoader& in);

  private:
    Cells cells_;
    Heap heap_;
    double decay_;
    std::uint32_t collisions_ = 0;  // calls of add() that met another item's counter; wraps around
};

}  // namespace keel::top_k
