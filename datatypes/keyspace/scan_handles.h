// SPDX-License-Identifier: BSD-3-Clause
//
// The cursors of SCANs that use an ordered index. Such a position is a key, which does not fit in a cursor, so the cursor is
// a random handle for a stored OrderedWalk. Handles are reusable, and belong to no connection. The oldest make room.
//
//     bit   | 46 | 45 44 | 43 ... 20 | 19 ... 14 | 13 ... 0 |
//           | 1  | 0     | random    | all set   | random   |      below 10^14, because Lua prints 14 digits of a number
//
// Invariants:
//   1. No cursor of a KeyTable is a handle. It is below 2^46, or in cluster mode has a table's level in bits 14 to 19.
//   2. Any handle may be forgotten: a SCAN with an unknown one walks the table from its start.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>

#include "datatypes/keyspace/ordered_walk.h"
#include "protocol/base/random.h"

namespace keel {

class ScanHandles {
  public:
    // What a handle is valid for.
    struct Request {
        int db;
        std::uint64_t pattern_hash;
        bool operator==(const Request&) const = default;
    };

    // A handle that is never known.
    static constexpr std::uint64_t kUnknown = std::uint64_t{1} << 46 | std::uint64_t{63} << 14;
    [[nodiscard]] static constexpr bool is_handle(std::uint64_t cursor) { return (cursor & ~kRandomBits) == kUnknown; }

    // `max_memory` is the server's limit, or 0.
    void fit_into(std::uint64_t max_memory);
    // Returns kUnknown if the walk's bounds are too long.
    [[nodiscard]] std::uint64_t add(const Request& request, OrderedWalk walk, Random& random);
    // Null if the handle is unknown, or is that of another request. Valid until the next change.
    [[nodiscard]] const OrderedWalk* find(const Request& request, std::uint64_t handle) const;

  private:
    static constexpr std::uint64_t kRandomBits = ((std::uint64_t{1} << 44) - 1) & ~kUnknown;
    static constexpr std::size_t kMaxBytes = std::size_t{4} << 20;

    struct Position {
        Request request;
        OrderedWalk walk;
    };
    [[nodiscard]] static std::size_t bytes_of(const OrderedWalk& walk);
    void trim();

    std::unordered_map<std::uint64_t, Position> positions_;
    std::deque<std::uint64_t> by_age_;
    std::size_t bytes_ = 0;
    std::size_t max_bytes_ = kMaxBytes;
};

}  // namespace keel
