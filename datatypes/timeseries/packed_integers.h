// SPDX-License-Identifier: BSD-3-Clause
//
// A column of up to 256 integers, stored as the differences between neighbours. All differences have the same width,
// so they decode without branches. The few that would widen the column are exceptions.
//
//     | base varint | width u8 | difference - base, in `width` bits ... | exceptions u8 | index u8, varint | ... |
//
// The high bit of the width says whether exceptions follow. Arithmetic is modulo 2^64, and varints are zigzag. The
// caller stores the first integer and the count, so a column of one integer takes no bytes. Writers and readers may
// touch 8 bytes beyond the end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace keel::timeseries {

inline constexpr std::size_t kMaxPackedCount = 256;
inline constexpr std::size_t kMaxVarintBytes = 10;
// Exceptions are used only if they make the column smaller than one of 64 bits, by an estimate that is off by a byte.
inline constexpr std::size_t kMaxPackedBytes = kMaxVarintBytes + 2 + kMaxPackedCount * (sizeof(std::uint64_t) + 1);

// Each function moves its pointer past the bytes that it has written or read.
void put_varint(char*& out, std::uint64_t value);
std::uint64_t take_varint(const char*& in);
// Returns true if the differences are so uneven that a code of variable width may be smaller.
bool pack_integers(char*& out, std::span<const std::uint64_t> integers);
void unpack_integers(const char*& in, std::uint64_t first, std::span<std::uint64_t> integers);

}  // namespace keel::timeseries
