// SPDX-License-Identifier: BSD-3-Clause
//
// Pipeline: runs a plan on the matches of a query, a batch at a time.
//
//     while (pipeline.status() && !pipeline.has_ended()) {
//         KEEL_AWAIT(pipeline.pull(kAllRows));
//         if (pipeline.status()) write(pipeline.batch());
//     }
//
// Invariants:
//   1. After a failure, or a pull() that was abandoned, a pipeline can only be destroyed.
//   2. The destructor uses neither the plan nor the source. It may run on another thread, provided that no copy of
//      a value of this pipeline stays behind.
#pragma once

#include "datatypes/search/aggregation/stage.h"
#include "datatypes/search/execution/profile.h"
#include "protocol/base/memory_meter.h"

namespace keel::search::aggregation {

class Pipeline {
  public:
    Pipeline(const Plan& plan, Source& source, Profile* profile = nullptr);
    Pipeline(const Pipeline&) = delete;
    Pipeline& operator=(const Pipeline&) = delete;

    [[nodiscard]] bool has_ended() const { return stages_.back()->has_ended(); }
    // Replaces batch() with the next rows. There may be none although more follow.
    Steps pull(std::size_t max_rows);
    void clear_batch();

    [[nodiscard]] const Status& status() const { return work_.status; }
    [[nodiscard]] const Batch& batch() const { return work_.batch; }
    // The number of matches or groups, less those that were found to be filtered out or deleted.
    // See also Limit::bounds_total.
    [[nodiscard]] std::size_t total() const { return work_.total; }
    [[nodiscard]] std::size_t memory() const { return memory_.bytes(); }

  private:
    Workspace work_;
    std::vector<StagePointer> stages_;
    MemoryMeter memory_;
    bool is_pulling_ = false;
};

}  // namespace keel::search::aggregation
