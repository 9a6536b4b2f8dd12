// SPDX-License-Identifier: BSD-3-Clause
//
// `currentEpoch` and `lastVoteEpoch` of nodes.conf.
//
// Invariants:
//   1. Neither decreases. CLUSTER RESET HARD replaces them together with the node id.
//   2. last_vote() <= current().
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>

#include "protocol/base/check.h"

namespace keel::cluster {

class Epochs {
  public:
    Epochs() = default;
    Epochs(std::uint64_t current, std::uint64_t last_vote)
        : current_(std::max(current, last_vote)), last_vote_(last_vote) {}

    [[nodiscard]] std::uint64_t current() const { return current_; }
    [[nodiscard]] std::uint64_t last_vote() const { return last_vote_; }

    void observe(std::uint64_t epoch) { current_ = std::max(current_, epoch); }
    // Leaves one epoch to another node that is about to use it.
    void skip() {
        if (current_ != std::numeric_limits<std::uint64_t>::max()) ++current_;  // a peer can send any value
    }
    // A new epoch for this node, which counts as its vote in that epoch.
    [[nodiscard]] std::uint64_t next() {
        skip();
        return last_vote_ = current_;
    }
    void record_vote(std::uint64_t epoch) {
        KEEL_CHECK(epoch <= current_);
        last_vote_ = std::max(last_vote_, epoch);
    }

  private:
    std::uint64_t current_ = 0;
    std::uint64_t last_vote_ = 0;
};

}  // namespace keel::cluster
