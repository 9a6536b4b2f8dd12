// SPDX-License-Identifier: BSD-3-Clause
//
// The time that background tasks may take in one event-loop iteration. A task asks for a slice of its usual length. If the
// tasks of an iteration ask for more than the budget together, all slices shrink by the same factor.
//
//     budget = kBudgetUs + the time that clients took
//
// Invariants:
//   1. The time of one task never counts as the clients' time, so tasks do not lengthen each other's slices.
//   2. No task is skipped. Each does at least one step of its work, however short its slice is.
//   3. While no task asks for a slice, the event loop measures nothing.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

namespace keel {

// The usual slices.
namespace slices {

inline constexpr std::int64_t kMinPacedUs = 40;  // see SlicePacer
inline constexpr std::int64_t kMaxPacedUs = 250;
inline constexpr std::int64_t kPrecomputationUs = 250;  // longer, because the writers of its inputs wait for it
inline constexpr std::int64_t kMaxPrecomputationUs = 10'000;
inline constexpr std::int64_t kExpiryUs = 250;
inline constexpr std::int64_t kKeyScanUs = 250;
inline constexpr std::int64_t kNamespaceLimitsUs = 250;
inline constexpr std::int64_t kSlotDeletionUs = 250;
inline constexpr std::int64_t kPartialFlushUs = 500;
inline constexpr std::int64_t kCompactionUs = 100;
inline constexpr std::int64_t kCoolingUs = 200;
inline constexpr std::int64_t kSiteTasksUs = 500;

// These are outside the budget. They serve clients, or must keep up with another server.
inline constexpr std::int64_t kFirstOfCommandUs = 200;
inline constexpr std::int64_t kShardRepliesUs = 500;
inline constexpr std::int64_t kFullSyncLoadUs = 1000;
inline constexpr std::int64_t kQueuedStreamUs = 2000;
inline constexpr std::int64_t kSiteSendingUs = 500;
inline constexpr std::int64_t kMinSiteMergeUs = 500;
inline constexpr std::int64_t kMaxSiteMergeUs = 2000;

}  // namespace slices

class BackgroundTime {
  public:
    static constexpr std::int64_t kBudgetUs = 600;

    // ---- For tasks

    // The length of a slice that begins now.
    [[nodiscard]] std::int64_t grant(std::int64_t wanted_us) {
        wanted_us_ += wanted_us;
        const std::int64_t demand_us = std::max(wanted_us_, wanted_before_us_);
        const std::int64_t budget_us = kBudgetUs + load_us();
        const std::int64_t slice_us = demand_us <= budget_us ? wanted_us : wanted_us * budget_us / demand_us;
        granted_us_ += slice_us;
        return slice_us;
    }
    // The time that clients take in an iteration. A single slow iteration does not count.
    [[nodiscard]] std::int64_t load_us() const { return std::min(loads_us_[0], loads_us_[1]); }

    // ---- For the event loop

    // Whether this iteration should call note_foreground().
    [[nodiscard]] bool is_in_use() const { return wanted_before_us_ != 0; }
    // The time from the start of the iteration to its background phase. Some tasks run within it.
    void note_foreground(std::int64_t took_us) {
        loads_us_ = {loads_us_[1], std::max<std::int64_t>(took_us - granted_us_, 0)};
    }
    void end_iteration() {
        if ((wanted_us_ | wanted_before_us_) == 0) [[likely]]
            return;
        wanted_before_us_ = std::exchange(wanted_us_, 0);
        granted_us_ = 0;
        if (wanted_before_us_ == 0) loads_us_ = {};
    }

  private:
    std::int64_t wanted_us_ = 0;         // in this iteration, so far
    std::int64_t wanted_before_us_ = 0;  // in the previous one, which predicts this one
    std::int64_t granted_us_ = 0;
    std::array<std::int64_t, 2> loads_us_{};
};

}  // namespace keel
