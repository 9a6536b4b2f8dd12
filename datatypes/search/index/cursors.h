// SPDX-License-Identifier: BSD-3-Clause
//
// Cursors: the aggregations that wait for FT.CURSOR READ.
//
//     open() ─> idle ── take() ─> being read ── put_back() ─> idle
//
// Invariant: while a cursor is being read, only that command owns its aggregation. So a command that ends in any other
// way than put_back(), such as by an error or a disconnection, also ends the cursor. So does a page that is later
// replaced by UNCERTAIN, because a repeated read would skip it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel {
struct Context;
}

namespace keel::search {

class Index;
namespace aggregation {
class Aggregation;
}

inline constexpr std::size_t kMaxCursorsPerIndex = 128;

// Times are those of the steady clock.
class Cursors {
  public:
    using Id = std::int64_t;
    using State = std::shared_ptr<aggregation::Aggregation>;
    // Becomes true if an error replaces a reply. Null if that cannot happen.
    using LossFlag = std::shared_ptr<const bool>;

    struct Usage {
        std::size_t count = 0;
        std::size_t idle_count = 0;
        std::size_t index_count = 0;
        std::size_t bytes = 0;  // when they were opened
    };

    // Of all indexes, except for `index_count`.
    [[nodiscard]] Usage usage(const Index& index) const;
    // Whether a cursor of `bytes` may be opened. `maxmemory` is 0 if there is none.
    Status check_room(const Index& index, std::size_t bytes, std::uint64_t maxmemory,
                      std::uint64_t pool_bytes = UINT64_MAX) const;
    Id open(const Index& index, Bytes user, const State& state, std::size_t bytes, std::int64_t expires_us);
    Result<State> take(const Index& index, Id id, Bytes user, LossFlag is_page_lost);
    // Does nothing if the cursor was closed meanwhile.
    void put_back(const Index& index, Id id, std::int64_t expires_us);
    Status close(const Index& index, Id id, Bytes user);
    void close_all(const Index& index) { tables_.erase(&index); }
    void close_expired(std::int64_t now_us);
    // Closes idle cursors, the largest first, until they have held `bytes`. Returns what they held, most of which is
    // freed in the background. Small cursors stay open.
    std::size_t close_largest_idle(std::size_t bytes);

    // The name of the ACL user of a request.
    std::function<Bytes(const Context&)> user_of = [](const Context&) { return Bytes{}; };
    std::function<LossFlag(const Context&)> watch_reply = [](const Context&) { return LossFlag{}; };

  private:
    struct Cursor {
        std::string user;
        State::weak_type state;
        std::size_t bytes;
        State idle_state{};
        std::int64_t expires_us = 0;
        std::vector<LossFlag> unconfirmed_pages{};
    };

    // Null if it has ended.
    Cursor* find(const Index& index, Id id);

    std::map<const Index*, std::map<Id, Cursor>> tables_;
    std::int64_t next_expiry_us_ = INT64_MAX;  // no cursor expires earlier
};

}  // namespace keel::search
