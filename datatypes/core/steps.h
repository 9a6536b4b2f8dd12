// SPDX-License-Identifier: BSD-3-Clause
//
// Steps: a long computation written as a coroutine, which its owner resumes a few microseconds at a time.
//
//     Steps write_all(Items items, Saver& out) {          // views by value: the frame outlives the call
//         StepMeter meter;
//         for (const Item& item : items) {
//             out.string(item.text);
//             if (meter.add(item.text.size())) co_await kEndOfStep;
//         }
//     }
//
// The data must not change between steps: see ValuePin and PointInTimeScan in datatypes/keyspace.
#pragma once

#include <algorithm>
#include <coroutine>
#include <cstddef>
#include <utility>

namespace keel {

class [[nodiscard]] Steps {
  public:
    // NOLINTBEGIN(readability-identifier-naming, readability-convert-member-functions-to-static): the language's protocol
    struct promise_type {
        Steps get_return_object() { return Steps{std::coroutine_handle<promise_type>::from_promise(*this)}; }
        std::suspend_always initial_suspend() noexcept { return {}; }
        std::suspend_always final_suspend() noexcept { return {}; }
        void return_void() noexcept {}
        [[noreturn]] void unhandled_exception() { throw; }
    };
    // NOLINTEND(readability-identifier-naming, readability-convert-member-functions-to-static)

    // Nothing is left to do.
    Steps() = default;
    Steps(Steps&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
    Steps& operator=(Steps&& other) noexcept {
        Steps taken{std::move(other)};
        std::swap(handle_, taken.handle_);
        return *this;
    }
    Steps(const Steps&) = delete;
    Steps& operator=(const Steps&) = delete;
    ~Steps() {
        if (handle_) handle_.destroy();
    }

    [[nodiscard]] bool has_ended() const { return !handle_; }
    // Runs the next step. Returns false if the computation has ended.
    bool step() {
        if (!handle_) return false;
        handle_.resume();
        if (!handle_.done()) return true;
        std::exchange(handle_, nullptr).destroy();
        return false;
    }
    void finish() {
        while (step()) {
        }
    }

  private:
    explicit Steps(std::coroutine_handle<promise_type> handle) : handle_(handle) {}

    std::coroutine_handle<promise_type> handle_;
};

inline constexpr std::suspend_always kEndOfStep{};

// Runs other Steps as a part of this coroutine. Temporaries in the argument end before the first of those steps.
#define KEEL_AWAIT(...) \
    for (::keel::Steps awaited_steps = (__VA_ARGS__); awaited_steps.step();) co_await ::keel::kEndOfStep

// Calls `work` in each step, until it returns false.
template <typename Work>
Steps repeat_in_steps(Work work) {
    while (work()) co_await kEndOfStep;
}

// Calls work(from, to) for consecutive parts of [0, count), one in each step. A single part is done at once.
template <typename Work>
Steps for_parts(std::size_t count, std::size_t part_size, Work work) {
    if (count <= part_size) {
        work(std::size_t{0}, count);
        return {};
    }
    return repeat_in_steps([=, from = std::size_t{0}]() mutable {
        const std::size_t to = std::min(count, from + part_size);
        work(std::exchange(from, to), to);
        return to < count;
    });
}

// Measures the work of a step in bytes copied, plus a fixed cost per element for its cache miss.
class StepMeter {
  public:
    // Returns true if the step should end here.
    [[nodiscard]] bool add(std::size_t bytes) {
        used_ += bytes + kElementCost;
        if (used_ < kStepCost) return false;
        used_ = 0;
        return true;
    }

  private:
    static constexpr std::size_t kElementCost = 128;
    static constexpr std::size_t kStepCost = std::size_t{24} * 1024;
    std::size_t used_ = 0;
};

}  // namespace keel
