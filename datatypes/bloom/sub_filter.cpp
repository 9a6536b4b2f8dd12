// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/bloom/sub_filter.h"

#include <cmath>
#include <numbers>

namespace keel::bloom {

namespace {

// Redis computes with these roundings, and saves the result.
constexpr double kRoundedLn2 = 0.693147180559945;
constexpr double kRoundedLn2Squared = 0.480453013918201;
// The smallest positive double needs 1,074.
constexpr std::uint64_t kMaxHashes = 1100;

double optimal_bits_per_item(double error_rate) { return -std::log(error_rate) / kRoundedLn2Squared; }

// Rounds down. The upper bound is far beyond what can be allocated, and keeps later arithmetic from overflowing.
std::uint64_t to_positive_count(double value) { return static_cast<std::uint64_t>(std::clamp(value, 1.0, 0x1p60)); }

}  // namespace

Shape Shape::as_redis(std::uint64_t capacity, double error_rate) {
    Shape shape{.capacity = capacity, .error_rate = error_rate, .bits_per_item = optimal_bits_per_item(error_rate)};
    shape.bits = (to_positive_count(static_cast<double>(capacity) * shape.bits_per_item) + 63) / 64 * 64;
    shape.bytes = shape.bits / 8;
    shape.hashes = to_positive_count(std::ceil(kRoundedLn2 * shape.bits_per_item));
    return shape;
}

Shape Shape::as_valkey(std::uint64_t capacity, double error_rate) {
    using std::numbers::ln2;
    const auto items = static_cast<double>(capacity);
    Shape shape{.capacity = capacity, .error_rate = error_rate};
    shape.bytes = to_positive_count(std::ceil(items * std::log(error_rate) / (-8 * (ln2 * ln2))));
    shape.bits = shape.bytes * 8;
    shape.hashes = to_positive_count(std::round(static_cast<double>(shape.bits) / items * ln2));
    return shape;
}

bool Shape::is_valid() const {
    if (bytes > ZeroedBuffer::kMaxBytes || bits > bytes * 8) return false;
    if (hashes == 0 || hashes > std::min(bits, kMaxHashes)) return false;
    if (log2_bits != 0 && (log2_bits >= 64 || bits != std::uint64_t{1} << log2_bits)) return false;
    if (capacity == 0 || !is_probability(error_rate) || !std::isfinite(bits_per_item)) return false;
    // The capacity decides the size of the next sub-filter, so it must be in proportion to this one.
    return static_cast<double>(capacity) * optimal_bits_per_item(error_rate) <= 2 * static_cast<double>(bits);
}

}  // namespace keel::bloom
