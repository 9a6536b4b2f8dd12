// SPDX-License-Identifier: BSD-3-Clause
//
// Intersection, difference and union of intsets. Intsets are sorted, so one pass over both operands replaces a binary
// search for each member. The intermediate result is an ascending array of 64-bit integers.
#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>

#include "datatypes/encodings/intset.h"

namespace keel::set {

using Integers = absl::InlinedVector<std::int64_t, 64>;  // strictly ascending

enum class Keep : std::uint8_t { present, absent };
enum class Instructions : std::uint8_t { portable, avx2 };

// The fastest variant that this processor supports.
[[nodiscard]] Instructions best_instructions() noexcept;

[[nodiscard]] Integers integers_of(const IntsetView& set);
// Keeps the values that are present in `other`, or those that are absent. O(n + m), or O(n log m) if m is much larger.
void filter_integers(Integers& values, const IntsetView& other, Keep keep, Instructions use = best_instructions());
// Adds the values of `other`. O(n + m).
void merge_integers(Integers& values, const IntsetView& other);

}  // namespace keel::set
