// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/space.h"

#include <bit>
#include <cmath>
#include <cstring>

#include "datatypes/hnsw/lane_sum.h"
#include "protocol/base/check.h"

namespace keel::hnsw {

namespace {

static_assert(std::endian::native == std::endian::little, "codes are saved as they are in memory");

std::uint32_t code_bytes_for(std::uint32_t dimension, Quantization quantization) {
    if (quantization == Quantization::binary) return (dimension + 63) / 64 * 8;
    return quantization == Quantization::int8 ? dimension : 4 * dimension;
}

template <typename Real>
Real sum_of_squares(std::span<const float> values) {
    const auto square = [values](std::size_t i) { return Real{values[i]} * Real{values[i]}; };
    Real sum = 0;
    std::size_t i = 0;
    for (; i + 4 <= values.size(); i += 4) sum += square(i) + square(i + 1) + square(i + 2) + square(i + 3);
    for (; i < values.size(); ++i) sum += square(i);
    return sum;
}

// Adding floats in groups of four gives the bits that Redis returns. 1 for the zero vector.
float norm_of(std::span<const float> values) {
    if (const auto sum = sum_of_squares<float>(values); std::isnormal(sum)) return std::sqrt(sum);
    const auto norm = static_cast<float>(std::sqrt(sum_of_squares<double>(values)));
    return norm == 0 ? 1 : norm;
}

}  // namespace

Space::Space(std::uint32_t dimension, Quantization quantization, Geometry geometry)
    : kernels_(supported_kernels().back()),
      dimension_(dimension),
      code_bytes_(code_bytes_for(dimension, quantization)),
      quantization_(quantization),
      geometry_(geometry) {
    KEEL_CHECK(dimension >= 1 && dimension <= kMaxDimension);
}

// Returns the range. The loops are written so that the compiler vectorizes them.
float Space::quantize_to_int8(std::span<const float> values, char* code) {
    std::int32_t max_bits = 0;  // magnitudes have the order of their bits
    for (const float value : values) max_bits = std::max(max_bits, std::bit_cast<std::int32_t>(std::abs(value)));
    const auto range = std::bit_cast<float>(max_bits);
    if (!std::isnormal(range)) return 0;
    const float factor = kMaxInt8 / range;
    constexpr float kBelowHalf = 0.49999997F;  // adding it and truncating equals std::round
    for (const float value : values)
        *code++ = static_cast<char>(static_cast<int>(value * factor + std::copysign(kBelowHalf, value)));
    return range;
}

std::string Space::encode(std::vector<float> values) const {
    KEEL_CHECK(values.size() == dimension_);
    std::string point(point_bytes(), '\0');
    char* const code = point.data() + sizeof(Scale);
    Scale scale{};
    if (geometry_ == Geometry::angular) {
        scale.norm = norm_of(values);
        for (float& value : values) value /= scale.norm;
    }
    if (quantization_ == Quantization::int8) {
        scale.range = with_best_instructions([&] { return quantize_to_int8(values, code); });
    } else if (quantization_ == Quantization::float32) {
        std::memcpy(code, values.data(), code_bytes_);
    } else {
        for (std::size_t i = 0; i < dimension_; ++i) code[i / 8] |= static_cast<char>((values[i] > 0 ? 1 : 0) << i % 8);
    }
    store(point.data(), scale);
    if (geometry_ != Geometry::angular) store(point.data(), dot_product(point.data(), point.data()));
    return point;
}

float Space::error_of(std::span<const float> values, const char* point) const {
    if (quantization_ == Quantization::float32) return 0;
    const float step = scale_of(point).range / kMaxInt8;
    return std::sqrt(sum_in_lanes(dimension_, [=](std::size_t i) {
        const float error = values[i] - step * static_cast<float>(load<std::int8_t>(point + sizeof(Scale) + i));
        return error * error;
    }));
}

float Space::squared_difference(const char* x, const char* y) const {
    return sum_in_lanes(dimension_, [=](std::size_t i) {
        const float difference = load<float>(x + sizeof(float) * i) - load<float>(y + sizeof(float) * i);
        return difference * difference;
    });
}

std::vector<float> Space::decode(const char* point) const {
    const Scale scale = scale_of(point);
    const char* const code = point + sizeof(Scale);
    std::vector<float> values(dimension_);
    for (std::size_t i = 0; i < dimension_; ++i) {
        if (quantization_ == Quantization::int8)
            values[i] = static_cast<float>(load<std::int8_t>(code + i)) * scale.range / kMaxInt8 * scale.norm;
        else if (quantization_ == Quantization::float32)
            values[i] = load<float>(code + sizeof(float) * i) * scale.norm;
        else
            values[i] = (load<std::uint8_t>(code + i / 8) >> i % 8 & 1) != 0 ? 1 : -1;
    }
    return values;
}

}  // namespace keel::hnsw
