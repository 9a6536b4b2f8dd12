// SPDX-License-Identifier: BSD-3-Clause
//
// Space: how vectors of one dimension are stored and compared. A stored vector is a point:
//
//     | norm f32 | range f32 | code |
//
// The code is that of the vector divided by its norm: floats; or round(127 * x / range), where the range is the largest
// magnitude; or a bit per positive value, in 64-bit words. It is saved as it is, so the layout is frozen.
//
// A Euclidean space does not normalize. Its `norm` is the squared length of the decoded vector.
//
// Invariants:
//   1. encode() gives the same bytes on every machine, so replicas store what their primary does.
//   2. A distance is symmetric, finite and not negative, whatever the bytes are. An angular one is at most 2.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <vector>

#include "datatypes/hnsw/kernels.h"
#include "protocol/base/bytes.h"

namespace keel::hnsw {

inline constexpr std::uint32_t kMaxDimension = 65536;

// The values are those of the RDB format.
enum class Quantization : std::uint8_t { float32, int8, binary };

// `inverted` is Euclidean, but compares x / |x|^2. Its graph suits a search for the largest dot product (Zhou et al., 2019).
enum class Geometry : std::uint8_t { angular, euclidean, inverted };

struct Scale {
    float norm;
    float range;  // 0 unless the code is int8
};

class Space {
  public:
    Space(std::uint32_t dimension, Quantization quantization, Geometry geometry = Geometry::angular);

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

    // Euclidean: the length of the difference between a vector and its point.
    [[nodiscard]] float error_of(std::span<const float> values, const char* point) const;
    // Euclidean: distance(point, b) becomes `offset` less the dot product. Such a point cannot be stored.
    static void rank_by_dot_product(std::string& point, float offset) { store(point.data(), -offset); }

    // 1 - cosine, or the squared Euclidean distance.
    [[nodiscard]] float distance(const char* a, const char* b) const {
        if (geometry_ != Geometry::angular)
            return std::max(0.0F, std::min(std::numeric_limits<float>::max(), euclidean_distance(a, b)));
        return std::max(0.0F, std::min(2.0F, unbounded_distance(a, b)));  // in this order, NaN becomes 2
    }

  private:
    static constexpr float kMaxInt8 = 127;

    [[nodiscard]] float dot_product(const char* a, const char* b) const {
        const char* const x = a + sizeof(Scale);
        const char* const y = b + sizeof(Scale);
        if (quantization_ == Quantization::float32) return kernels_->dot_float(x, y, code_bytes_);
        const float scale = (scale_of(a).range / kMaxInt8) * (scale_of(b).range / kMaxInt8);
        return static_cast<float>(kernels_->dot_int8(x, y, code_bytes_)) * scale;
    }
    [[nodiscard]] float unbounded_distance(const char* a, const char* b) const {
        if (quantization_ != Quantization::binary) return 1 - dot_product(a, b);
        return static_cast<float>(2 * kernels_->differing_bits(a + sizeof(Scale), b + sizeof(Scale), code_bytes_)) /
               static_cast<float>(dimension_);
    }
    [[nodiscard]] float euclidean_distance(const char* a, const char* b) const {
        const float norm = scale_of(a).norm;
        if (std::signbit(norm)) return -norm - dot_product(a, b);
        // With floats, the difference is precise also far from the origin.
        const float distance = quantization_ == Quantization::int8
                                   ? norm + scale_of(b).norm - 2 * dot_product(a, b)
                                   : squared_difference(a + sizeof(Scale), b + sizeof(Scale));
        return geometry_ == Geometry::euclidean ? distance
                                                : static_cast<float>(distance / (double{norm} * scale_of(b).norm));
    }
    [[nodiscard]] float squared_difference(const char* x, const char* y) const;
    static float quantize_to_int8(std::span<const float> values, char* code);

    const Kernels* kernels_;
    std::uint32_t dimension_;
    std::uint32_t code_bytes_;
    Quantization quantization_;
    Geometry geometry_;
};

}  // namespace keel::hnsw
