// SPDX-License-Identifier: BSD-3-Clause
//
// HeavyKeeper's exponential decay: each occurrence of an item that collides with a counter decrements it with
// probability decay ^ counter. The cost is logarithmic in the number of occurrences.
#pragma once

#include <cstdint>

#include "protocol/base/random.h"

namespace keel::top_k {

struct Collision {
    std::uint32_t counter;
    std::uint32_t occurrences;
};

// Spends occurrences until they or the counter reach 0, and returns what is left. `decay` is in (0, 1].
[[nodiscard]] Collision apply_decay(Collision collision, double decay, Random& random);

}  // namespace keel::top_k
