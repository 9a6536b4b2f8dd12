// SPDX-License-Identifier: BSD-3-Clause
//
// Space: how vectors of one dimension are stored and compared. A stored vector is a point:
//
//     | norm f32 | range f32 | code |
//
// The code is that of the vector divided by its norm: floats; or round(127 * x / range), where the range is the largest
// magnitude; or a bit per positive value, in 64-bit words. It is saved as it is, so the layout is frozen.
//
// Invariants:
//   1. encode() gives the same bytes on every machine, so replicas store what their primary does.
//   2. A distance is symmetric and between 0 and 2, whatever the bytes of the points are.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "datatypes/hnsw/kernels.h"
#include "protocol/base/bytes.h"

namespace keel::hnsw {

inline constexpr std::uint32_t kMaxDimension = 65536;

// The values are those of the RDB format.
enum class Quantization : std::uint8_t { float32, int8, binary };

struct Scale {
    float norm;
    float range;  // 0 unless the code is int8
};

class Space {
  public:
    Space(std::uint32_t dimension, Quantization quantization);

    [[nodiscard]] std::uint32_t dimension() const { return dimension_; }
    [[nodiscard]] Quantization quantization() const { return quantization_; }
    [[nodiscard]] std::size_t code_bytes() const { return code_bytes_; }
    [[nodiscard]] std::size_t point_bytes() const { return sizeof(Scale) + code_bytes_; }
    // An estimate for a point that is not in the processor's nearest caches.
    [[nodiscard]] std::size_t distance_ns() const { return 16 + code_bytes_ / 32; }

    // The norm of the result is finite exactly if the vector is valid.
    [[nodiscard]] std::string encode(std::vector<float> values) const;
    [[nodiscard]] std::vector<float> decode(const char* point) const;
    [[nodiscard]] static Scale scale_of(const char* point) { return load<Scale>(point); }
    [[nodiscard]] Bytes code_of(const char* point) const { return {point + sizeof(Scale), code_bytes_}; }

    // 1 - cosine.
    [[nodiscard]] float distance(const char* a, const char* b) const {
        return std::max(0.0F, std::min(2.0F, unbounded_distance(a, b)));  // in this order, NaN becomes 2
    }

  private:
    static constexpr float kMaxInt8 = 127;

    [[nodiscard]] float unbounded_distance(const char* a, const char* b) const {
        const char* const x = a + sizeof(Scale);
        const char* const y = b + sizeof(Scale);
        if (quantization_ == Quantization::int8) {
            const float scale = (scale_of(a).range / kMaxInt8) * (scale_of(b).range / kMaxInt8);
            return 1 - static_cast<float>(kernels_->dot_int8(x, y, code_bytes_)) * scale;
        }
        if (quantization_ == Quantization::float32) return 1 - kernels_->dot_float(x, y, code_bytes_);
        return static_cast<float>(2 * kernels_->differing_bits(x, y, code_bytes_)) / static_cast<float>(dimension_);
    }
    static float quantize_to_int8(std::span<const float> values, char* code);

    const Kernels* kernels_;
    std::uint32_t dimension_;
    std::uint32_t code_bytes_;
    Quantization quantization_;
};

}  // namespace keel::hnsw
