// SPDX-License-Identifier: BSD-3-Clause
//
// The paper's scale function k2(q) = compression / Z * ln(q / (1 - q)), of which a centroid may span at most 1. That
// is, the odds q / (1 - q) may grow by a factor of exp(Z / compression) across it. With Z = 2 log2(total), k2 has a
// range of about 0.7 * compression. Any two neighbors span more than 1 after compression, which bounds their number.
//
// Replicas must compute the same bits, so allows() uses no libm approximation and never adds to a floating-point
// product, which a compiler may turn into a fused multiply-add.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace keel::tdigest {

class SizeLimit {
  public:
    SizeLimit(std::uint64_t compression, std::uint64_t total) {
        constexpr unsigned kSquarings = 10;  // exp(x) is close to (1 + x / 1024) ^ 1024
        const auto normalizer = static_cast<double>(2 * std::bit_width(total));
        growth_ = 1 + normalizer / static_cast<double>(compression << kSquarings);
        for (unsigned i = 0; i < kSquarings; ++i) growth_ *= growth_;
    }

    [[nodiscard]] static bool is_same_for(std::uint64_t total, std::uint64_t other_total) {
        return std::bit_width(total) == std::bit_width(other_total);
    }

    // `before` and `after` are the weights on either side. The smallest and largest observations are never merged.
    [[nodiscard]] bool allows(std::uint64_t before, std::uint64_t weight, std::uint64_t after) const {
        return real(before + weight) * real(after + weight) <= growth_ * real(before) * real(after);
    }

    // In exact arithmetic, allows() is the same as total <= (growth_ - 1) * lightness().
    [[nodiscard]] static double lightness(std::uint64_t before, std::uint64_t weight, std::uint64_t after) {
        return real(before) * real(after) / real(weight);
    }

    // For refused centroids within these maxima: the fraction by which the weights on both sides of one can grow while
    // allows() still refuses it. The result is too small rather than too large, and never affects a stored value.
    [[nodiscard]] double safe_growth(double max_lightness, std::uint64_t max_weight, std::uint64_t total) const {
        constexpr double kRoundingMargin = 1 + 1e-6;
        const double threshold = kRoundingMargin * (growth_ - 1) * max_lightness;
        return std::clamp((real(total) - threshold) / (threshold + real(max_weight)), 0.0, 1.0);
    }

  private:
    // The signed conversion is a single instruction.
    static double real(std::uint64_t weight) { return static_cast<double>(static_cast<std::int64_t>(weight)); }

    double growth_;
};

}  // namespace keel::tdigest
