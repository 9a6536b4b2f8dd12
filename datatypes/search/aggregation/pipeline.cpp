// SPDX-License-Identifier: BSD-3-Clause
//
// Connects the stages, and enforces the memory limit between their steps.
#include "datatypes/search/aggregation/pipeline.h"

#include <algorithm>

namespace keel::search::aggregation {

std::size_t Workspace::start_batch(std::size_t max_rows) {
    constexpr std::size_t kTargetSteps = 8;
    const std::size_t steps = std::exchange(batch_steps, 0);
    if (steps < kTargetSteps) batch_rows = std::min(2 * batch_rows, kMaxBatchRows);
    if (steps > 2 * kTargetSteps) batch_rows = std::max<std::size_t>(batch_rows * kTargetSteps / steps, 1);
    batch.clear();
    return std::min(batch_rows, max_rows);
}

Pipeline::Pipeline(const Plan& plan, Source& source) : work_{.source = source} {
    work_.batch.columns.resize(plan.column_count);
    stages_.push_back(make_scan_stage(work_));
    if (plan.cursor) stages_.push_back(make_liveness_stage(*stages_.back(), work_));
    for (const Operation& operation : plan.operations) {
        stages_.push_back(
            std::visit([&](const auto& next) { return make_stage(next, *stages_.back(), work_); }, operation));
        const bool may_meet_deletions =
            std::holds_alternative<Sort>(operation) || std::holds_alternative<Load>(operation);
        if (plan.cursor && may_meet_deletions) stages_.push_back(make_liveness_stage(*stages_.back(), work_));
    }
}

void Pipeline::clear_batch() {
    memory_.measure([this] {
        work_.batch.clear();
        return true;
    });
}

Steps Pipeline::pull(std::size_t max_rows) {
    Steps steps;
    const auto run_step = [&] {
        if (steps.has_ended()) steps = stages_.back()->pull(max_rows);  // here, so that its frame is measured
        return steps.step();
    };
    while (true) {
        const bool continues = memory_.measure(run_step);
        if (memory() > kMaxAggregationBytes) work_.status = kAggregationTooLarge;
        if (!continues || !work_.status) co_return;
        ++work_.batch_steps;
        co_await kEndOfStep;
    }
}

}  // namespace keel::search::aggregation
