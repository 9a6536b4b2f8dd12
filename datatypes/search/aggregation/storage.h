// SPDX-License-Identifier: BSD-3-Clause
//
// Containers that grow without copying or rehashing their contents at once. They only grow, and the memory limit of
// a query keeps their positions within 32 bits.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <span>
#include <utility>
#include <vector>

namespace keel::search::aggregation {

inline constexpr std::uint32_t kNoPosition = std::numeric_limits<std::uint32_t>::max();

// push_back() invalidates references.
template <typename T>
class PagedVector {
  public:
    [[nodiscard]] std::uint32_t size() const { return size_; }
    T& operator[](std::size_t at) { return pages_[at / kPageItems][at % kPageItems]; }
    const T& operator[](std::size_t at) const { return pages_[at / kPageItems][at % kPageItems]; }

    void push_back(T item) {
        open_page().push_back(std::move(item));
        ++size_;
    }

    void append(std::span<const T> items) {
        while (!items.empty()) {
            std::vector<T>& page = open_page();
            const auto part = items.first(std::min(items.size(), kPageItems - page.size()));
            page.insert(page.end(), part.begin(), part.end());
            size_ += static_cast<std::uint32_t>(part.size());
            items = items.subspan(part.size());
        }
    }

  private:
    static constexpr std::size_t kFirstItems = 32;
    static constexpr std::size_t kPageItems = 2048;

    std::vector<T>& open_page() {
        if (size_ % kPageItems == 0) pages_.emplace_back().reserve(size_ == 0 ? kFirstItems : kPageItems);
        return pages_.back();
    }

    std::vector<std::vector<T>> pages_;
    std::uint32_t size_ = 0;
};

// Numbers distinct items from 0 in the order of their insertion. The caller stores the items.
// This is Litwin's linear hashing: each insertion splits at most one bucket.
class HashIndex {
  public:
    HashIndex() {
        while (buckets_.size() < round_size_) buckets_.push_back(kNoPosition);
    }

    [[nodiscard]] std::uint32_t size() const { return nodes_.size(); }

    // The position for which is_equal(position) holds, or kNoPosition.
    template <typename IsEqual>
    [[nodiscard]] std::uint32_t find(std::uint64_t hash, IsEqual is_equal) const {
        const auto bits = static_cast<std::uint32_t>(hash);
        std::uint32_t at = buckets_[bucket_of(bits)];
        while (at != kNoPosition && !(nodes_[at].bits == bits && is_equal(at))) at = nodes_[at].next;
        return at;
    }

    // Returns the new position.
    std::uint32_t insert(std::uint64_t hash) {
        if (size() == buckets_.size()) split_bucket();
        nodes_.push_back({static_cast<std::uint32_t>(hash), kNoPosition});
        link(size() - 1);
        return size() - 1;
    }

  private:
    struct Node {
        std::uint32_t bits;
        std::uint32_t next;
    };

    [[nodiscard]] std::uint32_t bucket_of(std::uint32_t bits) const {
        const std::uint32_t bucket = bits & (round_size_ - 1);
        const bool is_split = bucket + round_size_ < buckets_.size();
        return is_split ? bucket | (bits & round_size_) : bucket;
    }

    void link(std::uint32_t at) { nodes_[at].next = std::exchange(buckets_[bucket_of(nodes_[at].bits)], at); }

    void split_bucket() {
        std::uint32_t at = std::exchange(buckets_[buckets_.size() - round_size_], kNoPosition);
        buckets_.push_back(kNoPosition);
        if (buckets_.size() == 2 * round_size_) round_size_ *= 2;
        while (at != kNoPosition) link(std::exchange(at, nodes_[at].next));
    }

    PagedVector<std::uint32_t> buckets_;
    PagedVector<Node> nodes_;
    std::uint32_t round_size_ = 512;  // the largest power of two within the number of buckets
};

// A linked list for each group. Nodes are numbered from 0 in the order of their insertion.
template <typename T>
class GroupLists {
  public:
    struct Node {
        T item;
        std::uint32_t group;
        std::uint32_t next;
    };

    void add_group() { lists_.push_back({}); }

    void append(std::uint32_t group, T item) {
        List& list = lists_[group];
        (list.count == 0 ? list.first : nodes_[list.last].next) = nodes_.size();
        list.last = nodes_.size();
        ++list.count;
        nodes_.push_back({std::move(item), group, kNoPosition});
    }

    [[nodiscard]] std::size_t count(std::uint32_t group) const { return lists_[group].count; }
    [[nodiscard]] std::uint32_t first(std::uint32_t group) const { return lists_[group].first; }
    const Node& operator[](std::uint32_t at) const { return nodes_[at]; }

  private:
    struct List {
        std::uint32_t first = kNoPosition;
        std::uint32_t last = kNoPosition;
        std::uint32_t count = 0;
    };

    PagedVector<List> lists_;
    PagedVector<Node> nodes_;
};

}  // namespace keel::search::aggregation
