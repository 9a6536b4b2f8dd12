// SPDX-License-Identifier: BSD-3-Clause
//
// ReadBudget: the memory that queries, long reads, precomputations and cursors hold together.
//
//     limit = min(max(maxmemory / 4, 32 MB), half of the pool)
//
// The need of a command is not known in advance, so all commands start. When they approach the limit, only small ones and
// one leader continue. The others are queued: one that can start again releases its memory, and any other stops growing.
//
//     running ─┬─ large, and there is no leader ───> leader ─┬─> done
//              `─ large ─> queued ─> its turn ─────────^     `─ the pool is full ─> paused ─> failed
//
// Invariants:
//   1. Each ReadRole has its own leader and queue. So a leader never waits for a command that is queued behind it.
//   2. A queued command keeps no index frozen, and no writer waiting.
//   3. A leader is done when its reply is complete, whether or not the client reads it. But before such replies fill the
//      pool, large commands pause for up to a second, so that clients who do read are not closed.
//
// Not here: commands inside MULTI and scripts, which run at once and one at a time.
#pragma once

#include <absl/functional/function_ref.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <utility>

#include "datatypes/command/slicer.h"
#include "server/core/scheduler.h"

namespace keel {

struct Memory;

class ReadBudget {
  public:
    enum class Verdict : std::uint8_t { run, queue, pause, fail };

    // Of one command, after its latest turn.
    struct Usage {
        ReadRole role = ReadRole::local;
        std::uint64_t bytes = 0;           // its part of ReadViewState::retained_bytes
        std::uint64_t received_bytes = 0;  // from other nodes
        bool can_restart = false;
        bool is_waiting = false;
        bool delays_writer = false;
    };

    struct Counters {
        std::uint64_t queued = 0;
        std::uint64_t failed = 0;
    };

    // The place of one command.
    class Share {
      public:
        Share(ReadBudget& budget, std::uint64_t session_id);
        ~Share();
        Share(const Share&) = delete;
        Share& operator=(const Share&) = delete;

        // Before each turn of the command.
        [[nodiscard]] Verdict ask(const Usage& usage);
        [[nodiscard]] bool is_queued() const { return queue_ != nullptr; }
        // Queued or paused.
        [[nodiscard]] bool is_stopped() const { return is_queued() || paused_since_us_ != kNeverUs; }

      private:
        friend class ReadBudget;

        Verdict ask_as_leader(const Usage& usage);
        void enqueue(std::list<Share*>& queue);
        void dequeue();
        void set_paused(bool is_paused);

        ReadBudget& budget_;
        const std::uint64_t session_id_;
        std::uint64_t received_bytes_ = 0;
        std::list<Share*>* queue_ = nullptr;
        std::list<Share*>::iterator position_;
        std::int64_t paused_since_us_ = kNeverUs;
        std::int64_t idle_since_us_ = kNeverUs;
        bool awaits_readers_ = false;
    };

    // `client_bytes` gives the buffers of all clients, including what their running commands hold.
    ReadBudget(const Keyspace& keyspace, const LazyFree& lazy_free, const Memory& settings, const Clock& clock,
               std::function<std::uint64_t()> client_bytes)
        : keyspace_(keyspace),
          lazy_free_(lazy_free),
          settings_(settings),
          clock_(clock),
          client_bytes_(std::move(client_bytes)) {}

    [[nodiscard]] std::uint64_t limit_bytes() const;
    // Including the deleted values that readers still use, and the replies of other nodes.
    [[nodiscard]] std::uint64_t held_bytes() const;
    [[nodiscard]] std::size_t queued_count() const { return queued_count_; }
    [[nodiscard]] std::size_t stopped_count() const { return queued_count_ + paused_count_; }

    // In each event-loop iteration while a command is stopped. It wakes new leaders, and now and then all queued commands,
    // which have time limits.
    void work(absl::FunctionRef<void(std::uint64_t session_id)> wake);

    Counters counters;

  private:
    // The two queues alternate, because a command that has kept its memory also keeps its lane.
    struct Line {
        Share* leader = nullptr;
        std::list<Share*> released;
        std::list<Share*> holding;
        bool prefers_holding = true;
        std::int64_t vacant_since_us = kNeverUs;

        [[nodiscard]] bool has_queue() const { return !released.empty() || !holding.empty(); }
    };

    [[nodiscard]] std::uint64_t available_limit_bytes() const;
    [[nodiscard]] bool is_small(const Usage& usage) const;
    [[nodiscard]] bool awaits_background_free(std::int64_t waited_us) const;
    [[nodiscard]] bool awaits_readers();
    Share* choose_leader(Line& line);

    const Keyspace& keyspace_;
    const LazyFree& lazy_free_;
    const Memory& settings_;
    const Clock& clock_;
    std::function<std::uint64_t()> client_bytes_;
    std::int64_t awaits_readers_since_us_ = kNeverUs;
    std::array<Line, static_cast<std::size_t>(ReadRole::coordinator) + 1> lines_;
    std::uint64_t received_bytes_ = 0;
    std::size_t share_count_ = 0;
    std::size_t queued_count_ = 0;
    std::size_t paused_count_ = 0;
    std::int64_t wake_all_us_ = 0;
};

}  // namespace keel
