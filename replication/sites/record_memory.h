// SPDX-License-Identifier: BSD-3-Clause
//
// An estimate of the memory that a site takes, at its peak, to write or to merge a record.
#pragma once

#include <cstdint>

namespace keel::sites {

// A record is copied into a frame, its compressed form, the journal, the AOF and the replication stream, and its values
// into the data and the commands that propagate them. Each change also adds to the history.
[[nodiscard]] constexpr std::uint64_t record_memory_bytes(std::uint64_t record_bytes, std::uint64_t changes) {
    constexpr std::uint64_t kCopies = 9;
    constexpr std::uint64_t kBytesPerChange = 256;
    return kCopies * record_bytes + kBytesPerChange * changes;
}

}  // namespace keel::sites
