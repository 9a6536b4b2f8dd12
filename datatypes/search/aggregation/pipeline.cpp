// SPDX-License-Identifier: BSD-3-Clause
//
// Connects the stages, and enforces the memory limit between their steps.
#include "datatypes/search/aggregation/pipeline.h"

#include <algorithm>

#include "protocol/base/check.h"

namespace keel::search::aggregation {

namespace {

constexpr std::array<Bytes, std::variant_size_v<Operation>> kProcessorTypes = {
    "Loader", "Projector", "Filter", "Sorter", "Pager/Limiter", "Grouper", "Ranker", "Hybrid Merger"};

class MeasuredStage final : public Stage {
  public:
    MeasuredStage(Stage& input, Workspace& work, Profile& profile, const Operation& operation)
        : input_(input),
          work_(work),
          profile_(profile),
          out_(profile.add_processor(kProcessorTypes[operation.index()])) {}

    [[nodiscard]] bool has_ended() const override { return input_.has_ended(); }

    Steps pull(std::size_t max_rows) override {
        KEEL_AWAIT(profile_.measure(input_.pull(max_rows), out_.time_us));
        out_.rows += work_.batch.size;
    }

  private:
    Stage& input_;
    Workspace& work_;
    Profile& profile_;
    Profile::Processor& out_;
};

}  // namespace

std::size_t Workspace::start_batch(std::size_t max_rows) {
    constexpr std::size_t kTargetSteps = 8;
    const std::size_t steps = std::exchange(batch_steps, 0);
    if (steps < kTargetSteps) batch_rows = std::min(2 * batch_rows, kMaxBatchRows);
    if (steps > 2 * kTargetSteps) batch_rows = std::max<std::size_t>(batch_rows * kTargetSteps / steps, 1);
    batch.clear();
    return std::min(batch_rows, max_rows);
}

Pipeline::Pipeline(const Plan& plan, Source& source, Profile* profile) : work_{.source = source} {
    work_.batch.columns.resize(plan.column_count);
    stages_.push_back(make_scan_stage(work_));
    if (plan.cursor) stages_.push_back(make_liveness_stage(*stages_.back(), work_));
    for (const Operation& operation : plan.operations) {
        stages_.push_back(
            std::visit([&](const auto& next) { return make_stage(next, *stages_.back(), work_); }, operation));
        if (profile != nullptr)
            stages_.push_back(std::make_unique<MeasuredStage>(*stages_.back(), work_, *profile, operation));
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
    KEEL_DCHECK(work_.status && !is_pulling_);  // invariant 1
    is_pulling_ = true;
    Steps steps;
    const auto run_step = [&] {
        if (steps.has_ended()) steps = stages_.back()->pull(max_rows);  // here, so that its frame is measured
        return steps.step();
    };
    while (true) {
        const bool continues = memory_.measure(run_step);
        if (work_.status) work_.status = work_.source.status();
        if (memory() > kMaxAggregationBytes) work_.status = kAggregationTooLarge;
        if (!continues || !work_.status) break;
        ++work_.batch_steps;
        co_await kEndOfStep;
    }
    is_pulling_ = false;
    KEEL_DCHECK(!work_.status || work_.batch.is_consistent());   // the invariant of Batch
    KEEL_DCHECK(!work_.status || work_.batch.size <= max_rows);  // invariant 1 of Stage
}

}  // namespace keel::search::aggregation
