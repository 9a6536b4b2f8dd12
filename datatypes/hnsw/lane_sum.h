// SPDX-License-Identifier: BSD-3-Clause
//
// Adds floating-point terms in independent lanes, so that the compiler vectorizes the loop. The order of the additions is
// fixed, so the result is the same on every machine.
#pragma once

#include <cstddef>

#include "protocol/base/cpu_dispatch.h"

namespace keel::hnsw {

// The sum of term(0) to term(count - 1).
template <typename Term>
auto sum_in_lanes(std::size_t count, Term term) {
    return with_best_instructions([count, term] {
        constexpr std::size_t kLanes = 32;
        decltype(term(0)) sum = 0;
        std::size_t i = 0;
        if (count >= kLanes) {
            decltype(sum) lanes[kLanes] = {};
            for (; i + kLanes <= count; i += kLanes) {
                for (std::size_t lane = 0; lane < kLanes; ++lane) lanes[lane] += term(i + lane);
            }
            for (const auto lane : lanes) sum += lane;
        }
        for (; i < count; ++i) sum += term(i);
        return sum;
    });
}

}  // namespace keel::hnsw
