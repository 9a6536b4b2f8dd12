// SPDX-License-Identifier: BSD-3-Clause
//
// LongPop: the reply of a pop of many elements, written in steps. Removing them takes time only for each node.
#pragma once

#include "datatypes/command/precomputation.h"
#include "datatypes/command/result_meter.h"
#include "datatypes/list/handler.h"

namespace keel::list {

class LongPop final : public Precomputation {
  public:
    // `entry` may be null, or of another type.
    [[nodiscard]] static std::unique_ptr<Precomputation> plan(const Context& cx, const Entry* entry, End end,
                                                              std::int64_t count);
    [[nodiscard]] static std::shared_ptr<LongPop> take(Context& cx, std::int64_t count) {
        return count >= kMinLongCount ? take_precomputed<LongPop>(cx) : nullptr;
    }

    LongPop(const Context& cx, const List& list, End end, std::size_t count)
        : reply_(cx), meter_(cx, ResultMeter::Pace::sliced), list_(list), end_(end), count_(count) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override;
    Steps compute() override;

    // Whether the reply has fitted in memory.
    [[nodiscard]] Status status() const { return meter_.status(); }
    // As pop_values(), with an array.
    void apply(Context& cx, const Key& key, Entry* entry);

  private:
    PrecomputedReply reply_;
    ResultMeter meter_;
    const List list_;
    const End end_;
    const std::size_t count_;
};

}  // namespace keel::list
