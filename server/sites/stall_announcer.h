// SPDX-License-Identifier: BSD-3-Clause
//
// Tells the replicas before one large record blocks the event loop (ElectionTimer::expect_stall). Otherwise each
// new primary would start on the same record, and be replaced before it has finished.
//
//     may_stall(): false ─ flush() ─> announced ─ acknowledged ─> may_stall(): true ─ flush() ─> ended
//
// Invariants:
//   1. With voters, the work starts only when a majority has the announcement.
//   2. While this server stays primary, each announcement gets its end, even if the work is given up.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "server/sites/dependencies.h"

namespace keel::sites {

// Smaller steps need no announcement.
inline constexpr std::uint64_t kStallChanges = 20'000;
inline constexpr std::uint64_t kStallBytes = std::uint64_t{16} << 20;

// The time that other servers add to their timeouts for one step. It is generous, because a step that times out is
// repeated. 0 for a small step.
[[nodiscard]] constexpr std::int64_t stall_seconds(std::uint64_t bytes, std::uint64_t changes = 0) {
    return static_cast<std::int64_t>(4 * (bytes / kStallBytes) + changes / kStallChanges);
}

class StallAnnouncer {
  public:
    static constexpr std::int64_t kRetryUs = 1000;

    explicit StallAnnouncer(const Dependencies& deps) : deps_(deps) {}

    // Whether work with these stall_seconds() may run in this iteration. If not, ask again after kRetryUs.
    [[nodiscard]] bool may_stall(std::int64_t seconds);
    // After that work, outside a unit of the stream. Returns true if it has written to the stream.
    bool flush();
    [[nodiscard]] bool is_active() const { return notice_.has_value(); }

  private:
    struct Notice {
        std::uint64_t offset;
        std::int64_t seconds;
        std::int64_t sent_us;
        std::int64_t asked_us;
        std::vector<std::uint64_t> sessions;  // of the online replicas, sorted
        bool is_used = false;
    };

    [[nodiscard]] std::vector<std::uint64_t> online_sessions() const;
    [[nodiscard]] bool is_acknowledged() const;
    void write_record(std::int64_t seconds);

    const Dependencies& deps_;
    std::optional<Notice> notice_;
    std::uint64_t overdue_offset_ = 0;  // a replica that has not reached it delays no further work
    std::int64_t wanted_s_ = 0;
    std::int64_t flushed_us_ = 0;
};

}  // namespace keel::sites
