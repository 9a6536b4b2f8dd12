// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/age.h"

#include <algorithm>

namespace keel {

void Ages::set_policy(bool lfu, int log_factor, int decay_minutes, ReuseScope scope) noexcept {
    if (tracks_reuse() != (scope != ReuseScope::off)) {
        switch_stamp_ = reuse.stamp(0);
        switch_seconds_ = seconds_;
        reuse.reset();
    }
    reuse_scope_ = scope;
    lfu_ = lfu || tracks_reuse();
    log_factor_ = log_factor;
    decay_minutes_ = decay_minutes;
}

void Ages::set_policy(EvictionPolicy policy, const Memory& settings) noexcept {
    const bool lfu = policy == EvictionPolicy::allkeys_lfu || policy == EvictionPolicy::volatile_lfu;
    ReuseScope scope = ReuseScope::off;
    if (policy == EvictionPolicy::allkeys_reuse) scope = ReuseScope::all_keys;
    if (policy == EvictionPolicy::volatile_reuse) scope = ReuseScope::volatile_keys;
    set_policy(lfu, settings.lfu_log_factor, settings.lfu_decay_minutes, scope);
}

std::uint32_t Ages::from_frequency(std::uint8_t frequency) const noexcept {
    if (tracks_reuse()) return kReuse | reuse.stamp(reuses_for(frequency));
    return kLfu | (minutes_ % kMinutesPerWrap) << 8 | frequency;
}

// Between the forms, a tick counts as a second. That keeps the order of the keys.
std::uint32_t Ages::estimate_idle_seconds(std::uint32_t age) const noexcept {
    if (age < kReuse) return idle_minutes(age) * 60;
    return reuse.idle_ticks(age - kReuse) + (tracks_reuse() ? 0 : (seconds_ - switch_seconds_) & kMask);
}

ReuseTracker::Stamp Ages::reuse_stamp(const Entry& entry) const noexcept {
    if (entry.age() >= kReuse) return entry.age() - kReuse;
    const std::uint32_t idle = reuse.idle_ticks(switch_stamp_) + idle_seconds(entry);
    const std::uint32_t reuses = (entry.age() & kLfu) == 0 ? 0 : reuses_for(frequency(entry));
    return reuse.stamp(reuses, std::min<std::uint32_t>(idle, UINT16_MAX));
}

std::uint32_t Ages::on_insert(std::uint64_t hash) noexcept {
    reuse.set_minute(minutes_);
    return kReuse | reuse.on_insert(hash);
}

std::uint8_t Ages::frequency(const Entry& entry) const noexcept {
    const std::uint32_t age = entry.age();
    const bool is_stamp = age >= kReuse;
    const bool counted = (age & kLfu) != 0 && !is_stamp;
    const std::uint32_t reuses = is_stamp ? ReuseTracker::reuses(age) : 1;  // used at least once since it was made
    const std::uint32_t count = counted ? age & 0xFF : kFirstCount + reuses;
    if (decay_minutes_ <= 0 || (is_stamp && tracks_reuse())) return static_cast<std::uint8_t>(count);
    const std::uint32_t idle = counted ? idle_minutes(age) : idle_seconds(entry) / 60;
    const std::uint32_t lost = idle / static_cast<std::uint32_t>(decay_minutes_);
    return static_cast<std::uint8_t>(lost > count ? 0 : count - lost);
}

void Ages::touch_lfu(Entry& entry) noexcept {
    if (tracks_reuse()) {
        reuse.set_minute(minutes_);
        const std::uint32_t age = kReuse | reuse.on_use(reuse_stamp(entry));
        if (age != entry.age()) entry.set_age(age);
        return;
    }
    std::uint32_t count = frequency(entry);
    if (count < 255) {
        const double above = count > kFirstCount ? static_cast<double>(count - kFirstCount) : 0;
        if (random_.unit() * (above * log_factor_ + 1) < 1) ++count;
    }
    entry.set_age(from_frequency(static_cast<std::uint8_t>(count)));
}

}  // namespace keel
