// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/namespace_cooling.h"

#include <algorithm>
#include <utility>

namespace keel::tier {

namespace {
constexpr std::int64_t kNamespacePauseUs = 100 * slices::kCoolingUs;
constexpr std::uint64_t kNamespaceBatchBytes = std::uint64_t{1} << 20U;
// More than the server's limit keeps pending, which must not starve a namespace.
constexpr std::int64_t kNamespaceMaxPendingBytes = std::int64_t{32} << 20U;
}  // namespace

Relief NamespaceCooling::relief() const {
    if (is_exhausted()) return Relief::none;
    const Tier::Intake intake = tier_->intake();
    if (!intake.is_open) return Relief::none;
    return intake.is_overdue || is_stalled_ ? Relief::overdue : Relief::coming;
}

std::int64_t NamespaceCooling::allowed_bytes() const {
    return space_.candidates().empty() ? INT64_MAX : tier_->allowance(space_).bytes(space_, tier_->load_steps());
}

// Growth outdates a fruitless pass at once, because eviction would not wait for the slow search.
bool NamespaceCooling::is_exhausted() const {
    return was_fruitless_ && space_.bytes() <= least_bytes_ + space_.settings().max_bytes / 32;
}

// With less, every few writes to a full namespace would wait for a pass.
bool NamespaceCooling::has_found_enough() const { return pass_.found_bytes > space_.settings().max_bytes / 128; }

bool NamespaceCooling::work() {
    const std::uint64_t max_bytes = space_.settings().max_bytes;
    const std::uint64_t bytes = space_.bytes();
    next_work_us_ = kNeverUs;
    least_bytes_ = std::min(least_bytes_, bytes);
    is_active_ = bytes > (is_active_ ? namespace_target_bytes(max_bytes) : namespace_start_bytes(max_bytes));
    is_active_ = is_active_ && !must_evict();
    if (!is_active_ || (was_fruitless_ && !is_exhausted())) {
        was_fruitless_ = false;
        is_whole_pass_ = pass_.segment == 0;
        batch_left_bytes_ = 0;
    }
    const Tier::Intake intake = is_active_ ? tier_->intake() : Tier::Intake{};
    const bool may_cool = intake.is_open && !intake.is_overdue;
    if (!may_cool || intake.free_bytes <= 0 || intake.pending_bytes > kNamespaceMaxPendingBytes) return false;

    const std::int64_t now_us = clock_.steady_us();
    if (was_fruitless_ && now_us < next_search_us_) return false;
    if (batch_left_bytes_ <= 0) {
        // The namespace shrinks only when the last batch has been compressed or written.
        if (intake.pending_bytes != 0 && now_us < next_batch_us_) {
            next_work_us_ = next_batch_us_;
            return false;
        }
        const std::uint64_t wanted_bytes = std::min(bytes - namespace_target_bytes(max_bytes), kNamespaceBatchBytes);
        batch_left_bytes_ = std::min({static_cast<std::int64_t>(wanted_bytes), intake.free_bytes, allowed_bytes()});
    }
    cool_slice();
    next_batch_us_ = next_search_us_ = now_us + kNamespacePauseUs;
    if (!was_fruitless_) next_work_us_ = now_us;
    return true;
}

// Commands that do not wait, such as LREM, can make a value hot as often as it is cooled.
void NamespaceCooling::check_progress(bool is_awaited) {
    tier_->allowance(space_).update(space_, tier_->load_steps());
    is_stalled_ = false;
    if (!is_awaited) {
        progress_bytes_ = UINT64_MAX;
    } else if (space_.bytes() < progress_bytes_) {
        progress_bytes_ = space_.bytes();
        progress_us_ = clock_.steady_us();
    } else if (settings_.timeout_ms != 0) {
        is_stalled_ = std::cmp_greater((clock_.steady_us() - progress_us_) / 1000, settings_.timeout_ms);
    }
}

void NamespaceCooling::cool_slice() {
    const std::int64_t end_us = clock_.steady_us() + tier_->grant_slice();
    if (pass_.segment == 0) least_bytes_ = space_.bytes();
    const std::int64_t wanted_bytes = batch_left_bytes_;
    do batch_left_bytes_ -= tier_->cool_namespace(space_, pass_, batch_left_bytes_);
    while (pass_.segment != KeyTable::kNoSegment && batch_left_bytes_ > 0 && clock_.steady_us() < end_us);
    tier_->allowance(space_).note_cooled(space_, wanted_bytes - batch_left_bytes_);
    if (has_found_enough()) was_fruitless_ = false;
    if (pass_.segment == KeyTable::kNoSegment) end_pass();
}

void NamespaceCooling::end_pass() {
    was_fruitless_ = std::exchange(is_whole_pass_, true) && !has_found_enough();
    pass_ = {};
    batch_left_bytes_ = 0;
}

}  // namespace keel::tier
