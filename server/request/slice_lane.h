// SPDX-License-Identifier: BSD-3-Clause
//
// SliceLane: lets sliced commands run one at a time. Users take turns according to their weights, and the commands of one
// user run in the order of their arrival. A command that continues on a worker is detached: it still holds its pin, but
// the next one may start.
//
// Invariant: if a writer has waited for a command, the next one does not start until that writer has had its turn.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "server/core/shares.h"
#include "server/core/stream_share.h"
#include "server/session/session.h"

namespace keel {

class SliceLane {
  public:
    [[nodiscard]] bool is_free() const { return !is_taken_ && queue_.empty() && idle_iterations_ == 0; }
    // Whether work() has something to do.
    [[nodiscard]] bool has_work() const { return !is_taken_ && !is_free() && !is_draining(); }
    // How long a writer has been waiting for the commands that have started.
    [[nodiscard]] std::int64_t waited_us() const { return waited_us_; }

    // If it is free, or in a turn.
    void take() {
        is_taken_ = true;
        pause_credit_ = 0;
    }
    void release(bool has_waiting_writer) {
        is_taken_ = false;
        if (has_waiting_writer) pause_for_writer();
    }
    // The pause begins when all commands have ended. Writers are resumed in the next iteration, and run in the one after it.
    void pause_for_writer() { idle_iterations_ = std::max(idle_iterations_, 2); }

    // On a busy server, a writer that was resumed may need more iterations than that. It gets up to a second.
    [[nodiscard]] bool may_extend_pause() const {
        constexpr std::int64_t kMaxPauseUs = 1'000'000;
        return idle_iterations_ > 0 && !is_draining() && paused_us_ < kMaxPauseUs;
    }

    // Instead of release().
    void detach() {
        is_taken_ = false;
        ++detached_;
    }
    void end_detached() { --detached_; }

    // If a writer has waited for the last command, it gets further iterations: in all, kStreamShare times as many as that took.
    void prolong_pause() {
        for (; idle_iterations_ > 0 && idle_iterations_ < kIterationsAhead && pause_credit_ > 0; --pause_credit_)
            ++idle_iterations_;
    }

    // For a writer with a backlog: the pause continues until it has lasted `share` times as long as the writer has waited.
    void prolong_pause_by_time(std::int64_t share) {
        constexpr std::int64_t kGapDivisor = 16;  // its next write may first pass an I/O thread or the network
        if (idle_iterations_ == 0 || paused_us_ >= share * waited_us_) return;
        idle_iterations_ = kIterationsAhead;
        min_pause_us_ = paused_us_ + std::min(waited_us_ / kGapDivisor, kMaxStreamShareUs);
    }

    // `turn` may take the lane. That of a write waits for the detached commands, whose pins could make it miss every turn.
    void enqueue(const Session& session, std::function<void()> turn, bool is_write = false) {
        constexpr std::uint64_t kRoundsPerTurn = 10'000;
        const Share* const user = session.share.of;
        const auto last = std::ranges::find(queue_.rbegin(), queue_.rend(), user, &Turn::user);
        const std::uint64_t weight = user != nullptr ? user->limit().weight : UserLimit::kDefaultWeight;
        const std::uint64_t round = (last != queue_.rend() ? last->round : round_) + kRoundsPerTurn / weight;
        queue_.insert(std::ranges::upper_bound(queue_, round, {}, &Turn::round),
                      {session.id, std::move(turn), is_write, user, round});
    }
    // Returns how many turns the session had queued.
    std::size_t cancel(std::uint64_t session_id) {
        return std::erase_if(queue_, [session_id](const auto& queued) { return queued.session_id == session_id; });
    }

    // Once per event-loop iteration.
    void work(std::int64_t now_us) {
        measure_pause(now_us);
        if (is_taken_) pause_credit_ += kStreamShare;
        if (idle_iterations_ > 0 && !is_draining() && paused_us_ >= min_pause_us_) --idle_iterations_;
        if (idle_iterations_ == 0) measured_at_us_ = waited_us_ = paused_us_ = min_pause_us_ = 0;
        if (idle_iterations_ > 0 || is_taken_ || queue_.empty() || is_draining()) return;
        const std::function<void()> turn = std::move(queue_.front().start);
        round_ = queue_.front().round;
        queue_.pop_front();
        turn();
    }

  private:
    static constexpr int kIterationsAhead = 3;  // enough for the next command or job of the writer to start

    struct Turn {
        std::uint64_t session_id;
        std::function<void()> start;
        bool is_write;
        const Share* user;    // only compared
        std::uint64_t round;  // the queue is sorted by it
    };

    // Whether a writer waits for the commands that have started.
    [[nodiscard]] bool is_draining() const {
        return (is_taken_ || detached_ > 0) && (idle_iterations_ > 0 || (!queue_.empty() && queue_.front().is_write));
    }

    void measure_pause(std::int64_t now_us) {
        if (measured_at_us_ != 0) (is_draining() ? waited_us_ : paused_us_) += now_us - measured_at_us_;
        measured_at_us_ = now_us;
    }

    std::int64_t measured_at_us_ = 0;  // 0 outside a pause
    std::int64_t waited_us_ = 0;
    std::int64_t paused_us_ = 0;
    std::int64_t min_pause_us_ = 0;
    std::deque<Turn> queue_;
    std::uint64_t round_ = 0;        // of the last turn that has started
    std::int64_t pause_credit_ = 0;  // in iterations
    int idle_iterations_ = 0;
    int detached_ = 0;
    bool is_taken_ = false;
};

}  // namespace keel
