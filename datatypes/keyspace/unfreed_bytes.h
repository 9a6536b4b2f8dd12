// SPDX-License-Identifier: BSD-3-Clause
//
// An estimate of the memory that the background thread has yet to free. Like used_memory(), it covers the whole process.
//
// Keyspace::bytes_being_freed() errs on the high side, because too low a figure would evict keys: a flush counts as all
// used memory, and a job counts until the event loop learns of its end, which it does not during a script or EXEC.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace keel {

inline std::atomic<std::uint64_t> unfreed_bytes = 0;

// Counts `bytes` until the returned job has run, which it must do exactly once.
template <typename Job>
[[nodiscard]] auto counted_as_unfreed(std::uint64_t bytes, Job job) {
    unfreed_bytes += bytes;
    return [bytes, job = std::move(job)] {
        job();
        unfreed_bytes -= bytes;
    };
}

}  // namespace keel
