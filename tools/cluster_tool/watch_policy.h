// SPDX-License-Identifier: BSD-3-Clause
//
// Decides when `apply --watch` rebalances. It has no clock: time is counted in samples.
//
// Invariants:
//   1. Slots move only if several consecutive samples each call for it, and so does their mean. The plan is made for
//      the mean, so a burst moves nothing.
//   2. Each rebalancing doubles the number of samples that the next one needs, and a calm period halves it. A load that
//      keeps shifting is therefore followed less and less often.
#pragma once

#include "tools/cluster_tool/planner.h"

namespace keel::cluster_tool {

class WatchPolicy {
  public:
    static constexpr int kMinSamples = 3;
    static constexpr int kMaxSamples = 96;

    // Returns the moves to make now; mostly none.
    [[nodiscard]] std::vector<Move> observe(const PlanInput& sample);
    // There is no usable sample for this period.
    void skip() { uneven_samples_ = 0; }

    [[nodiscard]] int required_samples() const { return required_samples_; }

  private:
    void note_calm();

    PlanInput sum_;  // of the consecutive uneven samples
    int uneven_samples_ = 0;
    int calm_samples_ = 0;
    int required_samples_ = kMinSamples;
};

}  // namespace keel::cluster_tool
