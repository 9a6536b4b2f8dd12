// SPDX-License-Identifier: BSD-3-Clause
//
// An array as a ring buffer. The size of a ring is not stored: it is the length of the array, once that has wrapped.
//
//     index    0   1   2   3   4
//            | f | g | c | d | e |      the last four items are the ranges [3, 4] and [0, 1]
//                      ^ cursor
#pragma once

#include <absl/container/inlined_vector.h>

#include "datatypes/array/array.h"
#include "datatypes/core/steps.h"

namespace keel::array {

using Ranges = absl::InlinedVector<Range, 2>;

// The `count` indexes before `cursor`, oldest first. `count` is at most the length of the array.
[[nodiscard]] Ranges ranges_before(const Array& ring, Index cursor, std::uint64_t count);

// Whether ARRING must renumber the items first: the ring shrinks, or it grows after it has wrapped.
[[nodiscard]] bool needs_resize(const Array& ring, std::uint64_t size);

// Fills an empty array, from index 0 on, with the newest items up to the first gap, and at most `size` of them.
Steps resize_ring(const Array& ring, std::uint64_t size, Array& resized);

}  // namespace keel::array
