// SPDX-License-Identifier: BSD-3-Clause
//
// Tells whether data that can be neither evicted nor declined still fits in `memory-limit`: a file, a payload, or the stream
// of a primary. Whoever loads it asks before each large allocation, and after every few small ones.
//
//     0 ─────────────── the MemoryGuard's line ───── line_bytes() ── the limit
//
// Invariants:
//   1. The line lies above the guard's, so a file or a primary that has filled the same limit fits.
//   2. A refusal rests on a measurement of resident memory, taken after free pages were returned to the kernel.
//
// Not here: the memory of clients and of a forked child (server/memory/memory_guard.h).
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "conf/settings/memory.h"
#include "protocol/base/result.h"

namespace keel {

inline constexpr ErrorText kNoRoomToLoad{"OOM the data does not fit in memory-limit"};

class LoadRoom {
  public:
    // `finish_freeing` runs before a refusal. It waits for memory that another thread is freeing, and may make
    // room for the bytes that are wanted.
    explicit LoadRoom(const Memory& settings, std::function<void(std::uint64_t)> finish_freeing = {})
        : settings_(settings), finish_freeing_(std::move(finish_freeing)) {}

    // Whether the process is below the line, and would stay there with `bytes` more. Most calls need no measurement.
    [[nodiscard]] bool fits(std::uint64_t bytes);
    Status require(std::uint64_t bytes) { return fits(bytes) ? Status{} : Status{kNoRoomToLoad}; }
    // Lets the process grow by this much from now, even beyond the line.
    void grant(std::uint64_t bytes);
    [[nodiscard]] std::uint64_t line_bytes() const;

    // Whether the last answer was no. The following describe that refusal.
    [[nodiscard]] bool has_refused() const { return has_refused_; }
    [[nodiscard]] std::uint64_t wanted_bytes() const { return wanted_bytes_; }
    // The error for the operator, with both sizes.
    [[nodiscard]] Error explain() const;
    // The same, with an estimate for the whole of a file that has been read up to `offset`.
    [[nodiscard]] Error explain(std::uint64_t offset, std::uint64_t file_bytes) const;
    // The same for data that is known to need `bytes`.
    [[nodiscard]] Error explain_need(std::uint64_t bytes) const;
    // explain() as the reply to a command. It starts with kNoRoomToLoad.
    [[nodiscard]] Error reply() const;
    // Whether the error is from one of the explain functions.
    [[nodiscard]] static bool is_refusal(const Error& error);

  private:
    [[nodiscard]] bool measure(std::uint64_t bytes);
    [[nodiscard]] Error refusal(Bytes need) const;

    const Memory& settings_;
    std::function<void(std::uint64_t)> finish_freeing_;
    std::uint64_t granted_line_bytes_ = 0;
    std::uint64_t limit_bytes_ = 0;      // at the last measurement
    std::uint64_t footprint_bytes_ = 0;  // likewise
    std::uint64_t credit_bytes_ = 0;     // that may be allocated before the next one
    std::uint64_t malloced_bytes_ = 0;   // at the last call
    std::uint64_t wanted_bytes_ = 0;
    std::uint32_t calls_ = 0;
    bool has_refused_ = false;
};

}  // namespace keel
