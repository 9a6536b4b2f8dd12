// SPDX-License-Identifier: BSD-3-Clause
//
// Workers: a bounded pool of threads that continue long queries. A query is a coroutine, so the event loop can begin it, pass
// it to a worker, and take it back between any two steps. That is how it is cancelled. Its time limit is a part of the
// query, so that it applies on every thread.
//
// The pool has no queue. While all workers are busy, the owner of a query continues it in slices.
//
// Invariants:
//   1. While an Assignment exists, only its worker resumes the steps. Afterwards the worker never accesses them.
//   2. The steps read only their own data and pinned values. They use neither a Database nor the small heap.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "datatypes/core/steps.h"
#include "protocol/base/background.h"

namespace keel {

class Workers {
    struct Shared;

  public:
    static constexpr std::size_t kMaxThreads = 64;

    class Assignment {
      public:
        explicit Assignment(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}
        // Waits for the current step.
        ~Assignment();
        Assignment(const Assignment&) = delete;
        Assignment& operator=(const Assignment&) = delete;

        [[nodiscard]] bool has_ended() const;

      private:
        std::shared_ptr<Shared> shared_;
    };

    // `wake` is called on a worker when its steps have ended, and must wake the event loop.
    explicit Workers(std::function<void()> wake) : wake_(std::move(wake)) {}

    // Null if `max_threads` workers are busy, or the system refuses another thread. `steps` must outlive the result.
    [[nodiscard]] std::unique_ptr<Assignment> assign(Steps& steps, std::size_t max_threads);
    // For tests: the pause before each step. It also applies to a pause that has begun.
    void set_step_delay(std::int32_t delay_us) { step_delay_us_.store(delay_us, std::memory_order_relaxed); }

  private:
    struct Worker {
        std::unique_ptr<Background> thread;
        std::shared_ptr<Shared> latest;
    };

    Worker* find_idle(std::size_t max_threads);
    void run(Shared& query) const;

    const std::function<void()> wake_;
    std::atomic<std::int32_t> step_delay_us_ = 0;
    std::vector<Worker> workers_;
    bool has_logged_refusal_ = false;
};

}  // namespace keel
