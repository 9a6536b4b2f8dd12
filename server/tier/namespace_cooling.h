// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps one namespace within its own limit by cooling its values, a slice at a time. A namespace with keys to evict
// cools only within its CoolingAllowance. NamespaceLimits applies the namespace's policy when this cannot help.
//
// Invariant: writers wait only while the namespace has shrunk within the last tier-timeout.
#pragma once

#include <cstdint>
#include <memory>

#include "server/core/scheduler.h"
#include "server/memory/limit_cooling.h"
#include "server/tier/tier.h"

namespace keel::tier {

class NamespaceCooling final : public LimitCooling {
  public:
    // `tier` is null until tier-mode is set.
    NamespaceCooling(const std::unique_ptr<Tier>& tier, const Namespace& space, const TierSettings& settings,
                     const Clock& clock)
        : tier_(tier), space_(space), settings_(settings), clock_(clock) {}

    [[nodiscard]] Relief relief() const override;
    [[nodiscard]] bool must_evict() const override { return allowed_bytes() <= 0; }
    void note_failed_eviction() override { tier_->allowance(space_).allow_target(space_); }
    bool work() override;
    void check_progress(bool is_awaited) override;
    [[nodiscard]] std::int64_t next_work_us() const override { return next_work_us_; }

  private:
    [[nodiscard]] std::int64_t allowed_bytes() const;
    [[nodiscard]] bool is_exhausted() const;
    [[nodiscard]] bool has_found_enough() const;
    void cool_slice();
    void end_pass();

    const std::unique_ptr<Tier>& tier_;
    const Namespace& space_;
    const TierSettings& settings_;
    const Clock& clock_;
    NamespacePass pass_;
    bool is_active_ = false;         // from the start threshold down to the target
    bool is_whole_pass_ = true;      // it has been active since the pass began
    bool was_fruitless_ = false;     // the last whole pass; writers do not wait for further ones
    std::uint64_t least_bytes_ = 0;  // of the namespace, since the last pass began
    std::int64_t batch_left_bytes_ = 0;
    std::int64_t next_batch_us_ = 0;  // or as soon as nothing is pending
    std::int64_t next_search_us_ = 0;
    std::int64_t next_work_us_ = kNeverUs;
    // The smallest size since it exceeded the limit, and when it reached that.
    std::uint64_t progress_bytes_ = UINT64_MAX;
    std::int64_t progress_us_ = 0;
    bool is_stalled_ = false;
};

}  // namespace keel::tier
