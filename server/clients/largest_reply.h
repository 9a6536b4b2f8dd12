// SPDX-License-Identifier: BSD-3-Clause
//
// The largest unsent reply, which does not count for maxmemory. A reply is built whole, so evicting keys afterwards would
// not lower the peak that it has caused. All other output counts: it can accumulate, and eviction does make up for that.
//
//     a client's output:  | earlier output | the reply | later output |
//                                                      ^ end_
//
// Invariants:
//   1. bytes() is at most what one client was given between two writes to its socket: one reply, and less than
//      TurnBudget::kConnectionBytes before it. It falls as the client reads.
//   2. release() is called before a connection or its output is freed.
#pragma once

#include <cstddef>
#include <cstdint>

namespace keel {

struct Connection;

class LargestReply {
  public:
    // After a request has ended.
    void consider(const Connection& connection);
    // After a write that has left output unsent.
    void note_partial_write(const Connection& connection);
    // Returns the connection's part of bytes().
    std::size_t release(const Connection& connection);

    [[nodiscard]] std::size_t bytes() const { return connection_ == nullptr ? 0 : unsent_bytes(); }

  private:
    [[nodiscard]] std::size_t unsent_bytes() const;

    const Connection* connection_ = nullptr;
    std::uint64_t end_ = 0;  // Session::output_end() after the reply
    std::size_t memory_bytes_ = 0;
    std::uint64_t recount_at_ = UINT64_MAX;  // the Session::bytes_out at which memory_bytes_ is counted again
    std::size_t rounding_bytes_ = 0;         // which the allocator adds to memory_bytes_
};

}  // namespace keel
