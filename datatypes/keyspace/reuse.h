// SPDX-License-Identifier: BSD-3-Clause
//
// The state of the scan-resistant eviction policies. They take probation and ghost entries from S3-FIFO, without its
// queues: a key that was used again may stay idle up to 8 to 32 times as long as one that was only inserted.
//
//     stamp, in each entry:     | tick of the last counted use, 16 bits | reuses, 2 bits |
//     ghost, of an evicted key: | fingerprint, 14 bits, never 0         | reuses, 2 bits |
//
// The clock ticks whenever 1/256 of the keys have been inserted, so it follows the turnover of the cache. It also ticks
// once a minute, so that recency is known after a long time without insertions.
//
// That advantage adapts. The tracker counts the hits on keys that are near eviction, per memory that such keys take. While
// new keys get clearly more of them than reused keys, it lowers the advantage, down to none, which is LRU. Ghosts cannot
// give this signal: a client that misses a key need not insert it.
//
// Not here: where the stamp is stored (age.h), and how candidates are sampled (evict.h).
#pragma once

#include <array>
#include <cstdint>
#include <cstdlib>
#include <memory>

namespace keel {

class ReuseTracker {
  public:
    using Stamp = std::uint32_t;
    static constexpr std::uint32_t kStampBits = 18;
    static constexpr std::uint32_t kMaxReuses = 3;

    [[nodiscard]] static std::uint32_t reuses(Stamp stamp) { return stamp & kMaxReuses; }
    [[nodiscard]] Stamp stamp(std::uint32_t reuses, std::uint32_t idle_ticks = 0) const;
    [[nodiscard]] std::uint32_t idle_ticks(Stamp stamp) const;
    // The key with the highest score is evicted first.
    [[nodiscard]] std::uint32_t score(Stamp stamp) const;

    void set_minute(std::uint32_t minute);
    // A burst of uses counts once.
    [[nodiscard]] Stamp on_use(Stamp before);
    [[nodiscard]] Stamp on_insert(std::uint64_t hash);
    void on_evict(std::uint64_t hash, Stamp stamp);

    [[nodiscard]] std::size_t insertions_since_resize() const { return insertions_since_resize_; }
    // Adapts to the number of evictable keys. A change by more than a quarter drops the ghosts.
    void resize(std::size_t keys);
    // Frees the ghosts, and makes a resize overdue.
    void reset();
    [[nodiscard]] std::size_t memory_bytes() const { return ghost_count_ * sizeof(Ghost); }

  private:
    static constexpr std::size_t kUnsized = SIZE_MAX / 2;
    using Ghost = std::uint16_t;
    struct Free {
        void operator()(Ghost* ghosts) const { std::free(ghosts); }
    };
    struct GhostSlot {
        Ghost& ghost;
        std::uint32_t fingerprint;
    };

    // Of new or of reused keys, in the recent past.
    struct Margin {
        float hits = 0;
        float key_ticks = 0;  // the time that evicted keys were idle
    };
    static constexpr std::uint8_t kMaxAdvantage = 6;

    void tick();
    void adapt();
    [[nodiscard]] Margin& margin_of(Stamp stamp) { return margins_[reuses(stamp) == 0 ? 0 : 1]; }
    [[nodiscard]] GhostSlot ghost_slot(std::uint64_t hash);

    std::uint16_t tick_ = 0;
    std::uint8_t advantage_ = kMaxAdvantage;
    std::uint32_t minute_ = 0;
    float evicted_score_ = 0;  // a moving average; 0 before the first eviction
    std::array<Margin, 2> margins_{};
    std::size_t insertions_ = 0;  // since the last tick
    std::size_t insertions_since_resize_ = kUnsized;
    std::size_t insertions_per_tick_ = 1;
    std::unique_ptr<Ghost[], Free> ghosts_;  // direct-mapped; from calloc, which need not touch the pages
    std::size_t ghost_count_ = 0;
};

}  // namespace keel
