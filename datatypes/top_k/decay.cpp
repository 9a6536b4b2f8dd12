// SPDX-License-Identifier: BSD-3-Clause
//
// Probabilities are fixed-point numbers, so that every platform computes the same result without pow() or log().
#include "datatypes/top_k/decay.h"

#include <algorithm>
#include <array>
#include <limits>

namespace keel::top_k {

namespace {

// In units of 2^-64.
using Fraction = std::uint64_t;
__extension__ using Wide = unsigned __int128;
constexpr unsigned kFractionBits = 64;
constexpr unsigned kCounterBits = 32;
constexpr Fraction kAlmostOne = std::numeric_limits<Fraction>::max();

// Further decrements of one collision are replaced by their expected number.
constexpr unsigned kMaxRandomDecrements = 32;

Fraction multiply(Fraction a, Fraction b) { return static_cast<Fraction>(Wide{a} * b >> kFractionBits); }

Fraction power(Fraction base, std::uint32_t exponent) {
    Fraction result = kAlmostOne;
    for (; exponent != 0; exponent >>= 1, base = multiply(base, base)) {
        if ((exponent & 1) != 0) result = multiply(result, base);
    }
    return result;
}

// The largest exponent up to `limit` with base ^ exponent >= threshold.
std::uint32_t logarithm(Fraction base, Fraction threshold, std::uint32_t limit) {
    std::array<Fraction, kCounterBits> squares;
    unsigned bit = 0;
    for (std::uint32_t rest = limit; rest != 0 && base >= threshold; rest >>= 1, base = multiply(base, base)) {
        squares[bit++] = base;
    }
    std::uint32_t exponent = 0;
    Fraction reached = kAlmostOne;
    while (bit-- > 0) {
        const Fraction next = multiply(reached, squares[bit]);
        if (next < threshold) continue;
        reached = next;
        exponent |= 1U << bit;
    }
    return std::min(exponent, limit);
}

// On average, m decrements of a counter c take (1 - d^m) / rate occurrences, where rate = d^c (1 - d).
Collision apply_expected_decay(Collision collision, Fraction decay) {
    const auto [counter, occurrences] = collision;
    const Wide rate = Wide{power(decay, counter)} * (kAlmostOne - decay) >> kCounterBits;  // in units of 2^-96
    if (rate == 0) return {counter, 0};
    const Wide to_zero = std::max<Wide>((Wide{kAlmostOne - power(decay, counter)} << kCounterBits) / rate, counter);
    if (to_zero <= occurrences) return {0, occurrences - static_cast<std::uint32_t>(to_zero)};
    const auto spent = static_cast<Fraction>(std::min<Wide>(rate * occurrences >> kCounterBits, kAlmostOne));
    return {counter - logarithm(decay, kAlmostOne - spent, std::min(counter - 1, occurrences)), 0};
}

}  // namespace

Collision apply_decay(Collision collision, double decay, Random& random) {
    auto& [counter, occurrences] = collision;
    if (decay == 1) {
        const std::uint32_t decrements = std::min(counter, occurrences);
        return {counter - decrements, occurrences - decrements};
    }
    const auto base = static_cast<Fraction>(decay * 0x1p64);
    for (unsigned decrements = 0; counter > 0 && occurrences > 0; ++decrements) {
        if (decrements == kMaxRandomDecrements) return apply_expected_decay(collision, base);
        // The number of failures before the next decrement has a geometric distribution.
        occurrences -= logarithm(kAlmostOne - power(base, counter), random.next(), occurrences);
        if (occurrences == 0) break;
        --occurrences;
        --counter;
    }
    return collision;
}

}  // namespace keel::top_k
