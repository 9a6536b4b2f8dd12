// SPDX-License-Identifier: BSD-3-Clause
//
// Austin Appleby's MurmurHash64A and MurmurHash2, reading little-endian words on every machine.
//
// The stored formats of HyperLogLogs, filters and sketches depend on these functions. Hash tables use hash.h.
#pragma once

#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel {

inline constexpr std::uint64_t kMurmur64Multiplier = 0xc6a4a7935bd1e995;
inline constexpr std::uint32_t kMurmur32Multiplier = 0x5bd1e995;

// `tail` is shorter than a Word.
template <typename Word>
[[nodiscard]] inline Word load_le_tail(Bytes tail) noexcept {
    Word word = 0;
    for (std::size_t i = 0; i < tail.size(); ++i) word |= Word{static_cast<unsigned char>(tail[i])} << (8 * i);
    return word;
}

[[nodiscard]] inline std::uint64_t murmur64(Bytes text, std::uint64_t seed) noexcept {
    constexpr int kShift = 47;
    std::uint64_t hash = seed ^ (text.size() * kMurmur64Multiplier);
    for (; text.size() >= 8; text.remove_prefix(8)) {
        std::uint64_t word = load_le<std::uint64_t>(text.data()) * kMurmur64Multiplier;
        word ^= word >> kShift;
        hash = (hash ^ word * kMurmur64Multiplier) * kMurmur64Multiplier;
    }
    if (!text.empty()) hash = (hash ^ load_le_tail<std::uint64_t>(text)) * kMurmur64Multiplier;
    hash = (hash ^ hash >> kShift) * kMurmur64Multiplier;
    return hash ^ hash >> kShift;
}

[[nodiscard]] inline std::uint32_t murmur32(Bytes text, std::uint32_t seed) noexcept {
    std::uint32_t hash = seed ^ static_cast<std::uint32_t>(text.size());
    for (; text.size() >= 4; text.remove_prefix(4)) {
        std::uint32_t word = load_le<std::uint32_t>(text.data()) * kMurmur32Multiplier;
        word ^= word >> 24;
        hash = hash * kMurmur32Multiplier ^ word * kMurmur32Multiplier;
    }
    if (!text.empty()) hash = (hash ^ load_le_tail<std::uint32_t>(text)) * kMurmur32Multiplier;
    hash = (hash ^ hash >> 13) * kMurmur32Multiplier;
    return hash ^ hash >> 15;
}

}  // namespace keel
