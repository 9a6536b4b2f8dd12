// SPDX-License-Identifier: BSD-3-Clause
//
// Run-time selection between the AVX2 and the portable variant of a loop. Both variants return the same results.
#pragma once

#include <cstdint>

#if defined(__x86_64__)
#define KEEL_AVX2 __attribute__((target("avx2")))
#endif

namespace keel::string {

// Tests compare the two.
enum class Simd : std::uint8_t { portable, best };

#if defined(KEEL_AVX2)
[[nodiscard]] inline bool uses_avx2(Simd simd) { return simd == Simd::best && __builtin_cpu_supports("avx2") != 0; }
#endif

}  // namespace keel::string
