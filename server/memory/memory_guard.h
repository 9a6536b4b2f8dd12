// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the process within `memory-limit`. Every few milliseconds it compares the footprint with a line that lies a reserve
// below the limit, and takes the steps that the remaining room calls for. A margin is a 32nd of the limit.
//
//     room below the line    step
//     under two margins      give back what costs nothing: free pages, holes, garbage, tracking entries, idle cursors
//     under one margin       run no further requests of clients with unsent output
//     none                   requests that need much memory fail (allocatable_bytes()), and the first of these applies:
//                              clients hold the most          close the largest
//                              buffers are draining           delay writers; after a second, close clients, then replicas
//                              otherwise the data is too big  lower the data's ceiling, so that maxmemory-policy applies
//
// Invariants:
//   1. The pool may use the part of `maxmemory` that data does not, so nothing is refused while it would fit.
//   2. The ceiling falls only when nothing else can yield, and falls again only if the footprint has grown since. Unless
//      the data itself has grown, the shortage must have lasted: pages that a client has held return with a delay.
//   3. The guard acts between commands.
//
// Not here: who holds what (server/memory_accounts.h), and eviction (limit.h).
#pragma once

#include <cstdint>
#include <optional>

#include "conf/settings/memory.h"
#include "protocol/base/clock.h"
#include "protocol/base/memory_use.h"

namespace keel {

class MemoryGuard {
  public:
    // Who could yield.
    struct Holders {
        std::uint64_t client_bytes = 0;    // that closing clients would free
        std::uint64_t replica_bytes = 0;   // that disconnecting replicas would free
        std::uint64_t draining_bytes = 0;  // that are freed by themselves if writers wait
        std::uint64_t hole_bytes = 0;      // that a running compaction may free
        std::uint64_t freeing_bytes = 0;   // that the background thread is about to free
    };
    struct Restrictions {
        bool gives_back = false;
        bool pauses_output = false;
        bool delays_writers = false;
        std::uint64_t pool_bytes = UINT64_MAX;
        std::uint64_t ceiling_bytes = 0;  // Memory::ceiling_bytes
        bool operator==(const Restrictions&) const = default;
    };
    class Host {
      public:
        // Of the process, its child, and the kernel on their behalf.
        [[nodiscard]] virtual std::uint64_t measure_footprint() = 0;
        [[nodiscard]] virtual std::uint64_t data_bytes() const = 0;
        [[nodiscard]] virtual Holders holders() const = 0;
        virtual void restrict(const Restrictions& restrictions) = 0;
        virtual void give_back() = 0;
        // Returns free pages to the kernel at once.
        virtual void purge() = 0;
        // The largest first, until that many bytes are freed. False if that would free too little.
        virtual bool close_clients(std::uint64_t bytes) = 0;
        virtual bool disconnect_replica() = 0;

      protected:
        ~Host() = default;
    };
    // How often each step has begun.
    struct Counters {
        std::uint64_t give_backs = 0;
        std::uint64_t output_pauses = 0;
        std::uint64_t write_delays = 0;
        std::uint64_t closed_clients = 0;  // each client
        std::uint64_t closed_replicas = 0;
        std::uint64_t ceiling_drops = 0;
    };

    MemoryGuard(Host& host, const Memory& settings, const Clock& clock)
        : host_(host), settings_(settings), clock_(clock) {}
    ~MemoryGuard() { set_max_malloced_bytes(UINT64_MAX); }
    MemoryGuard(const MemoryGuard&) = delete;
    MemoryGuard& operator=(const MemoryGuard&) = delete;

    // In each iteration. Returns true if it may have closed or written to a client.
    bool work() { return malloced_bytes() >= watch_from_bytes_ && look_if_due(); }
    [[nodiscard]] std::int64_t next_work_us() const;
    // Periodically.
    void look();
    // After a change of the settings, so that the next command sees the new limit. The steps follow in this iteration.
    void measure();
    // Within a transaction or script, whose reserve does not grow by that. There must be a limit.
    void measure_within_command();
    // By close_clients(), or because its input or output could not grow.
    void note_closed_client();
    // A forked child copies pages without any allocation, so the guard looks often until its next look().
    void watch() { watch_from_bytes_ = 0; }

    [[nodiscard]] const Restrictions& restrictions() const { return restrictions_; }
    [[nodiscard]] std::uint64_t footprint_bytes() const { return footprint_bytes_; }
    [[nodiscard]] std::uint64_t margin_bytes() const;
    // The footprint at which no room is left.
    [[nodiscard]] std::uint64_t line_bytes() const;
    // The data alone has filled the limit, and has not shrunk since.
    [[nodiscard]] bool is_full() const { return ceiling_bytes_.has_value(); }
    // Whether the reserve is gone too. Each measurement grants a little more, so work in the background asks this.
    [[nodiscard]] bool is_overdrawn() const {
        return settings_.limit_bytes != 0 &&
               (footprint_bytes_ > settings_.limit_bytes || allocatable_with_reserve() == 0);
    }
    // Within the last minute, it has done more than giving back.
    [[nodiscard]] bool was_short() const;

    Counters counters;

  private:
    bool look_if_due();
    std::int64_t measure_room(bool renews_reserve = true);
    // Returns whether writers must wait.
    bool relieve(std::int64_t room, std::int64_t now_us);
    // Returns whether writers must wait for its decision.
    bool lower_ceiling(std::uint64_t lacking_bytes, std::int64_t since_us, std::int64_t now_us);
    void raise_ceiling(std::int64_t room);
    [[nodiscard]] std::uint64_t pool_bytes() const;
    void enforce(const Restrictions& wanted);

    Host& host_;
    const Memory& settings_;
    const Clock& clock_;
    Restrictions restrictions_;
    std::uint64_t watch_from_bytes_ = UINT64_MAX;
    std::uint64_t look_from_bytes_ = UINT64_MAX;  // allocated bytes at which the next look does not wait for its time
    std::uint64_t footprint_bytes_ = 0;
    std::uint64_t least_reserve_end_bytes_ = 0;  // as a footprint
    std::int64_t next_look_us_ = 0;
    std::int64_t next_give_back_us_ = 0;
    std::optional<std::int64_t> low_at_us_;    // when room was last under two margins
    std::optional<std::int64_t> short_at_us_;  // and under one
    std::optional<std::int64_t> no_room_since_us_;
    std::optional<std::int64_t> unexplained_since_us_;  // neither a holder nor new data accounts for the shortage
    std::uint64_t data_with_room_ = 0;                  // at the last look that found room
    std::optional<std::uint64_t> ceiling_bytes_;
    std::uint64_t footprint_at_drop_ = 0;  // of the ceiling
};

}  // namespace keel
