// SPDX-License-Identifier: BSD-3-Clause
//
// A query in progress: its options, its view of the data, its reply so far, and the work done in the current step.
// The body of a query is a coroutine, which runs at once if it is short, and otherwise in slices.
//
//     Steps write_keys(Query& query) {
//         for (...) {
//             query.reply.bulk(key);
//             ++query.length;
//             if (query.spend(kSeriesCost)) co_await kEndOfStep;
//         }
//     }
#pragma once

#include <span>

#include "datatypes/command/request_budget.h"
#include "datatypes/command/slicer.h"
#include "datatypes/timeseries/query/query_view.h"
#include "protocol/base/memory_meter.h"

namespace keel::timeseries {

// Work is measured in decoded samples.
inline constexpr std::size_t kValueCost = 8;
inline constexpr std::size_t kSeriesCost = 32;
inline constexpr std::size_t kTextBytesPerCost = 32;

class Query {
  public:
    using Body = Steps (*)(Query&);

    // Replies with an aggregate of the elements that `body` writes, or with its error.
    static Status run(Context& cx, QueryOptions options, ReplyKind kind, Body body);
    Query(Context& cx, QueryOptions parsed);

    // Returns true if the step should end.
    bool spend(std::size_t cost) { return (spent_ += cost) >= kStepCost; }
    // The body is not resumed after this step.
    void fail(Error error);
    // With LATEST, the ACL check for the series upstream.
    Status require_sources_of(const Series& series) const;
    // Moves what was written to `nested` into `reply`, as an array.
    void end_nested(std::size_t count);

  private:
    static constexpr std::size_t kStepCost = 2048;

    static Steps continue_in_slices(std::unique_ptr<Query> query, SlicedOutput& out);
    // Moves the reply so far to `sliced`, unless that is null.
    bool step(Reply* sliced);
    Status send(Reply& out, ReplyKind kind);

    OutputBuffer buffer_;
    OutputBuffer nested_buffer_;

  public:
    const QueryOptions options;
    KeyAccess access;
    QueryView view;
    Reply reply;
    Reply nested;            // for the elements of an inner array whose length is not known yet
    std::size_t length = 0;  // of the outer aggregate
    std::uint64_t empty_buckets = 0;

  private:
    std::size_t spent_ = 0;
    const RequestBudget budget_;
    MemoryMeter memory_;
    Status status_;
    Steps steps_;
};

void write_value(Reply& out, double value);
// [timestamp, value...]
void write_row(Reply& out, Timestamp time, std::span<const double> values);
// An empty array for null.
void write_sample(Reply& out, const Sample* sample);

}  // namespace keel::timeseries
