// SPDX-License-Identifier: BSD-3-Clause
//
// The 25 bits of age in an entry: when it was last used (LRU), or how often of late (LFU).
//
//     LRU: | 0 | seconds, 24 bits (wraps after 194 days) |
//     LFU: | 1 | minute of last decrement, 16 bits | logarithmic counter, 8 bits |
//     reuse: | 1 | 111111 | stamp, 18 bits (reuse.h) |       LFU's minute wraps before it reaches these six bits
//
// To OBJECT, RESTORE and RDB files, a reuse policy is an LFU policy whose counter is 5 plus the number of reuses.
//
// The policy may change while there are keys. Each keeps its age in the older form until it is used again; what the new
// policy asks is then estimated, so that keys in use stay.
//
// The counter starts at 5, grows with a probability that falls as it grows (lfu-log-factor) and loses one for each
// lfu-decay-time minutes without use: the scheme Redis documents under LFU, so that OBJECT FREQ and RESTORE FREQ
// mean the same.
#pragma once

#include <cstdint>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/entry.h"
#include "datatypes/keyspace/reuse.h"
#include "protocol/base/random.h"

namespace keel {

enum class ReuseScope : std::uint8_t { off, all_keys, volatile_keys };

class Ages {
  public:
    explicit Ages(std::uint64_t seed = 1) : random_(seed) {}

    void set_now(UnixMs now_ms) noexcept {
        seconds_ = static_cast<std::uint32_t>(now_ms / 1000) & kMask;
        minutes_ = static_cast<std::uint32_t>(now_ms / 60'000);
    }
    void set_policy(bool lfu, int log_factor, int decay_minutes, ReuseScope scope = ReuseScope::off) noexcept;
    void set_policy(EvictionPolicy policy, const Memory& settings) noexcept;
    [[nodiscard]] ReuseScope reuse_scope() const noexcept { return reuse_scope_; }
    [[nodiscard]] bool tracks_reuse() const noexcept { return reuse_scope_ != ReuseScope::off; }
    [[nodiscard]] bool lfu() const noexcept { return lfu_; }
    [[nodiscard]] std::uint32_t clock_seconds() const noexcept { return seconds_; }

    // The age of an entry that is made now.
    [[nodiscard]] std::uint32_t fresh() const noexcept { return lfu_ ? from_frequency(kFirstCount) : seconds_; }
    void touch(Entry& entry) noexcept {
        if (!lfu_) {
            if (!entry.has_age(seconds_)) entry.set_age(seconds_);
            return;
        }
        touch_lfu(entry);
    }
    [[nodiscard]] std::uint32_t idle_seconds(const Entry& entry) const noexcept {
        const std::uint32_t age = entry.age();
        return (age & kLfu) == 0 ? (seconds_ - age) & kMask : estimate_idle_seconds(age);
    }
    // The counter, decayed to this moment.
    [[nodiscard]] std::uint8_t frequency(const Entry& entry) const noexcept;
    // For RESTORE and RDB: an age that means "idle for so long", "used so often".
    [[nodiscard]] std::uint32_t from_idle(std::uint64_t seconds) const noexcept {
        return (seconds_ - static_cast<std::uint32_t>(seconds)) & kMask;
    }
    [[nodiscard]] std::uint32_t from_frequency(std::uint8_t frequency) const noexcept;

    // The next two require tracks_reuse().
    [[nodiscard]] std::uint32_t on_insert(std::uint64_t hash) noexcept;
    [[nodiscard]] ReuseTracker::Stamp reuse_stamp(const Entry& entry) const noexcept;

    ReuseTracker reuse;

  private:
    static constexpr std::uint32_t kMask = (1U << 24) - 1;
    static constexpr std::uint32_t kLfu = 1U << 24;
    static constexpr std::uint32_t kReuse = 2 * kLfu - (1U << ReuseTracker::kStampBits);
    static constexpr std::uint32_t kMinutesPerWrap = (kReuse - kLfu) >> 8;
    static constexpr std::uint8_t kFirstCount = 5;
    // Since the last decrement of an age in the form of LFU.
    [[nodiscard]] std::uint32_t idle_minutes(std::uint32_t age) const noexcept {
        return (minutes_ + kMinutesPerWrap - ((age - kLfu) >> 8)) % kMinutesPerWrap;
    }
    [[nodiscard]] std::uint32_t estimate_idle_seconds(std::uint32_t age) const noexcept;
    [[nodiscard]] static std::uint32_t reuses_for(std::uint8_t frequency) noexcept {
        return frequency > kFirstCount ? frequency - std::uint32_t{kFirstCount} : 0;
    }
    void touch_lfu(Entry& entry) noexcept;

    bool lfu_ = false;
    ReuseScope reuse_scope_ = ReuseScope::off;
    // When tracks_reuse() last changed. Ages of the other form are at least that old.
    ReuseTracker::Stamp switch_stamp_ = 0;
    std::uint32_t switch_seconds_ = 0;
    int log_factor_ = 10;
    int decay_minutes_ = 1;
    std::uint32_t seconds_ = 0;
    std::uint32_t minutes_ = 0;
    Random random_;
};

}  // namespace keel
