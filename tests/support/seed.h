// SPDX-License-Identifier: BSD-3-Clause
//
// The seed of randomized unit tests: the value of Catch2's --rng-seed, so that a run can be repeated.
#pragma once

#include <catch2/catch.hpp>
#include <cstdint>

namespace keel {

inline std::uint32_t test_seed() { return Catch::getCurrentContext().getConfig()->rngSeed(); }

}  // namespace keel
