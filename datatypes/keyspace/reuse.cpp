// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/reuse.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace keel {

namespace {

constexpr std::uint32_t kReuseBits = 2;
constexpr std::size_t kTicksPerTurnover = 256;
constexpr std::uint32_t kBurstTicks = 4;
// By the advantage, and then by the number of reuses.
constexpr std::uint32_t kScorePerIdleTick[][ReuseTracker::kMaxReuses + 1] = {
    {64, 64, 64, 64}, {64, 45, 40, 36}, {64, 32, 25, 20}, {64, 23, 16, 11},
    {64, 16, 10, 6},  {64, 11, 6, 4},   {64, 8, 4, 2}};
constexpr std::uint32_t kTicksPerAdaptation = 16;
constexpr std::uint32_t kGhostFingerprints = (1U << 14) - 1;

}  // namespace

ReuseTracker::Stamp ReuseTracker::stamp(std::uint32_t reuses, std::uint32_t idle_ticks) const {
    return Stamp{static_cast<std::uint16_t>(tick_ - idle_ticks)} << kReuseBits | std::min(reuses, kMaxReuses);
}

std::uint32_t ReuseTracker::idle_ticks(Stamp stamp) const {
    return static_cast<std::uint16_t>(tick_ - (stamp >> kReuseBits));
}

std::uint32_t ReuseTracker::score(Stamp stamp) const {
    return (idle_ticks(stamp) + 1) * kScorePerIdleTick[advantage_][reuses(stamp)];
}

void ReuseTracker::tick() {
    ++tick_;
    insertions_ = 0;
    if (tick_ % kTicksPerAdaptation == 0) adapt();
}

// The factor is high because a hit on a reused key predicts further hits. With less, `tools/bench traces` has more misses.
void ReuseTracker::adapt() {
    constexpr float kRequiredFactor = 16;
    constexpr float kMinHits = 8;
    auto& [fresh, reused] = margins_;
    const bool favors_recency =
        fresh.hits >= kMinHits && fresh.hits * reused.key_ticks > kRequiredFactor * reused.hits * fresh.key_ticks;
    if (favors_recency && advantage_ > 0) --advantage_;
    if (!favors_recency && advantage_ < kMaxAdvantage) ++advantage_;
    // The hits of new keys decay faster, so that a scan restores the advantage before it has displaced the reused keys.
    fresh = {fresh.hits / 2, fresh.key_ticks / 2};
    reused = {reused.hits * 0.9F, reused.key_ticks * 0.9F};
}

void ReuseTracker::set_minute(std::uint32_t minute) {
    if (std::exchange(minute_, minute) != minute) tick();
}

ReuseTracker::Stamp ReuseTracker::on_use(Stamp before) {
    if (idle_ticks(before) < kBurstTicks) return before;
    if (evicted_score_ != 0 && static_cast<float>(score(before)) >= evicted_score_ / 2) ++margin_of(before).hits;
    return stamp(reuses(before) + 1);
}

ReuseTracker::GhostSlot ReuseTracker::ghost_slot(std::uint64_t hash) {
    // In cluster mode, some bits of the hash are the slot, which may be the same for all keys.
    const std::uint64_t mixed = XXH3_64bits(&hash, sizeof(hash));
    return {ghosts_[(mixed >> 16) % ghost_count_], static_cast<std::uint16_t>(mixed) % kGhostFingerprints + 1};
}

ReuseTracker::Stamp ReuseTracker::on_insert(std::uint64_t hash) {
    ++insertions_since_resize_;
    if (++insertions_ >= insertions_per_tick_) tick();
    if (ghost_count_ == 0) return stamp(0);
    const GhostSlot slot = ghost_slot(hash);
    if (std::uint32_t{slot.ghost} >> kReuseBits != slot.fingerprint) return stamp(0);
    return stamp(reuses(std::exchange(slot.ghost, Ghost{0})) + 1);
}

void ReuseTracker::on_evict(std::uint64_t hash, Stamp stamp) {
    constexpr float kAveragedEvictions = 64;
    evicted_score_ += (static_cast<float>(score(stamp)) - evicted_score_) / kAveragedEvictions;
    margin_of(stamp).key_ticks += static_cast<float>(idle_ticks(stamp) + 1);
    if (ghost_count_ == 0) return;
    const GhostSlot slot = ghost_slot(hash);
    slot.ghost = static_cast<Ghost>(slot.fingerprint << kReuseBits | reuses(stamp));
}

void ReuseTracker::reset() {
    resize(0);
    insertions_since_resize_ = kUnsized;
    advantage_ = kMaxAdvantage;
    evicted_score_ = 0;
    margins_ = {};
}

void ReuseTracker::resize(std::size_t keys) {
    insertions_since_resize_ = 0;
    insertions_per_tick_ = std::max<std::size_t>(keys / kTicksPerTurnover, 1);
    if (keys >= ghost_count_ - ghost_count_ / 4 && keys <= ghost_count_ + ghost_count_ / 4) return;
    ghosts_.reset();
    if (keys != 0) ghosts_.reset(static_cast<Ghost*>(std::calloc(keys, sizeof(Ghost))));
    ghost_count_ = ghosts_ ? keys : 0;
}

}  // namespace keel
