// SPDX-License-Identifier: BSD-3-Clause
//
// RequestBudget: how much memory one request may hold for its reply and its scratch space together. A handler needs it
// if a short request can make either grow faster than the data: SRANDMEMBER key -1000000000, or a key named many times.
//
//     budget = min(kBaseBytes + 8 * the memory of the values read, ceiling)
//     ceiling = max(1 GiB, used memory), but no more than is free within `memory-limit` when the request begins
//
// The reply alone must also fit the hard output limit of normal clients, unless a script receives it.
//
//     BoundedReply bounded{cx, RequestBudget{cx}};
//     KEEL_TRY(bounded.expect_bulks(count));            // too many, even if they are empty: an error at once
//     bounded.reply().array(count);
//     for (...; bounded.fits(); ...) bounded.reply().bulk(...);
//     return bounded.send();                            // the whole reply, or an error in its place
//
// Invariants:
//   1. A write from the primary or the AOF has no limit.
//   2. A budget keeps no reference to the Context, so a sliced command may keep it.
#pragma once

#include <absl/functional/function_ref.h>

#include <algorithm>
#include <cstdint>
#include <limits>

#include "protocol/resp/reply.h"

namespace keel {

struct Context;

class RequestBudget {
  public:
    // About 20 million short elements.
    static constexpr std::uint64_t kBaseBytes = std::uint64_t{128} << 20;

    // Starts at kBaseBytes.
    explicit RequestBudget(const Context& cx);
    // Starts at the ceiling, for a request that does not measure the values that it reads.
    [[nodiscard]] static RequestBudget at_ceiling(const Context& cx);

    // The request reads a value that takes `memory_bytes`.
    void allow_for_value(std::uint64_t memory_bytes);

    // The budget of a reply that is in memory `copies` times while it is built.
    [[nodiscard]] RequestBudget with_copies(std::uint64_t copies) const;

    [[nodiscard]] std::uint64_t max_reply_bytes() const { return std::min(max_bytes_, max_output_bytes_); }
    // `reply_bytes` are part of `total_bytes`.
    [[nodiscard]] Status check(std::uint64_t reply_bytes, std::uint64_t total_bytes) const;
    [[nodiscard]] Status check_reply(std::uint64_t bytes) const { return check(bytes, bytes); }
    [[nodiscard]] Status check_scratch(std::uint64_t bytes) const { return check(0, bytes); }

  private:
    static constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();

    void raise_to(std::uint64_t bytes);

    std::uint64_t max_bytes_ = kBaseBytes;
    std::uint64_t max_output_bytes_ = kUnlimited;
    std::uint64_t free_bytes_ = kUnlimited;
    std::uint64_t free_for_copies_bytes_ = 0;  // not part of free_bytes_
    std::uint64_t ceiling_bytes_ = 0;          // 0 until it is needed; then fixed, so that the reply does not raise it
};

// A reply that is written apart from the client's output, so that an error can still replace it.
class BoundedReply {
  public:
    BoundedReply(Context& cx, const RequestBudget& budget);

    [[nodiscard]] RequestBudget& budget() { return budget_; }
    [[nodiscard]] Reply& reply() { return reply_; }
    [[nodiscard]] Status expect_bulks(std::uint64_t count) const;
    // Call it before each element. False: the rest would not reach the client, because the reply is too large or muted.
    [[nodiscard]] bool fits() const { return out_.bytes() <= budget_.max_reply_bytes() && !reply_.muted(); }
    [[nodiscard]] Status send();

  private:
    Context& cx_;
    RequestBudget budget_;
    OutputBuffer out_;
    Reply reply_;
};

// A command that replies with one value per argument checks its budget only after each so many.
inline constexpr std::size_t kUncheckedValues = 128;
// For such a command with more arguments. Replies with an array of `total` values. `write` writes `count` of them to
// cx.reply(), from index `first` on.
Status reply_with_many_values(Context& cx, std::size_t total,
                              absl::FunctionRef<void(std::size_t first, std::size_t count)> write);

}  // namespace keel
