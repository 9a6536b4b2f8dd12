// SPDX-License-Identifier: BSD-3-Clause
//
// MemoryLimit: keeps used memory within maxmemory, a slice of eviction at a time.
//
//     a command takes memory -> ask(): enough -> it runs
//                                      coming -> its client waits (Parked::room), others are served
//                                      none   -> it is refused (OOM)
//     end of a turn          -> work(): one slice more, until the limit holds; then clients that wait go on
//
// Evicted keys leave holes, which take memory, too. Where large values push small ones out, commands that take memory
// wait for compaction as they do for eviction (server/memory/compaction.h).
//
// Always true:
//   1. Commands of one turn evict for a tenth of a slice together, the end of the turn for a quarter of one: a client that
//      takes no memory waits for no more than that. The exception is memory that is at most 16 KiB above the limit while
//      no client waits: then each command may evict up to 16 keys, until the commands have used a whole slice.
//   2. A client waits only while room is coming. Its request runs, or is refused, as soon as that has ended.
//   3. Clients go on in the order in which they began to wait; one that finds no room again waits behind the others.
//
// Not here: which keys are evicted (datatypes/keyspace/evict.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "datatypes/keyspace/evict.h"

namespace keel {

class MemoryLimit {
  public:
    // `closing_holes`: memory is within the limit, but compaction is behind (Compaction::catching_up).
    MemoryLimit(Evictor& evictor, const Clock& clock, std::function<bool()> closing_holes)
        : evictor_(evictor), clock_(clock), closing_holes_(std::move(closing_holes)) {}

    // Makes room for a command that takes memory, within the turn's share.
    Room ask();
    // The session's request was put back: wake() names it once there is room.
    void wait(std::uint64_t session_id) { waiting_.push_back(session_id); }
    [[nodiscard]] bool anyone_waits() const { return !waiting_.empty(); }

    // While the pool is short, no command that takes memory finds room (memory_guard.h).
    void set_delays_writers(bool on) { delays_writers_ = on; }
    // While the backlog of the search indexes may not fit, a command that would find room waits for it.
    void set_awaits_indexes(bool on) { awaits_indexes_ = on; }
    [[nodiscard]] bool delays_writers() const { return delays_writers_ || awaits_indexes_; }

    // The end of a turn: evicts for a slice if memory is above the limit. True: there is more to do at once.
    bool work();
    // When work() must run again, even without a request.
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;
    [[nodiscard]] bool is_evicting() const { return is_evicting_; }
    void stop_evicting() { is_evicting_ = false; }
    [[nodiscard]] Evictor& evictor() const { return evictor_; }
    // Names sessions that may go on; to be called after work().
    void wake(absl::FunctionRef<void(std::uint64_t session_id)> go_on);
    // Names all waiting sessions, although there may be no room.
    void wake_all(absl::FunctionRef<void(std::uint64_t session_id)> go_on);

    [[nodiscard]] bool exceeded() const { return exceeded_since_us_.has_value(); }
    // How long used memory has been above the limit: in all, and since it last rose above it (0: it is not).
    [[nodiscard]] std::int64_t total_exceeded_ms() const { return (exceeded_us_ + current_exceeded_us()) / 1000; }
    [[nodiscard]] std::int64_t current_exceeded_ms() const { return current_exceeded_us() / 1000; }
    void reset_exceeded() { exceeded_us_ = 0; }

  private:
    [[nodiscard]] std::int64_t current_exceeded_us() const {
        return exceeded_since_us_ ? clock_.steady_us() - *exceeded_since_us_ : 0;
    }
    void note(Room room);

    Evictor& evictor_;
    const Clock& clock_;
    std::function<bool()> closing_holes_;
    std::deque<std::uint64_t> waiting_;
    std::int64_t spent_us_ = 0;  // by commands of this turn
    Room room_ = Room::enough;   // as it was last seen
    bool delays_writers_ = false;
    bool awaits_indexes_ = false;
    bool is_evicting_ = false;  // the result of the last work()
    std::optional<std::int64_t> exceeded_since_us_;
    std::int64_t exceeded_us_ = 0;  // of stretches that have ended
};

}  // namespace keel
