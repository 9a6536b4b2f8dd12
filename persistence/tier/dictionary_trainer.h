// SPDX-License-Identifier: BSD-3-Clause
//
// Decides when to train a zstd dictionary, and trains it on a thread of its own.
//
//     sampling ── enough samples ──> training ── take_dictionary() ──> watching ── the ratio has changed ──> sampling
//
// Training takes long enough for many values to become cold. So the first samples themselves serve as a dictionary
// meanwhile, which is nearly as good.
#pragma once

#include <cstdint>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::tier {

class DictionaryTrainer {
  public:
    void offer_sample(Bytes image);
    // The result of compressing some values with the current dictionary.
    void note_compressed(std::size_t values, std::size_t image_bytes, std::size_t stored_bytes, std::int64_t now_us);
    [[nodiscard]] std::optional<std::string> take_dictionary(std::int64_t now_us);

    [[nodiscard]] std::uint64_t trained_count() const { return trained_count_; }
    [[nodiscard]] std::size_t buffer_bytes() const { return samples_.capacity(); }

  private:
    enum class State : std::uint8_t { sampling, training, watching };
    struct Window {
        std::size_t values = 0;
        std::size_t image_bytes = 0;
        std::size_t stored_bytes = 0;
    };
    void start_training();

    State state_ = State::sampling;
    bool has_first_dictionary_ = false;
    std::vector<char> samples_;
    std::vector<std::size_t> sample_sizes_;
    std::string dictionary_;
    Window window_;
    double usual_ratio_ = 0;  // of the first window after training
    std::int64_t next_training_us_ = 0;
    std::uint64_t trained_count_ = 0;
    std::future<std::size_t> training_;  // last: its destructor waits for the thread
};

}  // namespace keel::tier
