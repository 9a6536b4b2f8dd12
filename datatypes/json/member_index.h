// SPDX-License-Identifier: BSD-3-Clause
//
// MemberIndex: finds the page that holds a member of a paged object. It has one record for each member:
//
//     | hash of the name, 32 bits | label of the page, 32 bits |
//
// The records are in a B-tree, which grows and shrinks one node at a time. A hash table would stall to rehash.
#pragma once

#include <absl/container/btree_set.h>

#include "datatypes/encodings/counting_allocator.h"
#include "datatypes/encodings/hash.h"
#include "datatypes/json/external.h"

namespace keel::json {

class MemberIndex {
  public:
    using Record = std::uint64_t;

    [[nodiscard]] static Record record(Bytes name, std::uint32_t label) {
        return hash_bytes(name) << kLabelBits | label;
    }

    explicit MemberIndex(std::span<const Record> sorted) { records_.insert(sorted.begin(), sorted.end()); }
    MemberIndex(const MemberIndex& other) { records_.insert(other.records_.begin(), other.records_.end()); }
    MemberIndex& operator=(const MemberIndex&) = delete;

    void add(Bytes name, std::uint32_t label) { records_.insert(record(name, label)); }
    void remove(Bytes name, std::uint32_t label) { records_.erase(records_.find(record(name, label))); }

    // Calls search_page(label) for the pages that may hold the name, until one does.
    template <typename Search>
    [[nodiscard]] std::optional<Child> find(Bytes name, Search search_page) const {
        const Record lowest = record(name, 0);
        for (auto it = records_.lower_bound(lowest); it != records_.end() && (*it ^ lowest) >> kLabelBits == 0; ++it) {
            if (const auto child = search_page(static_cast<std::uint32_t>(*it))) return child;
        }
        return std::nullopt;
    }

    [[nodiscard]] std::size_t memory() const { return allocation_size(sizeof *this) + node_bytes_; }

  private:
    static constexpr unsigned kLabelBits = 32;

    std::size_t node_bytes_ = 0;
    absl::btree_multiset<Record, std::less<Record>, CountingAllocator<Record>> records_{
        CountingAllocator<Record>{&node_bytes_}};
};

}  // namespace keel::json
