// SPDX-License-Identifier: BSD-3-Clause
//
// When the bytes of the replication stream were appended, by this server's steady clock: for leases and replica lag.
//
// Invariant: a reported time is never later than the true one. It is exact to a millisecond for recent bytes, and becomes
// coarser with their age.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace keel::repl {

class StreamTimes {
  public:
    // The bytes after `offset` are appended now.
    void note(std::uint64_t offset, std::int64_t now_us);
    // Of the last byte before `end`; none if that is older than all samples.
    [[nodiscard]] std::optional<std::int64_t> time_of(std::uint64_t end) const;

  private:
    struct Sample {
        std::uint64_t offset;
        std::int64_t time_us;
    };
    std::vector<Sample> samples_;
};

}  // namespace keel::repl
