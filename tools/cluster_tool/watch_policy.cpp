// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/watch_policy.h"

#include <algorithm>

namespace keel::cluster_tool {

std::vector<Move> WatchPolicy::observe(const PlanInput& sample) {
    if (make_plan(sample).moves.empty()) {
        note_calm();
        return {};
    }
    calm_samples_ = 0;
    if (uneven_samples_ == 0 || sum_.nodes != sample.nodes) {
        sum_ = sample;
        uneven_samples_ = 0;
    } else {
        for (unsigned slot = 0; slot < client::kSlots; ++slot) sum_.slot_load[slot] += sample.slot_load[slot];
    }
    if (++uneven_samples_ < required_samples_) return {};
    uneven_samples_ = 0;
    std::vector<Move> moves = make_plan(sum_).moves;
    if (!moves.empty()) required_samples_ = std::min(2 * required_samples_, kMaxSamples);
    return moves;
}

void WatchPolicy::note_calm() {
    uneven_samples_ = 0;
    if (++calm_samples_ < 4 * required_samples_) return;
    calm_samples_ = 0;
    required_samples_ = std::max(required_samples_ / 2, kMinSamples);
}

}  // namespace keel::cluster_tool
