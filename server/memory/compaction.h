// SPDX-License-Identifier: BSD-3-Clause
//
// Compaction: keeps what the process holds close to what it uses. It decides when a pass of the Compactor pays, and how
// much of the loop's time it may take.
//
//     look(), ten times a second:   many holes -> a pass begins
//     work(), in every turn:        a slice of a pass, and then a pause of nine times as long
//                                   memory is tight -> a pass begins at once, and makes no pauses
//                                   malloc keeps many pages that were freed -> given back, in the background
//
// Holes are cells of the small heap, lines of tables and pages of malloc that are free among others that are not.
//
// With a `maxmemory` memory is `tight` when data and holes together are above it by a 24th. Then fewer holes are
// borne. Where large values push many small ones out, commands that take memory pay for the holes they cause: they wait
// until compaction has had the time that closing them takes (owe).
//
// Always true:
//   1. A pass that found little to gain is not repeated before the holes have grown.
//   2. No setting switches it off: `activedefrag` is accepted without effect.
//   3. No client waits for a pass that cannot go on: beside a forked child nothing moves. No client waits for more than
//      kMostOwedUs of it.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/compactor.h"
#include "protocol/base/background.h"

namespace keel {

class Compaction {
  public:
    // `data_bytes` is what counts for maxmemory, without holes.
    Compaction(Keyspace& keyspace, const Memory& settings, const Clock& clock, Background& background,
               std::function<std::uint64_t()> data_bytes)
        : keyspace_(keyspace),
          compactor_(keyspace, clock),
          settings_(settings),
          clock_(clock),
          background_(background),
          data_bytes_(std::move(data_bytes)) {}

    // To be called now and then.
    void look();
    // Begins a pass in any case (MEMORY PURGE).
    void start() {
        if (!running()) begin();
    }
    // Resident memory is near the process's limit. For the next second, passes make no pauses and freed pages are purged,
    // whatever `maxmemory` is. Further calls extend that time, and are cheap.
    void hurry();
    [[nodiscard]] bool running() const { return compactor_.running(); }
    // `evicting`: memory is above maxmemory, and keys go for it at this moment.
    void work(bool evicting);
    // Microseconds until work() has something to do; for when a pass is running.
    [[nodiscard]] std::int64_t wait_us() const;

    // Holes make the process larger than it should be. Cheap enough for every turn.
    [[nodiscard]] bool tight() const;
    // Holes that a pass has left, as far as they count against maxmemory: no more than an eighth of it. malloc adds a page
    // to each large allocation, which is a fifth of a value of 20 kB. The figure grows only with the data, or by half of what
    // is evicted, so the holes that clients' buffers leave evict no key by themselves.
    [[nodiscard]] std::uint64_t lasting_holes() const {
        return left_holes_ <= kBorneHoleBytes ? 0 : std::min(counted_holes(), max_counted_holes_);
    }
    // So many bytes of keys were evicted for others.
    void owe(std::uint64_t evicted_bytes);
    // There are holes that commands have still to wait for.
    [[nodiscard]] bool catching_up() const { return owed_us_ > 0 && running() && compactor_.may_move() && tight(); }

  private:
    static constexpr std::uint64_t kBorneHoleBytes = std::uint64_t{4} << 20;

    [[nodiscard]] std::uint64_t counted_holes() const;
    void measure();
    [[nodiscard]] std::uint64_t holes() const;
    // O(namespaces)
    [[nodiscard]] std::uint64_t evictable_bytes() const;
    void begin();
    void give_back_pages();
    [[nodiscard]] bool is_hurried() const { return hurry_until_us_ != 0; }
    [[nodiscard]] bool is_urgent() const { return is_hurried() || tight(); }

    Keyspace& keyspace_;
    Compactor compactor_;
    const Memory& settings_;
    const Clock& clock_;
    Background& background_;
    const std::function<std::uint64_t()> data_bytes_;
    std::int64_t next_us_ = 0;       // not before
    std::int64_t owed_us_ = 0;       // time for compaction that commands wait for
    std::uint64_t first_holes_ = 0;  // when the pass began
    std::uint64_t first_used_ = 0;   // ... and used memory then
    std::uint64_t left_holes_ = 0;   // by the last pass
    std::uint64_t max_counted_holes_ = 0;
    std::uint64_t looked_data_bytes_ = 0;  // at the last look()
    std::uint64_t malloc_holes_ = 0;       // as last measured, and
    std::uint64_t kept_pages_ = 0;         //   what malloc keeps of freed memory
    std::int64_t next_pages_us_ = 0;
    std::int64_t hurry_until_us_ = 0;  // 0: no hurry
    bool giving_back_ = false;
};

}  // namespace keel
