// SPDX-License-Identifier: BSD-3-Clause
//
// Collector: builds the result of a command from distinct members that arrive in any order. They are sorted once, if
// they are out of order. The hash table and the skiplist are built at the end, and only for a result that is stored in
// the skiplist encoding.
//
// Invariant: the collector owns its members until finish() passes them to the sorted set.
#pragma once

#include <span>
#include <vector>

#include "datatypes/zset/zset.h"

namespace keel::zset {

class Collector {
  public:
    explicit Collector(std::size_t expected = 0) { members_.reserve(expected); }
    Collector(const Collector&) = delete;
    Collector& operator=(const Collector&) = delete;
    ~Collector();

    // Adds a member that is not present.
    void add(Bytes text, double score) {
        member_bytes_ += Member::allocated_bytes_for(text);
        members_.push_back(Member::make(text, score));
        longest_ = std::max(longest_, text.size());
    }

    // For members that may repeat: returns the member if it is present, otherwise adds it and returns null. The caller
    // may change its score. A collector is filled either by add() or by this.
    [[nodiscard]] Member* find_or_add(Bytes text, std::uint64_t hash, double score);
    // The members that find_or_add() added.
    [[nodiscard]] const Table<MemberTraits>& table() const { return table_; }

    // The members by score, then lexicographically.
    [[nodiscard]] std::span<Member* const> sorted();
    // The sorted set, in the encoding that the limits select.
    [[nodiscard]] ZSet finish(Limits limits) &&;

  private:
    std::vector<Member*> members_;
    Table<MemberTraits> table_;
    std::size_t longest_ = 0;
    std::size_t member_bytes_ = 0;
};

}  // namespace keel::zset
