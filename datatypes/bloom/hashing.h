// SPDX-License-Identifier: BSD-3-Clause
//
// The two ways to turn an item into probes. A sub-filter uses the first few, each modulo its number of bits.
// Items are not stored, so a filter can never change from one way to the other.
#pragma once

#include <array>
#include <cstdint>

#include "datatypes/encodings/murmur.h"

namespace keel::bloom {

class RedisProbes {
  public:
    explicit RedisProbes(Bytes item) : start_(murmur64(item, kMurmur64Multiplier)), step_(murmur64(item, start_)) {}
    std::uint64_t operator[](std::uint64_t i) const { return start_ + i * step_; }

  private:
    std::uint64_t start_;
    std::uint64_t step_;
};

inline constexpr std::size_t kSeedBytes = 32;

class ValkeyProbes {
  public:
    // `seed` has kSeedBytes: the keys of two SipHash functions.
    ValkeyProbes(Bytes item, Bytes seed);
    std::uint64_t operator[](std::uint64_t i) const {
        constexpr std::uint64_t kLargestPrime = 0xffff'ffff'ffff'ffc5;
        return i < hashes_.size() ? hashes_[i] : (hashes_[0] + i * hashes_[1]) % kLargestPrime;
    }

  private:
    std::array<std::uint64_t, 2> hashes_;
};

}  // namespace keel::bloom
