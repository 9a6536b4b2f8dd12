// SPDX-License-Identifier: BSD-3-Clause
//
// Trains one zstd dictionary from sample values, on a thread of its own.
//
//     sampling ── enough samples ──> training ── take_dictionary()
#pragma once

#include <cstddef>
#include <future>
#include <string>
#include <vector>

#include "persistence/tier/uncounted_bytes.h"
#include "protocol/base/bytes.h"

namespace keel::tier {

inline constexpr std::size_t kDictionaryBytes = std::size_t{64} << 10;
// Of one value.
inline constexpr std::size_t kMaxSampleBytes = 4096;

class DictionaryTrainer {
  public:
    // 0: there is no `memory-limit`.
    explicit DictionaryTrainer(std::uint64_t memory_limit_bytes);

    // Requires !has_started().
    void add_sample(Bytes image);
    [[nodiscard]] bool has_started() const { return training_.valid(); }

    // These require has_started().
    [[nodiscard]] bool is_done() const;
    // Waits until is_done(). Empty if the training has failed.
    [[nodiscard]] std::string take_dictionary();

  private:
    void start();

    const std::uint64_t memory_limit_bytes_;
    UncountedBytes memory_;
    std::vector<char> samples_;
    std::vector<std::size_t> sample_sizes_;
    std::string dictionary_;
    std::future<std::size_t> training_;  // last: its destructor waits for the thread
};

}  // namespace keel::tier
