// SPDX-License-Identifier: BSD-3-Clause
//
// The replies in a client's output that wait for a majority of the voters (QUORUM and STRONG), for the commit of a
// write-through backing store, or for both.
//
//     output    | sent | may go | 3 replies, need offset 900 | PONG | 1 reply, needs offset 1200 on disk |
//
// Invariants:
//   1. Output behind a held reply waits too, so only the first hold is ever decided.
//   2. A hold covers whole replies, of which no byte has been sent. Each can therefore be replaced by an error.
//   3. A timeout starts at the end of the event-loop iteration, when the voters are asked: not while slow commands of other
//      clients delay that.
//
// Not here: replies that wait for the local AOF (reply_marks.h); which clients are held (clients/held_output.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "conf/settings/consistency_level.h"
#include "datatypes/keyspace/key_load.h"
#include "replication/watermark.h"

namespace keel {

class UnconfirmedReplies {
  public:
    struct Hold {
        std::uint64_t begin;  // bytes, counted from the connection's first
        std::uint64_t end;
        repl::Watermark needed;
        std::int32_t timeout_ms;
        ConsistencyLevel level;  // eventual: it waits only for the commit
        bool has_failed = false;
        std::uint32_t replies = 1;
        std::int64_t since_us = 0;                // 0: the timeout has not started
        std::shared_ptr<const KeyLoad> commit{};  // has a timeout of its own
        std::shared_ptr<bool> is_lost{};          // see watch_next()

        [[nodiscard]] std::int64_t deadline_us() const { return since_us + std::int64_t{1000} * timeout_ms; }
    };

    [[nodiscard]] bool empty() const { return holds_.empty(); }
    [[nodiscard]] std::size_t size() const { return holds_.size() - first_; }
    // The level of the first hold, if that begins before byte `end`.
    [[nodiscard]] std::optional<ConsistencyLevel> level_before(std::uint64_t end) const {
        if (holds_.empty() || holds_[first_].begin + shift_ >= end) return std::nullopt;
        return holds_[first_].level;
    }
    [[nodiscard]] const repl::Watermark& first_needed() const { return holds_[first_].needed; }
    [[nodiscard]] std::size_t memory_bytes() const { return holds_.capacity() * sizeof(Hold); }

    // Adjacent replies of one iteration share a hold.
    void add(Hold hold);
    // Precedes the add() of the same reply.
    void add_commit(std::uint64_t begin, std::uint64_t end, std::shared_ptr<const KeyLoad> commit);
    // The result becomes true if an error replaces the reply of the next add().
    [[nodiscard]] std::shared_ptr<const bool> watch_next();
    void start_timeouts(std::int64_t now_us);
    [[nodiscard]] Hold first() const;
    void fail_first();
    void confirm_first() { holds_[first_].level = ConsistencyLevel::eventual; }
    void remove_first();
    // Earlier output has grown by `bytes`, modulo 2^64. O(1)
    void shift(std::uint64_t bytes) { shift_ += bytes; }
    void clear();

  private:
    std::vector<Hold> holds_;  // from first_ on; their positions lack shift_
    std::size_t first_ = 0;
    std::uint64_t shift_ = 0;
    std::shared_ptr<bool> is_next_lost_;
};

}  // namespace keel
