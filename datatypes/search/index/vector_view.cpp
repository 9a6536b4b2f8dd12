// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/vector_view.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "datatypes/hnsw/lane_sum.h"

namespace keel::search {

namespace {

constexpr double kMaxFloat16 = 65504;

float from_float16(std::uint32_t bits) {
    const std::uint32_t non_finite = (bits & 0x7C00) == 0x7C00 ? 0x7F800000 : 0;
    return std::bit_cast<float>((bits & 0x8000) << 16 | (bits & 0x7FFF) << 13 | non_finite) * 0x1p112F;
}

// Calls `work` with a function that returns element i.
template <typename Work>
auto with_elements(VectorView vector, Work work) {
    const char* data = vector.data;
    if (vector.type == ElementType::float64) return work([data](std::size_t i) { return load<double>(data + 8 * i); });
    std::vector<float> widened;
    const auto widen = [&](auto stored, auto convert) {
        widened.resize(vector.dimension);
        for (std::size_t i = 0; i < widened.size(); ++i)
            widened[i] = convert(load<decltype(stored)>(data + sizeof(stored) * i));
        data = reinterpret_cast<const char*>(widened.data());
    };
    const auto from_integer = [](int value) { return static_cast<float>(value); };
    if (vector.type == ElementType::int8) widen(std::int8_t{}, from_integer);
    if (vector.type == ElementType::uint8) widen(std::uint8_t{}, from_integer);
    if (vector.type == ElementType::float16)
        widen(std::uint16_t{}, [](std::uint32_t bits) { return from_float16(bits); });
    if (vector.type == ElementType::bfloat16)
        widen(std::uint16_t{}, [](std::uint32_t bits) { return std::bit_cast<float>(bits << 16); });
    return work([data](std::size_t i) { return load<float>(data + 4 * i); });
}

double round_to_bits(double value, int bits, int min_exponent) {
    const int shift = bits - 1 - std::max(std::ilogb(value), min_exponent);
    return std::ldexp(std::nearbyint(std::ldexp(value, shift)), -shift);
}

}  // namespace

bool VectorView::is_finite() const {
    return with_elements(*this, [this](auto at) {
        return hnsw::sum_in_lanes(dimension, [at](std::size_t i) { return at(i) * 0; }) == 0;
    });
}

double VectorView::length() const {
    return with_elements(*this, [this](auto at) {
        return std::sqrt(hnsw::sum_in_lanes(dimension, [at](std::size_t i) { return double{at(i)} * at(i); }));
    });
}

std::vector<float> VectorView::scaled(double factor) const {
    std::vector<float> values(dimension);
    with_elements(*this, [&](auto at) {
        with_best_instructions([at, factor, out = std::span{values}] {
            for (std::size_t i = 0; i < out.size(); ++i) out[i] = static_cast<float>(at(i) * factor);
        });
    });
    return values;
}

double round_to(ElementType type, double value) {
    constexpr double kInvalid = std::numeric_limits<double>::quiet_NaN();
    switch (type) {
        case ElementType::float32: return static_cast<float>(value);
        case ElementType::bfloat16: return static_cast<float>(round_to_bits(value, 8, -126));
        case ElementType::float16: return std::abs(value) <= kMaxFloat16 ? round_to_bits(value, 11, -14) : kInvalid;
        case ElementType::int8: return value >= INT8_MIN && value <= INT8_MAX ? std::trunc(value) : kInvalid;
        case ElementType::uint8: return value >= 0 && value <= UINT8_MAX ? std::trunc(value) : kInvalid;
        default: return value;
    }
}

ExactDistance::ExactDistance(VectorView query, Metric metric)
    : query_(query.dimension),
      length_(query.length()),
      metric_(metric),
      precision_(query.type == ElementType::float64 ? query.type : ElementType::float32) {
    with_elements(query, [this](auto at) {
        for (std::size_t i = 0; i < query_.size(); ++i) query_[i] = at(i);
    });
}

double ExactDistance::to(VectorView other) const {
    double sum = with_elements(other, [&, query = query_.data()](auto at) {
        if (metric_ != Metric::l2)
            return hnsw::sum_in_lanes(other.dimension, [=](std::size_t i) { return query[i] * at(i); });
        return hnsw::sum_in_lanes(other.dimension,
                                  [=](std::size_t i) { return (query[i] - at(i)) * (query[i] - at(i)); });
    });
    if (metric_ == Metric::cosine && sum != 0) sum = std::clamp(sum / (length_ * other.length()), -1.0, 1.0);
    if (metric_ != Metric::l2) sum = 1 - round_to(precision_, sum);
    return std::isnan(sum) ? std::numeric_limits<double>::infinity() : round_to(precision_, sum);
}

}  // namespace keel::search
