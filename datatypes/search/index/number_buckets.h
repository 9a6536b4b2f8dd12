// SPDX-License-Identifier: BSD-3-Clause
//
// NumberBuckets: pairs of a number and a document, partitioned by value. The B-tree has only the bounds of the buckets, so it
// stays in the cache. A bucket is unsorted, so an insertion appends to it.
//
// Invariants:
//   1. A pair is in the first bucket whose bound is not below it. The last bound is above all pairs.
//   2. The pairs are unique.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/function_ref.h>

#include <memory>

#include "datatypes/core/steps.h"
#include "datatypes/search/index/column.h"

namespace keel::search {

class NumberBuckets {
  public:
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t memory() const { return buckets_.size() * (sizeof(Bucket) + 2 * sizeof(Pair)); }
    // About how many pairs visit() reads. It stops counting beyond `limit`.
    [[nodiscard]] std::size_t estimate(double min, double max, std::size_t limit) const;
    Steps visit(double min, double max, absl::FunctionRef<void(double, DocId)> visitor) const;

    // The pair must be new.
    void insert(double value, DocId doc);
    // The pair must exist.
    void erase(double value, DocId doc);
    void change(double from, double to, DocId doc);

  private:
    static constexpr std::uint32_t kCapacity = 127;

    struct Pair {
        using absl_btree_prefer_linear_node_search = std::true_type;
        double value;
        DocId doc;

        bool operator<(const Pair& other) const {
            return value < other.value || (value <= other.value && doc < other.doc);
        }
    };
    struct Bucket {
        std::uint32_t size = 0;
        DocId docs[kCapacity];
        double values[kCapacity];

        [[nodiscard]] bool contains(Pair pair) const {
            for (std::uint32_t i = 0; i < size; ++i) {
                if (docs[i] == pair.doc && values[i] == pair.value) return true;
            }
            return false;
        }
        void append(Pair pair) {
            docs[size] = pair.doc;
            values[size++] = pair.value;
        }
    };

    using Buckets = absl::btree_map<Pair, std::unique_ptr<Bucket>>;

    void split(Bucket& full, bool is_last);
    void erase_from(Buckets::iterator at, double value, DocId doc);

    Buckets buckets_;
    std::size_t size_ = 0;
};

}  // namespace keel::search
