// SPDX-License-Identifier: BSD-3-Clause
//
// Compiles portable code a second time for processors with AVX2 and BMI2, and selects the variant at run time:
//
//     with_best_instructions([&] { unpack(in, out); });
//
// That covers all functions that the compiler can inline into the lambda. FMA stays off, so both variants round alike.
#pragma once

namespace keel {

#if defined(__x86_64__)
template <typename Work>
[[gnu::target("avx2,bmi,bmi2,lzcnt"), gnu::flatten]] auto run_with_avx2(Work work) {
    return work();
}
#endif

template <typename Work>
auto with_best_instructions(Work work) {
#if defined(__x86_64__)
    // Every processor with these has LZCNT, for which clang has no test.
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2"))
        return run_with_avx2(work);
#endif
    return work();
}

}  // namespace keel
