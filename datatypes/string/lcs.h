// SPDX-License-Identifier: BSD-3-Clause
//
// The longest common subsequence of two texts: what is left of both when as few bytes as possible are struck out.
//
//     ohmytext, mynewtext  ->  mytext, in two ranges: my (2-3, 0-1) and text (4-7, 5-8)
//
// The table of lengths is stored as one bit per cell: whether the length is greater than the one to the left. One
// addition computes 64 cells (Crochemore et al., "A fast and practical bit-vector algorithm for the longest common
// subsequence problem", 2001). The same bits give the way back through the table.
//
//              b
//        . . . . . .
//      a . \ < < < <      \  the bytes are equal: part of the subsequence
//        . ^ \ < < <      ^  bit set: the length above is greater than the one to the left
//        . ^ ^ < \ <      <  bit clear
#pragma once

#include <cstdint>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::string {

// A run of bytes that both texts share, both ends included.
struct SharedRange {
    std::uint32_t a_first, a_last;
    std::uint32_t b_first, b_last;
    [[nodiscard]] std::uint32_t size() const { return a_last - a_first + 1; }
};

// The length alone. O(a * b / 64) time, O(a) memory. Both texts must be shorter than 2^32 - 1.
[[nodiscard]] std::uint32_t lcs_length(Bytes a, Bytes b);

// The ranges of one longest subsequence, the last first. O(a * b / 64) time, a * b / 8 bytes. Where several are as
// long, the one that Redis gives.
[[nodiscard]] std::vector<SharedRange> lcs_ranges(Bytes a, Bytes b);

// The temporary memory of lcs_ranges(), or of lcs_length().
[[nodiscard]] std::size_t lcs_scratch_bytes(Bytes a, Bytes b, bool with_ranges);

}  // namespace keel::string
