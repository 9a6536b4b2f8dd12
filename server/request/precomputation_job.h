// SPDX-License-Identifier: BSD-3-Clause
//
// PrecomputationJob: one Precomputation, with the request that it is for and the pins on its inputs.
//
// Invariants:
//   1. A pinned value is not modified or freed, so its address proves that a key still holds it unchanged.
//   2. A job is spoiled before an input is modified. It then holds no pin, and takes no further step.
//   3. What its steps have allocated does not count for maxmemory, until a handler has taken the result.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "datatypes/command/precomputation.h"
#include "protocol/base/memory_meter.h"
#include "protocol/base/slice_pacer.h"
#include "server/request/read_budget.h"

namespace keel {

class PrecomputationJob {
  public:
    enum class State : std::uint8_t { running, done, spoiled, too_large };

    // `cx` is that of the plan.
    PrecomputationJob(Context& cx, const PrecomputationInputs& inputs, std::unique_ptr<Precomputation> computation,
                      LazyFree& lazy_free);
    ~PrecomputationJob();
    PrecomputationJob(const PrecomputationJob&) = delete;
    PrecomputationJob& operator=(const PrecomputationJob&) = delete;

    [[nodiscard]] State state() const { return state_; }
    void run_slice(SlicePacer& pacer, std::int64_t wanted_us, std::int64_t guaranteed_us);
    [[nodiscard]] bool has_words(const Context& cx) const;
    // Whether it is for this request, and `find` returns the values that it reads.
    [[nodiscard]] bool is_for(const Context& cx, KeyReader find) const;
    // For a client's job, before each slice. False: it waits for memory, or has given up, and its request must fail.
    [[nodiscard]] bool admit_slice(ReadBudget& budget, std::uint64_t session_id);
    [[nodiscard]] bool waits_for_memory() const { return share_ && share_->is_stopped(); }
    [[nodiscard]] bool has_given_up(const Context& cx) const;
    // Ends the job. The result is freed in the background when its last owner drops it.
    [[nodiscard]] std::shared_ptr<Precomputation> release();
    [[nodiscard]] std::uint64_t ticks() const { return ticks_; }

    // From now on, a write to an input spoils the job instead of waiting. Returns whether a writer has waited.
    bool stop_delaying_writers();

  private:
    class Input final : public ValuePin {
      public:
        Input(PrecomputationJob& job, Database& db, const PrecomputationInputs::Input& input);
        void hurry() override { job_.has_waiting_writer_ = true; }
        void finish() override { job_.spoil(); }
        [[nodiscard]] bool delays_writers() const override { return job_.delays_writers_; }
        [[nodiscard]] bool is_current(KeyReader find) const;
        using ValuePin::unpin;

      private:
        PrecomputationJob& job_;
        const std::string key_;
    };

    struct Word {
        std::string copy;
        BlockPtr block;  // instead of the copy
    };

    void spoil();

    ReadViewState& views_;
    LazyFree& lazy_free_;
    std::vector<Word> words_;
    const int protocol_;
    std::deque<Input> inputs_;
    std::unique_ptr<Precomputation> computation_;
    Steps steps_;
    MemoryMeter memory_;
    std::optional<ReadBudget::Share> share_;  // only while it is running
    std::uint64_t held_bytes_ = 0;            // its part of ReadViewState::retained_bytes
    std::uint64_t ticks_ = 0;
    State state_ = State::running;
    bool has_started_ = false;
    bool delays_writers_ = true;
    bool has_waiting_writer_ = false;
};

}  // namespace keel
