// SPDX-License-Identifier: BSD-3-Clause
//
// Which part of a client's output has to wait until the AOF has reached the disk (appendfsync always):
//
//     output    | sent | may go | waits for offset 900 | waits for offset 1200 |
//                               ^begin                 ^begin
//
// Invariants:
//   1. From one mark to the next neither `begin` nor `offset` gets smaller.
//   2. Output behind a mark waits for that mark, too: replies leave in their order.
//
// Not here: which client waits (clients/held_output.h), which replies have to (storage/append_log.cpp).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace keel {

class ReplyMarks {
  public:
    // Nothing waits.
    [[nodiscard]] bool empty() const { return marks_.empty(); }
    void clear() { marks_.clear(); }

    // The output from byte `begin` on, counted from the connection's first, waits until the AOF is durable up to
    // `offset`. `answers`: the reply to a write of this client is in it, not only messages about writes of others. One
    // sync covers all that is behind `written`, so it needs one mark only.
    void add(std::uint64_t begin, std::uint64_t offset, bool answers, std::uint64_t written) {
        if (marks_.empty() || marks_.back().offset <= written) return marks_.push_back({begin, begin, offset, answers});
        marks_.back().last_begin = begin;
        marks_.back().offset = offset;
        marks_.back().answers |= answers;
    }

    // How many of the `unsent` bytes of output may go, with the AOF durable up to `durable` and `sent` bytes sent so far.
    [[nodiscard]] std::size_t may_go(std::uint64_t durable, std::uint64_t sent, std::size_t unsent) {
        std::erase_if(marks_, [durable](const Mark& mark) { return mark.offset <= durable; });
        if (marks_.empty()) return unsent;
        const std::uint64_t begin = marks_.front().begin;
        return begin > sent ? static_cast<std::size_t>(begin - sent) : 0;
    }

    // The output from `begin` to `end` was replaced by errors, which end at `new_end` and wait for nothing.
    void replace(std::uint64_t begin, std::uint64_t end, std::uint64_t new_end) {
        std::erase_if(marks_, [&](const Mark& mark) { return mark.begin >= begin && mark.last_begin < end; });
        for (Mark& mark : marks_) {
            if (mark.begin >= begin) mark.begin = std::max(mark.begin, end) - end + new_end;
            if (mark.last_begin >= end) mark.last_begin = mark.last_begin - end + new_end;
        }
    }

    // Whether any output before byte `end` waits, as of the last may_go().
    [[nodiscard]] bool holds_before(std::uint64_t end) const { return !marks_.empty() && marks_.front().begin < end; }

    // Whether a reply to a write of this client waits.
    [[nodiscard]] bool has_answers() const {
        return std::any_of(marks_.begin(), marks_.end(), [](const Mark& mark) { return mark.answers; });
    }

    [[nodiscard]] std::size_t size() const { return marks_.size(); }

  private:
    struct Mark {
        std::uint64_t begin;
        std::uint64_t last_begin;  // of the last output that was added to it
        std::uint64_t offset;
        bool answers;
    };
    std::vector<Mark> marks_;
};

}  // namespace keel
