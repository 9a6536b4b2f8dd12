// SPDX-License-Identifier: BSD-3-Clause
//
// The most recent writes that have lost to a concurrent write of another site. It is not saved.
#pragma once

#include <string>
#include <vector>

#include "replication/sites/record.h"

namespace keel::sites {

struct Conflict {
    std::string key;
    std::string cell;
    Op op = Op::put;  // of the change whose arrival revealed the conflict
    Stamp loser;
    Stamp winner;  // its site is kAnySite if the key expired
};

class ConflictLog {
  public:
    static constexpr std::size_t kMaxEntries = 128;
    static constexpr std::size_t kMaxNameBytes = 256;  // longer names are truncated

    void add(const Change& change, const Stamp& loser, const Stamp& winner) {
        if (ring_.size() < kMaxEntries) ring_.emplace_back();
        Conflict& entry = ring_[total_++ % kMaxEntries];
        entry.key.assign(change.key.substr(0, kMaxNameBytes));
        entry.cell.assign(change.cell.substr(0, kMaxNameBytes));
        entry.op = change.op;
        entry.loser = loser;
        entry.winner = winner;
    }
    [[nodiscard]] std::uint64_t total() const { return total_; }
    [[nodiscard]] std::size_t size() const { return ring_.size(); }
    // 0 is the newest.
    [[nodiscard]] const Conflict& at(std::size_t age) const { return ring_[(total_ - 1 - age) % kMaxEntries]; }

  private:
    std::vector<Conflict> ring_;
    std::uint64_t total_ = 0;
};

}  // namespace keel::sites
