// SPDX-License-Identifier: BSD-3-Clause
//
// Loops over all registers of a HyperLogLog, in an AVX2 and a portable variant.
//
//     packed     6 bits per register, four registers in three bytes, as in the dense encoding (hyperloglog.h)
//     unpacked   one byte per register, below 64
//
// No function accesses memory outside the registers.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "datatypes/string/simd.h"

namespace keel::string::hll {

inline constexpr std::size_t kRegisters = 1 << 14;
inline constexpr std::size_t kPackedBytes = kRegisters * 6 / 8;

using Unpacked = std::array<std::uint8_t, kRegisters>;
using Histogram = std::array<std::uint32_t, 64>;  // the number of registers with each value

// Sets each of `registers` to the maximum of itself and the packed one.
void merge_packed(Unpacked& registers, const char* packed, Simd simd = Simd::best);
void pack_registers(const Unpacked& registers, char* packed, Simd simd = Simd::best);
[[nodiscard]] Histogram histogram_of(const Unpacked& registers, Simd simd = Simd::best);

}  // namespace keel::string::hll
