// SPDX-License-Identifier: BSD-3-Clause
//
// Chooses groups of rejected keys whose writes are replayed from the WriteJournal, each group in one batch. The database
// does not say which rows conflict, and some keys may just be invalid. So the groups get smaller:
//
//     journal:   a=tmp  x=bad  b=1  a=2  y=bad          all keys:  a b x y
//                `── between two writes of a ──'        those:     a b x       and in pairs:  a x,  a b
//
// Invariant: each group that is tried in vain delays the next plan by 100 ms, so replays cannot crowd out other batches.
#pragma once

#include <deque>

#include "server/stores/write_journal.h"

namespace keel::stores {

class ReplayPlan {
  public:
    ReplayPlan(const PendingWrites& writes, const WriteJournal& journal, bool has_hashes)
        : writes_(writes), journal_(journal), has_hashes_(has_hashes) {}

    // The database has rejected the write alone.
    void on_rejected(const PendingWrites::Write& write);
    void on_group_rejected(std::int64_t now_us);
    // Returns true if it has made a plan, which may be empty.
    bool tick(std::int64_t now_us);
    void clear();

    [[nodiscard]] bool has_group() const { return !groups_.empty(); }
    // The steps of the next group that still has several keys; none if it cannot be replayed. No batch may be running.
    [[nodiscard]] std::vector<WriteJournal::Step> take_group();
    // Whether a newly rejected write from before this offset has yet to be tried.
    [[nodiscard]] bool is_open_before(std::uint64_t offset) const {
        return unplanned_offset_ < offset || (has_group() && planned_offset_ < offset);
    }

  private:
    using Keys = std::set<std::string>;
    void add_member(WriteJournal::Group& group, Bytes key) const;
    void add_group(const Keys& keys);
    void plan();

    const PendingWrites& writes_;
    const WriteJournal& journal_;
    const bool has_hashes_;
    std::deque<std::string> rejected_;  // the latest keys, each once
    std::deque<Keys> groups_;
    bool needs_plan_ = false;
    std::int64_t next_plan_us_ = 0;
    std::int64_t plan_deadline_us_ = INT64_MAX;  // while a plan waits for due batches
    std::uint64_t unplanned_offset_ = UINT64_MAX;
    std::uint64_t planned_offset_ = UINT64_MAX;
};

}  // namespace keel::stores
