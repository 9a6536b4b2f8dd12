// SPDX-License-Identifier: BSD-3-Clause
//
// Where in the command stream each key was last changed, so that a STRONG read or a lease read waits only for writes that it
// may have seen. Keys share 16,384 cells by their hash, whatever their database.
//
// Invariant: the position reported for a command is never before the last change of anything that it can read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/session/call.h"

namespace keel {

class Effects;
class Keyspace;

class RecentWrites {
  public:
    // Any key may have changed before `position` (CommandStream::position).
    RecentWrites(const Keyspace& keyspace, std::uint64_t position)
        : keyspace_(keyspace), cells_(std::size_t{1} << kCellBits), floor_(position), last_(position) {}

    // `call` has had these effects, which end at `position`; null: expiry or eviction.
    void note(const Effects& effects, const Call* call, std::uint64_t position);
    // Null: a command that is not known.
    [[nodiscard]] std::uint64_t last_change(const Call* call) const;

  private:
    static constexpr unsigned kCellBits = 14;
    [[nodiscard]] static std::size_t cell_of(std::uint64_t hash) {
        return (hash * 0x9e3779b97f4a7c15) >> (64 - kCellBits);
    }

    const Keyspace& keyspace_;
    std::vector<std::uint64_t> cells_;
    std::uint64_t floor_;  // the last change that may concern any key
    std::uint64_t last_;   // the last change of all
};

}  // namespace keel
