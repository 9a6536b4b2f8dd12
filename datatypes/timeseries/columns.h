// SPDX-License-Identifier: BSD-3-Clause
//
// The lossless codes of the two columns in the tail of a compressed chunk, and in uneven segments. An object is the
// state of an encoder or a decoder. These bits stay in memory, so the codes may change between releases.
//
//     difference   n zeros, a one, then the bits of the zigzag value: an exponential Golomb code whose order follows
//                  the recent differences. 16 zeros are an escape, and 64 literal bits follow.
//     timestamp    the difference from the previous interval
//     decimal      the difference of value * 10^scale. A literal selects the next scale, or binary mode.
//     binary       0: repeated. 1 0: an XOR with the previous value (shift, length, bits). 1 1: a literal.
#pragma once

#include <cstdint>
#include <optional>

#include "datatypes/timeseries/bits.h"

namespace keel::timeseries {

// No timestamp or value takes more bits.
inline constexpr unsigned kMaxCodeBits = 80;

class DifferenceCode {
  public:
    // Returns false, and writes nothing, if the difference needs an escape. Differences are modulo 2^64.
    bool put(BitWriter& out, std::uint64_t difference);
    // Null after an escape.
    std::optional<std::uint64_t> take(BitReader& in);
    // Adapts the order to a difference that was escaped.
    void escaped(std::uint64_t difference);

  private:
    [[nodiscard]] unsigned order() const;
    void adapt(std::uint64_t zigzag);

    std::uint16_t mean_width_ = 0;  // in sixteenths of a bit
};

class TimeColumn {
  public:
    explicit TimeColumn(std::int64_t first) : previous_(static_cast<std::uint64_t>(first)) {}
    void put(BitWriter out, std::int64_t time);
    std::int64_t take(BitReader& in);

  private:
    std::uint64_t previous_;
    std::uint64_t interval_ = 0;
    DifferenceCode code_;
};

class ValueColumn {
  public:
    void put(BitWriter out, double value);
    double take(BitReader& in);

  private:
    void put_binary(BitWriter& out, double value);
    void restart_from(double literal);

    std::uint64_t previous_ = 0;  // the scaled integer, or the bits of the double
    DifferenceCode code_;
    std::uint8_t scale_ = 0;
    bool is_binary_ = false;
    std::uint8_t binary_run_ = 0;  // only the encoder counts
};

}  // namespace keel::timeseries
