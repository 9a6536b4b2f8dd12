// SPDX-License-Identifier: BSD-3-Clause
//
// Collector: builds the result of a command from distinct members that arrive in any order. They are sorted once, if
// they are out of order. The hash table and the skiplist are built at the end, and only for a result that is stored in
// the skiplist encoding.
//
// Invariant: the collector owns its members until finish() passes them to the sorted set.
#pragma once

#include <span>
#include <utility>
#include <vector>

#include "datatypes/command/result_meter.h"
#include "datatypes/zset/zset.h"

namespace keel::zset {

class Collector {
  public:
    explicit Collector(std::size_t expected = 0, ResultMeter meter = {}) : meter_(std::move(meter)) {
        members_.reserve(expected);
    }
    Collector(const Collector&) = delete;
    Collector& operator=(const Collector&) = delete;
    ~Collector();

    void reserve(std::size_t members) { members_.reserve(members); }

    // Adds a member that is not present, unless the meter refuses it. The result is then incomplete.
    void add(Bytes text, double score) {
        constexpr std::size_t kIndexBytes = 40;  // of a member, for sorting, the hash table and the skiplist
        if (!meter_.add(text.size(), members_.size() * kIndexBytes)) return;
        member_bytes_ += Member::allocated_bytes_for(text);
        members_.push_back(Member::make(text, score));
        longest_ = std::max(longest_, text.size());
    }

    // For members that may repeat: returns the member if it is present, otherwise adds it and returns null. The caller
    // may change its score. A collector is filled either by add() or by this.
    [[nodiscard]] Member* find_or_add(Bytes text, std::uint64_t hash, double score);
    // The members that find_or_add() added.
    [[nodiscard]] const Table<MemberTraits>& table() const { return table_; }

    [[nodiscard]] ResultMeter& meter() { return meter_; }
    [[nodiscard]] std::size_t member_bytes() const { return member_bytes_; }

    // Puts members() in the order of their scores, then lexicographically.
    Steps sort();
    [[nodiscard]] std::span<Member* const> members() const { return members_; }
    // Does the long part of finish() ahead. No member may be added afterwards.
    Steps build(Limits limits);
    // The sorted set, in the encoding that the limits select.
    [[nodiscard]] ZSet finish(Limits limits) &&;
    // The same in the skiplist encoding, after build(). The payload is the caller's.
    [[nodiscard]] ValueRef finish_big() &&;

  private:
    // The score is copied so that sorting reads a member only to break a tie.
    struct SortKey {
        double score;
        Member* member;

        explicit SortKey(Member* of) : score(of->score()), member(of) {}
        bool operator<(const SortKey& other) const {
            return score < other.score || (score == other.score && member->text() < other.member->text());
        }
    };

    [[nodiscard]] bool is_small(Limits limits) const {
        return members_.size() <= limits.members && longest_ <= limits.member_bytes;
    }
    Steps sort_unordered();
    Steps sort_many();
    Steps index();
    Steps build_big();

    ResultMeter meter_;
    std::vector<Member*> members_;
    Table<MemberTraits> table_;
    SkipList order_;
    std::vector<SortKey> keys_;  // a member, so that it is not freed within a slice
    std::size_t longest_ = 0;
    std::size_t member_bytes_ = 0;
};

}  // namespace keel::zset
