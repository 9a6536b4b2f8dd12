// SPDX-License-Identifier: BSD-3-Clause
//
// Stage: runs one operation of a plan. It pulls rows from the stage before it.
//
// Invariants:
//   1. A stage keeps no rows that it has not been asked for, unless it needs all of its input, as sorting does.
//   2. Whatever grows with the number of rows is a member, not a local of a coroutine: it is freed with the
//      pipeline, which can happen on another thread.
#pragma once

#include <memory>

#include "datatypes/search/aggregation/source.h"
#include "datatypes/search/aggregation/storage.h"
#include "protocol/base/check.h"

namespace keel::search::aggregation {

inline constexpr std::size_t kMaxBatchRows = 256;
inline constexpr std::size_t kMaxAggregationBytes = std::size_t{256} << 20;
inline constexpr ErrorText kAggregationTooLarge{"The aggregation needs more than 256 MB of memory"};

// What the stages of a pipeline share.
struct Workspace {
    Source& source;
    Batch batch{};
    std::size_t total = 0;  // see Pipeline::total()
    StepMeter meter{};
    Status status{};
    std::size_t batch_rows = 16;
    std::size_t batch_steps = 0;  // since start_batch()

    // Empties the batch, and returns how many rows to put there. Costly rows get small batches, which bounds the work
    // that is done for a whole batch at once, such as freeing it.
    std::size_t start_batch(std::size_t max_rows);

    // Meters a simple loop over values. Returns true if the step should end.
    [[nodiscard]] bool meter_values(std::size_t count) {
        constexpr std::size_t kValueCost = 48;
        return meter.add(count * kValueCost);
    }

    // To be awaited. The coroutine is never resumed.
    [[nodiscard]] std::suspend_always fail(Error error) {
        status = std::move(error);
        return kEndOfStep;
    }
};

class Stage {
  public:
    virtual ~Stage() = default;

    [[nodiscard]] virtual bool has_ended() const = 0;
    // Puts the next rows into Workspace::batch. There may be none although more follow. Not after the end.
    virtual Steps pull(std::size_t max_rows) = 0;
};

using StagePointer = std::unique_ptr<Stage>;

// The first stage: a row without columns for each match.
StagePointer make_scan_stage(Workspace& work);
// Drops the rows of deleted documents.
StagePointer make_liveness_stage(Stage& input, Workspace& work);

StagePointer make_stage(const Load& load, Stage& input, Workspace& work);
StagePointer make_stage(const Apply& apply, Stage& input, Workspace& work);
StagePointer make_stage(const Filter& filter, Stage& input, Workspace& work);
StagePointer make_stage(const Limit& limit, Stage& input, Workspace& work);
StagePointer make_stage(const Rank& rank, Stage& input, Workspace& work);
StagePointer make_stage(const Fuse& fuse, Stage& input, Workspace& work);
StagePointer make_stage(const Sort& sort, Stage& input, Workspace& work);
StagePointer make_stage(const Group& group, Stage& input, Workspace& work);

// Negative if `left` is sorted first. Missing values come last in both directions.
[[nodiscard]] inline int compare_by(const SortKey& key, const Value& left, const Value& right) {
    const bool is_reversed = key.is_descending || !left.exists() || !right.exists();
    KEEL_DCHECK(left.hash() == right.hash() || left.compare(right) != 0);  // invariant 3 of Value
    return is_reversed ? right.compare(left) : left.compare(right);
}

}  // namespace keel::search::aggregation
