// SPDX-License-Identifier: BSD-3-Clause
//
// Finds out whether a new dictionary would pay: it takes the next values as they are for a dictionary, which is nearly as
// good as a trained one, and compresses the values after those with it.
//
//     collecting ── a dictionary's worth ──> testing ──> passed, or failed
//
// A selective trial takes only the values that resemble its first one. So each kind of value in a mix gets a dictionary of
// its own, as it would if the kinds came one after the other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "persistence/tier/codec.h"
#include "persistence/tier/gram_sketch.h"

namespace keel::tier {

class DictionaryTrial {
  public:
    struct Sample {
        Bytes image;
        Grams grams;
        std::size_t stored_bytes;  // with the dictionaries in use
        std::size_t urgency;       // its size, multiplied if no dictionary suits it
    };
    enum class Outcome : std::uint8_t { open, passed, failed };

    // It passes if the dictionary saves more than `min_saving` of the stored bytes.
    DictionaryTrial(const Sample& first, bool is_selective, double min_saving);
    [[nodiscard]] Outcome offer(const Sample& sample, Compressor& compressor);
    [[nodiscard]] Bytes content() const { return content_; }

  private:
    Outcome test(const Sample& sample, Compressor& compressor);

    const double min_saving_;
    std::optional<GramSketch> first_;  // if it is selective
    std::size_t skipped_ = 0;          // the urgency of the samples since the last similar one
    UncountedBytes memory_;
    std::string content_;
    Codec candidate_;
    std::size_t tested_values_ = 0;
    std::size_t tested_bytes_ = 0;
    std::size_t stored_bytes_ = 0;
    std::size_t saved_bytes_ = 0;
};

}  // namespace keel::tier
