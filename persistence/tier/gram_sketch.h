// SPDX-License-Identifier: BSD-3-Clause
//
// Estimates how much of a value also occurs in some text, such as a dictionary, without compressing it.
//
// A gram is the hash of eight consecutive bytes. Only a quarter of all hashes count as grams, and a sketch has one bit for
// each.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::tier {

using Grams = std::span<const std::uint32_t>;

// Replaces the content of `grams`.
void find_grams(Bytes text, std::vector<std::uint32_t>& grams);

class GramSketch {
  public:
    explicit GramSketch(Grams grams);
    // The share of `grams` that the text has too, less what chance explains. At most 1.
    [[nodiscard]] double coverage(Grams grams) const;

  private:
    std::vector<std::uint64_t> words_;
    double fill_ = 0;  // the share of bits that are set
};

}  // namespace keel::tier
